import type { Backend } from '../storage/backend/index.js';
import type { MemberMetrics } from './metrics.js';
import { diskHangs } from './replication/disk-monitor.js';
import type { RaftDriver } from './replication/raft-driver.js';
import { LEAVING_MS, type ServicePhase, type ServiceState } from './service-state.js';

/** A member leaves so long before its memory would be full, so that the calls under way are still answered. */
const LOOKAHEAD_MS = 2 * LEAVING_MS;
const RETURNING_SHARE = 1 / 2;

export interface BacklogOptions {
  readonly tickMs: number;
  readonly electionTicks: number;
  /** The time limit of a request. */
  readonly timeoutMs: number;
}

export interface BacklogDependencies {
  readonly backend: Pick<Backend, 'consistentIndex' | 'unflushedShare'>;
  readonly metrics: Pick<MemberMetrics, 'logHungMs' | 'storeHungMs'>;
  readonly service: Pick<ServiceState, 'set' | 'hasCaughtUp'>;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'node' | 'lastIndex' | 'aheadShare'>;
}

/** Counts the ticks for which an entry is waited for. When it is reached, the newest one takes its place. */
class Wait {
  #index = 0;
  #ticks = 0;

  tick(reachedIndex: number, newestIndex: number, counts: boolean): number {
    // A new leader may have shortened the log.
    if (reachedIndex >= Math.min(this.#index, newestIndex)) {
      this.#index = newestIndex;
      this.#ticks = 0;
    } else if (counts) this.#ticks++;
    return this.#ticks;
  }
}

/**
 * A member serves from memory what its disk has not taken yet. It leaves service when both of these hold:
 *
 * - That memory will soon be used up at the present pace, or committed entries cannot be applied while the disk hangs.
 * - The disk has kept a committed entry waiting for the time limit of a request. Leaving cuts watches, and clients that
 *   know only this member. So it does not happen for a stall through which an etcd would only be slow.
 *
 * It returns when half of the memory is free and it has caught up.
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
  #phase: ServicePhase = 'serving';
  #leavingMs = 0;

  constructor(options: BacklogOptions, dependencies: BacklogDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  tick(isWriteSlow: boolean): void {
    const { driver, backend, metrics, service } = this.#dependencies;
    const { tickMs, electionTicks, timeoutMs } = this.#options;
    const { lastIndex } = driver;
    const { knownCommitIndex, reportedIndex } = driver.node;
    const appliedIndex = backend.consistentIndex;
    const share = Math.max(driver.aheadShare, backend.unflushedShare);
    const isNearlyFull = this.#fillsSoon(share, knownCommitIndex);

    const newestIndex = Math.max(knownCommitIndex, lastIndex);
    const stalledTicks = this.#forApplying.tick(appliedIndex, newestIndex, true);
    this.isStalled = diskHangs(metrics) && stalledTicks >= electionTicks;
    const isStuck = this.isStalled && appliedIndex < knownCommitIndex;

    const isBusy = isWriteSlow || isNearlyFull;
    const waitedMs = tickMs * this.#forDisk.tick(reportedIndex, knownCommitIndex, isBusy);
    const isOverdue = Math.max(waitedMs, metrics.storeHungMs) >= timeoutMs;

    const mayReturn = this.#phase === 'out' && share < RETURNING_SHARE && !isStuck;
    const hasCaughtUp = service.hasCaughtUp(mayReturn, 'slow');
    this.#leavingMs = this.#phase === 'leaving' ? this.#leavingMs + tickMs : 0;
    if (driver.isLeader || hasCaughtUp) this.#phase = 'serving';
    else if (this.#leavingMs >= LEAVING_MS) this.#phase = 'out';
    else if (this.#phase === 'serving' && this.hasClients && isOverdue && (isNearlyFull || isStuck))
      this.#phase = 'leaving';
    service.set(this.#phase, 'slow');
  }

  /** Where nothing is committed, no other member could do better. */
  #fillsSoon(share: number, commitIndex: number): boolean {
    const now = { share, commitIndex };
    const [before = now] = this.#samples;
    if (this.#samples.push(now) * this.#options.tickMs > LOOKAHEAD_MS) this.#samples.shift();
    return commitIndex > before.commitIndex && share + Math.max(0, share - before.share) >= 1;
  }
}
