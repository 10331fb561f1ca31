import { Intake, type MemberHealth } from '../proto/generated/healthpb.js';
import type { NodeId } from '../raft/index.js';
import type { Backend } from '../storage/backend/index.js';
import type { OwnIntake } from './intake.js';
import type { Health } from './leadership/health.js';
import type { DiskMonitor } from './replication/disk-monitor.js';
import type { RaftDriver } from './replication/raft-driver.js';
import { Wait } from './replication/wait.js';
import { type Fitness, LEAVING_MS, type ServiceState } from './service-state.js';

/** A member leaves so long before its memory would be full, so that the calls under way are still answered. */
const LOOKAHEAD_MS = 2 * LEAVING_MS;
const RETURNING_SHARE = 1 / 2;
/** A link that loses large packets may pass the first bytes of each attempt, but not more than a jumbo frame. */
const FLOWING_BYTES = 16 * 1024;

export interface BacklogOptions {
  readonly memberId: NodeId;
  readonly tickMs: number;
  readonly electionTicks: number;
  /** The time limit of a request. */
  readonly timeoutMs: number;
}

export interface BacklogDependencies {
  readonly backend: Pick<Backend, 'consistentIndex' | 'unflushedShare'>;
  readonly disk: Pick<DiskMonitor, 'hangs' | 'isBusy'>;
  readonly health: Pick<Health, 'report' | 'hasLeader' | 'of' | 'heardCount'>;
  readonly intake: Pick<OwnIntake, 'storedIndex' | 'hasAdvanced' | 'arrivedBytes' | 'hasWork'>;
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
  /** Since this member has last followed: the ticks, and the bytes that have trickled in. */
  #cutOff = { ticks: 0, bytes: 0 };
  #heardCount = 0;

  constructor(options: BacklogOptions, dependencies: BacklogDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  tick(): void {
    const { driver, backend, disk, intake, service } = this.#dependencies;
    const { isLeader, knownCommitIndex } = driver.node;
    const { storedIndex } = intake;
    const servedIndex = this.#servedIndex;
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
    this.#judgeLink(hasQuorum);
  }

  /**
   * The last entry that a quorum has stored without this follower; undefined unless such a quorum is known to serve. Under
   * an etcd, this is the commit index.
   */
  get #servedIndex(): number | undefined {
    const { health, driver } = this.#dependencies;
    if (!health.hasLeader) return undefined;
    if (health.report === undefined) return driver.node.knownCommitIndex;
    const { members, quorumSize } = health.report;
    const serves = ({ id, isLearner, intake }: MemberHealth): boolean =>
      id !== this.#options.memberId && !isLearner && intake !== Intake.NONE;
    const stored = members.filter(serves).map(({ storedIndex }) => storedIndex);
    return stored.sort((a, b) => b - a)[quorumSize - 1];
  }

  /**
   * Only what Raft sees counts here. A member follows if its log advances or a snapshot arrives, or if it lacks no
   * committed entry and the leader hears it. One that has left service returns only when the leader hears it.
   */
  #judgeLink(hasQuorum: boolean): void {
    const { driver, health, intake, service } = this.#dependencies;
    const { memberId, tickMs, timeoutMs } = this.#options;
    const { committedIndex, knownCommitIndex } = driver.node;
    // A member that stutters reads many reports at once, and the last of them has not heard it.
    const isHeard = health.heardCount > this.#heardCount || health.of(memberId)?.isHeard !== false;
    this.#heardCount = health.heardCount;
    const isCurrent = hasQuorum && isHeard && committedIndex >= knownCommitIndex;
    const hasLeft = this.#cutOff.ticks * tickMs >= timeoutMs;
    this.#cutOff.bytes += intake.arrivedBytes;
    const receives = this.#cutOff.bytes > (hasLeft ? FLOWING_BYTES : 0);
    // If it has left and is not heard, it would only leave again.
    const advances = (intake.hasAdvanced || receives) && (isHeard || !hasLeft);
    if (advances || isCurrent || service.noQuorumMs >= timeoutMs)
      this.#cutOff = { ticks: 0, bytes: 0 };
    else if (hasQuorum && !intake.hasWork) this.#cutOff.ticks++;
    service.report('link', this.#fitness(this.#cutOff.ticks, this.#cutOff.ticks > 0));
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
