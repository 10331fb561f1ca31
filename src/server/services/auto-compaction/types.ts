import type { Clock } from '../../../base/clock.js';
import type { Logger } from '../../../base/logger.js';
import type { MvccStore } from '../../../mvcc/index.js';
import type { OwnRequests } from '../../own-requests.js';
import type { RaftDriver } from '../../replication/raft-driver.js';

export interface AutoCompactionDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Only the leader compacts; the other members keep their records up to date in case they become leader. */
  readonly driver: Pick<RaftDriver, 'isLeader'>;
  readonly store: Pick<MvccStore, 'revision'>;
  readonly requests: Pick<OwnRequests, 'compact'>;
}

/** Compacts regularly. It runs on every member. */
export interface AutoCompactor {
  start(): void;
}
