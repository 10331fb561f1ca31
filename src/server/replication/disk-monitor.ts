import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Lessor } from '../../lease/index.js';
import type { Cluster } from '../../membership/index.js';
import { formatNodeId, type NodeId, type RaftView } from '../../raft/index.js';
import type { MemberMetrics } from '../metrics.js';
import type { RaftDriver } from './raft-driver.js';

/** LevelDB itself holds writes back for a second or two when its merges are behind. */
const MIN_STORE_HUNG_MS = 5000;
/** Each transfer blocks writes for one election timeout if the successor does not take over. */
export const ELECTION_TIMEOUTS_PER_TRANSFER = 5;
/** When the member stops, how long it waits for a pending write to the WAL, and how often it checks. */
const LAST_WRITE_MS = 5000;
const LAST_WRITE_CHECK_MS = 250;

/** The WAL or the store. */
interface Writer {
  /** When the write in progress began; undefined if there is none. */
  readonly writingSinceMs: number | undefined;
}

export interface DiskMonitorOptions {
  readonly memberId: NodeId;
  readonly tickMs: number;
  readonly electionTicks: number;
}

export interface DiskMonitorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly wal: Writer;
  readonly backend: Writer;
  readonly lessor: Pick<Lessor, 'pauseExpiry' | 'resumeExpiry'>;
  readonly cluster: Pick<Cluster, 'votingMembers'>;
  readonly metrics: Pick<MemberMetrics, 'logHungMs' | 'storeHungMs'>;
  /** Is told at each tick whether a write has lasted since the one before. */
  readonly backlog: { tick(isWriteSlow: boolean): void };
  readonly starvation: { tick(diskHangs: boolean): void };
  readonly peers: { isSnapshotHeldUp(id: NodeId): boolean };
  readonly driver: Pick<
    RaftDriver,
    | 'isLeader'
    | 'committedIndex'
    | 'reachableIndex'
    | 'lastIndex'
    | 'proposeNothing'
    | 'transferLeader'
    | 'allowCampaigns'
    | 'stepDown'
  > & { readonly node: Pick<RaftView, 'hasStandIn' | 'matchIndex'> };
}

/**
 * Counts the ticks for which one write has been in progress. Milliseconds would mislead: after a pause of the
 * process, a write may be finished although its callback has not run yet.
 */
class Stall {
  ticks = 0;
  readonly #name: string;
  readonly #writer: Writer;
  readonly #limitTicks: number;
  #sinceMs: number | undefined;

  constructor(name: string, writer: Writer, limitTicks: number) {
    this.#name = name;
    this.#writer = writer;
    this.#limitTicks = limitTicks;
  }

  /** Returns for how long the write has hung; 0 if none does. */
  tick(nowMs: number, logger: Logger): number {
    const sinceMs = this.#writer.writingSinceMs;
    const tookMs = nowMs - (this.#sinceMs ?? nowMs);
    const isSame = sinceMs !== undefined && sinceMs === this.#sinceMs;
    if (!isSame && this.ticks >= this.#limitTicks) {
      const fields = { tookMs: Math.round(tookMs) };
      logger.warn(`the disk accepts writes to the ${this.#name} again`, fields);
    }
    this.ticks = isSame ? this.ticks + 1 : 0;
    this.#sinceMs = sinceMs;
    if (this.ticks === this.#limitTicks) {
      const fields = { tookMs: Math.round(tookMs) };
      logger.error(`the disk hangs: a write to the ${this.#name} does not finish`, fields);
    }
    return this.ticks < this.#limitTicks ? 0 : tookMs;
  }
}

/**
 * Detects that a write to the WAL or the store hangs. Raft alone would not notice, because heartbeats do not wait for the
 * disk. The member serves on from memory, but that lasts only for a while, and a leader cannot leave service.
 *
 * 1. The member reports the hang, and does not campaign. While the WAL hangs, the time of its leases stands still.
 * 2. A leader offers its leadership to the others in turn, the one with the longest log first. If its WAL hangs, it
 *    does so only while they commit entries without it, and proposes an empty one to find that out. With a witness it
 *    steps down at once, so that the other member goes on alone.
 * 3. The others cannot commit while one of them waits for a snapshot or for old entries from this disk. Then the leader
 *    proposes an empty entry to see that their disks work, and offers the leadership an election timeout later. A transfer
 *    needs the whole log on the successor, whose memory for uncommitted entries may be full. In that case it steps down.
 *
 * A leader that nobody can replace remains leader: reads are still served, and writes as soon as the disk works again.
 */
export class DiskMonitor {
  readonly #options: DiskMonitorOptions;
  readonly #dependencies: DiskMonitorDependencies;
  readonly #log: Stall;
  readonly #store: Stall;
  /** The offers of the leadership during this hang, and the commit index at the last. */
  #offers = { count: 0, ticksToNext: 0, committedIndex: 0 };
  /** How many steps {@link #giveWay} has taken during this hang, and the end of the log at the last. */
  #givingWay = { count: 0, lastIndex: 0 };

  constructor(options: DiskMonitorOptions, dependencies: DiskMonitorDependencies) {
    const { tickMs, electionTicks } = options;
    const storeTicks = Math.max(electionTicks, Math.ceil(MIN_STORE_HUNG_MS / tickMs));
    this.#options = options;
    this.#dependencies = dependencies;
    this.#log = new Stall('WAL', dependencies.wal, electionTicks);
    this.#store = new Stall('store', dependencies.backend, storeTicks);
  }

  start(): void {
    this.#dependencies.clock.setInterval(() => this.#tick(), this.#options.tickMs);
  }

  #tick(): void {
    const { clock, logger, metrics, driver, lessor, backlog, starvation } = this.#dependencies;
    const [logHung, hung] = [metrics.logHungMs > 0, diskHangs(metrics)];
    metrics.logHungMs = this.#log.tick(clock.nowMs(), logger);
    metrics.storeHungMs = this.#store.tick(clock.nowMs(), logger);
    const [logHangs, hangs] = [metrics.logHungMs > 0, diskHangs(metrics)];
    if (hangs !== hung) driver.allowCampaigns(!hangs, 'disk hangs');
    if (logHangs && !logHung) lessor.pauseExpiry();
    if (logHung && !logHangs) lessor.resumeExpiry();
    if (hangs && driver.isLeader) this.#releaseLeadership(logHangs);
    if (!hangs) {
      this.#offers = { count: 0, ticksToNext: 0, committedIndex: 0 };
      this.#givingWay = { count: 0, lastIndex: 0 };
    }
    starvation.tick(hangs);
    backlog.tick(this.#log.ticks + this.#store.ticks > 0);
  }

  #releaseLeadership(logHangs: boolean): void {
    const { driver, peers } = this.#dependencies;
    if (--this.#offers.ticksToNext > 0) return;
    const durableIndex = driver.node.matchIndex(this.#options.memberId) ?? 0;
    const knownIndex = Math.max(durableIndex, this.#offers.committedIndex);
    if (logHangs && driver.node.hasStandIn) this.#stepDown('the other member can go on alone');
    else if (!logHangs || driver.committedIndex > knownIndex) this.#offerLeadership();
    else if (driver.reachableIndex((id) => peers.isSnapshotHeldUp(id)) > knownIndex)
      this.#giveWay();
    else if (driver.lastIndex === knownIndex) driver.proposeNothing();
  }

  #giveWay(): void {
    const { driver, cluster } = this.#dependencies;
    const { count, lastIndex } = this.#givingWay;
    this.#givingWay = { count: count + 1, lastIndex: driver.lastIndex };
    // Newer entries may still be on their way.
    const hasAll = (id: NodeId): boolean => (driver.node.matchIndex(id) ?? 0) >= lastIndex;
    const mayTransfer = successorsOf(this.#options.memberId, cluster, driver).some(hasAll);
    if (count === 0) driver.proposeNothing();
    else if (count === 1 || mayTransfer) this.#offerLeadership();
    else this.#stepDown('another member waits for it');
    this.#offers.ticksToNext = this.#options.electionTicks;
  }

  #stepDown(reason: string): void {
    this.#dependencies.logger.warn(`stepped down: the disk hangs, and ${reason}`);
    this.#dependencies.driver.stepDown();
  }

  #offerLeadership(): void {
    const { driver, cluster, logger } = this.#dependencies;
    const { memberId, electionTicks } = this.#options;
    const { count } = this.#offers;
    const successors = successorsOf(memberId, cluster, driver);
    const successor = successors[count % successors.length];
    if (successor === undefined) return;
    const ticksToNext = ELECTION_TIMEOUTS_PER_TRANSFER * electionTicks;
    this.#offers = { count: count + 1, ticksToNext, committedIndex: driver.committedIndex };
    logger.warn('transferring the leadership, because the disk hangs', {
      'transferee-member-id': formatNodeId(successor),
    });
    driver.transferLeader(successor);
  }
}

export const diskHangs = (metrics: DiskMonitorDependencies['metrics']): boolean =>
  metrics.logHungMs + metrics.storeHungMs > 0;

/** The other voters that are known to have entries, those with the longest log first. */
export function successorsOf(
  leaderId: NodeId,
  cluster: Pick<Cluster, 'votingMembers'>,
  driver: { readonly node: Pick<RaftView, 'matchIndex'> },
): NodeId[] {
  const matchOf = (id: NodeId): number => driver.node.matchIndex(id) ?? 0;
  const ids = cluster.votingMembers().map(({ id }) => id);
  return ids
    .filter((id) => id !== leaderId && matchOf(id) > 0)
    .sort((a, b) => matchOf(b) - matchOf(a));
}

/**
 * Runs a step of stopping the member, but does not wait forever for a blocked disk. Data that is not written
 * by then was never acknowledged, or is on a quorum of other disks.
 */
export async function unlessDiskHangs(
  step: Promise<void>,
  writers: readonly Writer[],
  clock: Clock,
): Promise<void> {
  let cancel: (() => void) | undefined;
  const hangs = new Promise<void>((resolve) => {
    cancel = clock.setInterval(() => {
      const nowMs = clock.nowMs();
      if (writers.some(({ writingSinceMs = nowMs }) => nowMs - writingSinceMs > LAST_WRITE_MS))
        resolve();
    }, LAST_WRITE_CHECK_MS);
  });
  await Promise.race([step, hangs]).finally(cancel);
}
