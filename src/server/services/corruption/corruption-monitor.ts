import { errorText } from '../../../base/errors.js';
import type { Logger } from '../../../base/logger.js';
import type { Scope } from '../../../base/scope.js';
import type { RaftDriver } from '../../replication/raft-driver.js';
import type { CorruptionChecker } from './corruption-checker.js';

export interface CorruptionMonitorOptions {
  /** --corrupt-check-time; 0: never. */
  readonly corruptCheckTimeMs: number;
  /** --compact-hash-check-time, if the feature gate CompactHashCheck is enabled; 0: never. */
  readonly compactHashCheckTimeMs: number;
}

export interface CorruptionMonitorDependencies {
  readonly checker: CorruptionChecker;
  readonly scope: Scope;
  readonly driver: Pick<RaftDriver, 'isLeader'>;
  readonly logger: Logger;
}

/**
 * Runs the leader's regular comparisons of the members' data. Each type of check runs only once at a time.
 */
export class CorruptionMonitor {
  readonly #options: CorruptionMonitorOptions;
  readonly #dependencies: CorruptionMonitorDependencies;
  readonly #logger: Logger;

  constructor(options: CorruptionMonitorOptions, dependencies: CorruptionMonitorDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child('server/corruption');
  }

  start(): void {
    const { corruptCheckTimeMs, compactHashCheckTimeMs } = this.#options;
    const { checker } = this.#dependencies;
    this.#every(corruptCheckTimeMs, () => checker.periodicCheck());
    this.#every(compactHashCheckTimeMs, () => checker.compactHashCheck());
  }

  #every(periodMs: number, check: () => Promise<void>): void {
    if (periodMs <= 0) return;
    const { scope, driver } = this.#dependencies;
    scope.every(periodMs, async () => {
      if (!driver.isLeader) return;
      await check().catch((error: unknown) =>
        this.#logger.warn('failed to check hash KV', { error: errorText(error) }),
      );
    });
  }
}
