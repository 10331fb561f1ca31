import type { Clock } from '../../base/clock.js';
import { formatDuration } from '../../base/go/duration.js';
import type { Logger } from '../../base/logger.js';
import type { Cluster } from '../../membership/index.js';
import type { MemberMetrics } from '../metrics.js';
import type { RaftDriver } from './raft-driver.js';

export interface HeartbeatMonitorOptions {
  readonly tickMs: number;
}

export interface HeartbeatMonitorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly driver: Pick<RaftDriver, 'isLeader'>;
  readonly cluster: Pick<Cluster, 'members'>;
  readonly metrics: Pick<MemberMetrics, 'lateHeartbeats'>;
}

/**
 * Detects when a leader sends its heartbeats late. This happens if the process got no CPU time or blocked its
 * own event loop for too long. The other members may then elect another leader.
 */
export class HeartbeatMonitor {
  readonly #options: HeartbeatMonitorOptions;
  readonly #dependencies: HeartbeatMonitorDependencies;
  #lastTickMs = 0;

  constructor(options: HeartbeatMonitorOptions, dependencies: HeartbeatMonitorDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  start(): void {
    const { clock } = this.#dependencies;
    this.#lastTickMs = clock.nowMs();
    clock.setInterval(() => this.#tick(), this.#options.tickMs);
  }

  #tick(): void {
    const { clock, driver, cluster, metrics, logger } = this.#dependencies;
    const sinceMs = clock.nowMs() - this.#lastTickMs;
    this.#lastTickMs += sinceMs;
    const { tickMs } = this.#options;
    if (sinceMs <= 2 * tickMs || !driver.isLeader || cluster.members().length < 2) return;
    metrics.lateHeartbeats++;
    logger.warn(
      'leader failed to send out heartbeat on time; the process got no CPU time or was busy',
      {
        'heartbeat-interval': `${tickMs}ms`,
        'expected-duration': formatDuration(2 * tickMs),
        'exceeded-duration': formatDuration(sinceMs - 2 * tickMs),
        'took-ms': Math.round(sinceMs),
      },
    );
  }
}
