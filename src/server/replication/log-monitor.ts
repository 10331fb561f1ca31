import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Lessor } from '../../lease/index.js';
import type { Cluster } from '../../membership/index.js';
import { formatNodeId, NO_NODE, type NodeId } from '../../raft/index.js';
import type { Wal } from '../../storage/wal/index.js';
import type { MemberMetrics } from '../metrics.js';
import type { RaftDriver } from './raft-driver.js';

/** When the member stops, how long it waits for a pending write to the WAL, and how often it checks. */
const LAST_WRITE_MS = 5000;
const LAST_WRITE_CHECK_MS = 250;

export interface LogMonitorOptions {
  readonly memberId: NodeId;
  readonly tickMs: number;
  readonly electionTicks: number;
}

export interface LogMonitorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly wal: Pick<Wal, 'writingSinceMs'>;
  readonly lessor: Pick<Lessor, 'hold' | 'resume'>;
  readonly cluster: Pick<Cluster, 'votingMembers'>;
  readonly metrics: Pick<MemberMetrics, 'logHungMs' | 'storeHungMs'>;
  readonly driver: Pick<
    RaftDriver,
    | 'isLeader'
    | 'hasStandIn'
    | 'committedIndex'
    | 'lastIndex'
    | 'matchIndex'
    | 'proposeNothing'
    | 'transferLeader'
    | 'allowCampaigns'
    | 'stepDown'
  >;
}

/**
 * Counts the ticks for which one write has been in progress. Milliseconds would mislead: after a pause of the
 * process, a write may be finished although its callback has not run yet.
 */
export class StallDetector {
  #sinceMs: number | undefined;
  ticks = 0;

  tick(sinceMs: number | undefined): number {
    this.ticks = sinceMs !== undefined && sinceMs === this.#sinceMs ? this.ticks + 1 : 0;
    this.#sinceMs = sinceMs;
    return this.ticks;
  }
}

/**
 * Detects that the disk has stopped accepting writes to the WAL. Raft alone would not notice: heartbeats do not
 * wait for the disk, so a leader with a blocked disk would remain leader, while no entry is applied and no
 * client answered.
 *
 * 1. If one write takes longer than an election timeout, the disk counts as blocked. The member reports this,
 *    does not campaign, and stops the time of its leases.
 * 2. If it is the leader, and the others commit entries without it, it transfers the leadership to the member
 *    with the longest log. If no entry is in flight that would show whether they commit, it proposes an empty
 *    one. With a witness it steps down at once, so that the other member goes on alone.
 * 3. If it is still the leader an election timeout later, it steps down. The others elect a leader when they
 *    miss its heartbeats.
 * 4. When the write finishes, the member participates as before.
 *
 * A leader that nobody can replace (it is alone, or the others' disks are blocked too) remains leader: reads
 * are still served, and writes as soon as the disk works again. Votes and acknowledgements are safe in any
 * case, because Raft sends them only when they are durable.
 */
export class LogMonitor {
  readonly #options: LogMonitorOptions;
  readonly #dependencies: LogMonitorDependencies;
  readonly #stall = new StallDetector();
  /** When the write began that hangs; undefined while none does. */
  #hungSinceMs: number | undefined;
  /** The tick at which the leadership transfer was started. */
  #handedOverAtTick: number | undefined;

  constructor(options: LogMonitorOptions, dependencies: LogMonitorDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  start(): void {
    this.#dependencies.clock.setInterval(() => this.#tick(), this.#options.tickMs);
  }

  #tick(): void {
    const { clock, wal, metrics, driver } = this.#dependencies;
    const sinceMs = wal.writingSinceMs;
    if (this.#stall.tick(sinceMs) === 0 && this.#hungSinceMs !== undefined) this.#ended();
    if (sinceMs === undefined || this.#stall.ticks < this.#options.electionTicks) return;
    metrics.logHungMs = clock.nowMs() - sinceMs;
    if (this.#hungSinceMs === undefined) this.#began(sinceMs);
    if (driver.isLeader) this.#releaseLeadership();
  }

  #began(sinceMs: number): void {
    const { logger, driver, lessor, metrics } = this.#dependencies;
    this.#hungSinceMs = sinceMs;
    driver.allowCampaigns(false, 'log hangs');
    lessor.hold();
    logger.error('the disk hangs: a write to the WAL does not finish', {
      tookMs: Math.round(metrics.logHungMs),
    });
  }

  #ended(): void {
    const { clock, logger, driver, lessor, metrics } = this.#dependencies;
    const tookMs = Math.round(clock.nowMs() - (this.#hungSinceMs ?? 0));
    this.#hungSinceMs = undefined;
    metrics.logHungMs = 0;
    this.#handedOverAtTick = undefined;
    lessor.resume();
    driver.allowCampaigns(true, 'log hangs');
    logger.warn('the disk accepts writes to the WAL again', { tookMs });
  }

  #releaseLeadership(): void {
    const { driver, logger } = this.#dependencies;
    const { memberId, electionTicks } = this.#options;
    if (this.#handedOverAtTick !== undefined) {
      if (this.#stall.ticks - this.#handedOverAtTick < electionTicks) return;
      logger.warn(
        'stepped down: the disk hangs, and no other member has taken over the leadership',
      );
      driver.stepDown();
      return;
    }
    if (driver.hasStandIn) {
      logger.warn('stepped down: the disk hangs, and the other member can go on alone');
      driver.stepDown();
      return;
    }
    const durableIndex = driver.matchIndex(memberId) ?? 0;
    if (driver.committedIndex > durableIndex) this.#transferLeadership();
    // That shows whether the other members commit entries without this one.
    else if (driver.lastIndex === durableIndex) driver.proposeNothing();
  }

  #transferLeadership(): void {
    const { driver, cluster, logger } = this.#dependencies;
    const [successor = NO_NODE] = successorsOf(this.#options.memberId, cluster, driver);
    if (successor === NO_NODE) return;
    this.#handedOverAtTick = this.#stall.ticks;
    logger.warn('transferring the leadership, because the disk hangs', {
      'transferee-member-id': formatNodeId(successor),
    });
    driver.transferLeader(successor);
  }
}

/** The other voters that are known to have entries, those with the longest log first. */
export function successorsOf(
  leaderId: NodeId,
  cluster: Pick<Cluster, 'votingMembers'>,
  driver: Pick<RaftDriver, 'matchIndex'>,
): NodeId[] {
  const matchOf = (id: NodeId): number => driver.matchIndex(id) ?? 0;
  const ids = cluster.votingMembers().map(({ id }) => id);
  return ids
    .filter((id) => id !== leaderId && matchOf(id) > 0)
    .sort((a, b) => matchOf(b) - matchOf(a));
}

/**
 * Runs a step of stopping the member, but does not wait forever for a blocked disk. Data that is not written
 * by then was never acknowledged.
 */
export async function unlessDiskHangs(
  step: Promise<void>,
  writers: readonly LogMonitorDependencies['wal'][],
  clock: Clock,
): Promise<void> {
  let cancel = (): void => {};
  const hangs = new Promise<void>((resolve) => {
    cancel = clock.setInterval(() => {
      const nowMs = clock.nowMs();
      if (writers.some(({ writingSinceMs = nowMs }) => nowMs - writingSinceMs > LAST_WRITE_MS))
        resolve();
    }, LAST_WRITE_CHECK_MS);
  });
  await Promise.race([step, hangs]).finally(cancel);
}
