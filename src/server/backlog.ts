import type { Backend } from '../storage/backend/index.js';
import type { Health } from './leadership/health.js';
import type { DiskMonitor } from './replication/disk-monitor.js';
import type { RaftDriver } from './replication/raft-driver.js';
import { Wait } from './replication/wait.js';
import { type Fitness, LEAVING_MS, type ServiceState } from './service-state.js';

/** A member leaves so long before its memory would be full, so that the calls under way are still answered. */
const LOOKAHEAD_MS = 2 * LEAVING_MS;
const RETURNING_SHARE = 1 / 2;
/** Each tick in which the link works takes this many off the count of ticks in which it did not. */
const RECOVERY_PACE = 4;

export interface BacklogOptions {
  readonly tickMs: number;
  readonly electionTicks: number;
  /** The time limit of a request. */
  readonly timeoutMs: number;
}

export interface BacklogDependencies {
  readonly backend: Pick<Backend, 'consistentIndex' | 'unflushedShare'>;
  readonly disk: Pick<DiskMonitor, 'hangs' | 'isBusy'>;
  readonly health: Pick<Health, 'storedIndex' | 'servedIndex' | 'isCutOff'>;
  readonly service: Pick<ServiceState, 'report' | 'tick' | 'noQuorumMs'>;
  readonly driver: Pick<RaftDriver, 'node' | 'lastIndex' | 'aheadShare'>;
}

/**
 * Decides whether this member can follow the others. Going out of service ends watches, and cuts off clients that know
 * only this member. So the member leaves only after a quorum has served without it for the time limit of a request, and
 * not for a stall that would merely slow an etcd down.
 *
 * A member serves from memory the entries that its disk has not taken yet. So a slow disk counts only if that memory
 * will soon be full at the present pace, or if the disk hangs and committed entries cannot be applied. The member
 * returns only when half of that memory is free.
 */
export class Backlog {
  /** Entries are not applied, and the disk hangs. */
  isStalled = false;
  /** A member that is starting has no clients to send away. */
  hasClients = false;
  readonly #options: BacklogOptions;
  readonly #dependencies: BacklogDependencies;
  readonly #forDisk = new Wait();
  readonly #forApplying = new Wait();
  /** One for each tick of the last {@link LOOKAHEAD_MS}. */
  readonly #samples: { readonly share: number; readonly commitIndex: number }[] = [];
  #cutOffTicks = 0;

  constructor(options: BacklogOptions, dependencies: BacklogDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  tick(): void {
    const { driver, backend, disk, health, service } = this.#dependencies;
    const { isLeader, knownCommitIndex } = driver.node;
    const { storedIndex, servedIndex, isCutOff } = health;
    const hasQuorum = servedIndex !== undefined;
    service.tick(this.#options, isLeader ? 'leader' : `${hasQuorum ? 'with' : 'without'} a quorum`);

    const appliedIndex = backend.consistentIndex;
    const newestIndex = Math.max(knownCommitIndex, driver.lastIndex);
    const stalledTicks = this.#forApplying.tick(appliedIndex, newestIndex);
    this.isStalled = disk.hangs && stalledTicks >= this.#options.electionTicks;
    const isStuck = this.isStalled && appliedIndex < knownCommitIndex;
    const share = Math.max(driver.aheadShare, backend.unflushedShare);
    const isNearlyFull = this.#fillsSoon(share, knownCommitIndex);
    const isBusy = hasQuorum && (disk.isBusy || isNearlyFull);
    const waitedTicks = this.#forDisk.tick(storedIndex, servedIndex ?? newestIndex, isBusy);
    const isUnwell = isStuck || share >= RETURNING_SHARE;
    service.report('slow', this.#fitness(isNearlyFull || isStuck ? waitedTicks : 0, isUnwell));

    // A bad link works for a moment each time that its streams are opened again, so the count falls only gradually.
    const { tickMs, timeoutMs } = this.#options;
    const cutOffTicks = this.#cutOffTicks + (isCutOff ? Number(hasQuorum) : -RECOVERY_PACE);
    this.#cutOffTicks = Math.max(0, Math.min(cutOffTicks, Math.ceil(timeoutMs / tickMs)));
    if (service.noQuorumMs >= timeoutMs) this.#cutOffTicks = 0;
    service.report('link', this.#fitness(this.#cutOffTicks, this.#cutOffTicks > 0));
  }

  #fitness(leftBehindTicks: number, isUnwell: boolean): Fitness {
    const { tickMs, timeoutMs } = this.#options;
    if (this.hasClients && leftBehindTicks * tickMs >= timeoutMs) return 'cannot follow';
    return isUnwell ? 'unwell' : 'follows';
  }

  /** Where nothing is committed, no other member could do better. */
  #fillsSoon(share: number, commitIndex: number): boolean {
    const now = { share, commitIndex };
    const [before = now] = this.#samples;
    if (this.#samples.push(now) * this.#options.tickMs > LOOKAHEAD_MS) this.#samples.shift();
    return commitIndex > before.commitIndex && share + Math.max(0, share - before.share) >= 1;
  }
}
