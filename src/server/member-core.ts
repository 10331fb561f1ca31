import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { Random } from '../base/random.js';
import type { Scope } from '../base/scope.js';
import type { ClusterQueries } from '../peer/index.js';
import type { Disk } from '../storage/disk.js';
import type { Wal } from '../storage/wal/index.js';
import type { MemberMetrics } from './metrics.js';
import type { EtcdRollback } from './migration/etcd-rollback.js';
import type { WitnessPlace } from './options.js';
import type { OwnRequests } from './own-requests.js';
import type { PeerLink } from './peer-link.js';
import type { LinearizableReads } from './replication/linearizable-reads.js';
import type { Proposals } from './replication/proposals.js';
import type { RaftDriver } from './replication/raft-driver.js';
import type { RequestIds } from './replication/request-id.js';
import type { RequestTimeouts } from './replication/request-timeouts.js';
import type { MemberState } from './state/state.js';

/**
 * The parts of a member that its services (membership, leases, versions, checks) use. Each service declares
 * only the parts that it needs.
 */
export interface MemberCore extends MemberState {
  readonly driver: RaftDriver;
  readonly peers: PeerLink;
  readonly ids: RequestIds;
  readonly proposals: Proposals;
  readonly reads: LinearizableReads;
  readonly timeouts: RequestTimeouts;
  /** Requests that the member itself sends to the cluster. */
  readonly requests: OwnRequests;
  /** Sends requests to other members' peer ports. */
  readonly queries: ClusterQueries;
  /** Closes when the member stops. */
  readonly scope: Scope;
  /** The same scope, for services that need only timers. */
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: MemberMetrics;
  readonly etcdRollback: EtcdRollback;
  readonly disk: Disk;
  readonly wal: Wal;
  readonly witnessPlace: WitnessPlace | undefined;
}
