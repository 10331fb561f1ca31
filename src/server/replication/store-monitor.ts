import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Cluster } from '../../membership/index.js';
import { formatNodeId } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { MemberMetrics } from '../metrics.js';
import { type LogMonitorOptions, StallDetector, successorsOf } from './log-monitor.js';
import type { RaftDriver } from './raft-driver.js';

/** LevelDB itself holds writes back for a second or two when its merges are behind. */
const MIN_HUNG_MS = 5000;
/** Each transfer blocks writes for one election timeout if the successor does not take over. */
export const ELECTION_TIMEOUTS_PER_TRANSFER = 5;

export interface StoreMonitorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly backend: Pick<Backend, 'writingSinceMs'>;
  readonly cluster: Pick<Cluster, 'votingMembers'>;
  readonly metrics: Pick<MemberMetrics, 'logHungMs' | 'storeHungMs'>;
  readonly driver: Pick<
    RaftDriver,
    'isLeader' | 'matchIndex' | 'transferLeader' | 'allowCampaigns'
  >;
}

/**
 * Like `LogMonitor`, but for the store's disk. Raft goes on without the store, but once its buffer is full
 * nothing is applied, and a leader would not know new leases. So the member does not campaign, and offers its
 * leadership to the others in turn. It never just steps down: their stores may hang too.
 */
export class StoreMonitor {
  readonly #options: LogMonitorOptions;
  readonly #dependencies: StoreMonitorDependencies;
  readonly #stall = new StallDetector();

  constructor(options: LogMonitorOptions, dependencies: StoreMonitorDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  start(): void {
    this.#dependencies.clock.setInterval(() => this.#tick(), this.#options.tickMs);
  }

  #tick(): void {
    const { clock, logger, backend, metrics, driver } = this.#dependencies;
    const { tickMs, electionTicks } = this.#options;
    const sinceMs = backend.writingSinceMs;
    const ticks = this.#stall.tick(sinceMs);
    if (ticks === 0 && metrics.storeHungMs > 0) this.#ended();
    const hungTicks = ticks - Math.max(electionTicks, Math.ceil(MIN_HUNG_MS / tickMs));
    if (sinceMs === undefined || hungTicks < 0) return;
    metrics.storeHungMs = clock.nowMs() - sinceMs;
    if (hungTicks === 0) {
      driver.allowCampaigns(false, 'store hangs');
      const tookMs = Math.round(metrics.storeHungMs);
      logger.error('the disk hangs: a write to the store does not finish', { tookMs });
    }
    const attempt = hungTicks / (ELECTION_TIMEOUTS_PER_TRANSFER * electionTicks);
    // If the WAL hangs too, `LogMonitor` handles the leadership.
    if (driver.isLeader && Number.isInteger(attempt) && metrics.logHungMs === 0)
      this.#transfer(attempt);
  }

  #ended(): void {
    const { logger, metrics, driver } = this.#dependencies;
    logger.warn('the disk accepts writes to the store again', {
      tookMs: Math.round(metrics.storeHungMs),
    });
    metrics.storeHungMs = 0;
    driver.allowCampaigns(true, 'store hangs');
  }

  #transfer(attempt: number): void {
    const { cluster, driver, logger } = this.#dependencies;
    const successors = successorsOf(this.#options.memberId, cluster, driver);
    const successor = successors[attempt % successors.length];
    if (successor === undefined) return;
    logger.warn('transferring the leadership, because the disk hangs', {
      'transferee-member-id': formatNodeId(successor),
    });
    driver.transferLeader(successor);
  }
}
