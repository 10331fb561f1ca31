import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { areSameUrls, listText } from '../../base/new-addresses.js';
import type { Random } from '../../base/random.js';
import type { Scope } from '../../base/scope.js';
import { type Cluster, newLineage } from '../../membership/index.js';
import { NO_NODE } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { PeerLink } from '../peer-link.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { MembershipChanges } from './membership-changes.js';

const LOOK_MS = 100;
/**
 * Raft drops a change while another is in progress, so followers first give the leader time to
 * propose it.
 */
const FOLLOWER_PATIENCE_MS = 1000;

export interface MoverDependencies {
  readonly scope: Scope;
  readonly random: Random;
  readonly logger: Logger;
  readonly cluster: Cluster;
  readonly backend: Pick<Backend, 'consistentIndex'>;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'leader'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly peers: Pick<PeerLink, 'setPeers'>;
  readonly membership: Pick<MembershipChanges, 'move'>;
}

/**
 * Moves a cluster to new addresses:
 *
 * 1. The start compares its list with the others', and has `Cluster` show the members at their new
 *    addresses (`start/new-addresses.ts`). So they elect a leader, by the usual quorum, in a term
 *    that no other copy has (`start/identity.ts`).
 * 2. One entry changes all addresses. It also gives the witness a new lineage, since this may be a
 *    copy of a cluster that still uses the record.
 * 3. A member that has applied it uses the addresses in its store again. Only then does it serve,
 *    or use the witness.
 *
 * Only the term and the entry are written, so after a crash the next start takes the same steps.
 */
export class Mover {
  readonly #localId: bigint;
  readonly #dependencies: MoverDependencies;
  #isProposing = false;
  /** The store has been up to date at some time since the start. */
  #hasCaughtUp = false;

  constructor(localId: bigint, dependencies: MoverDependencies) {
    this.#localId = localId;
    this.#dependencies = dependencies;
  }

  /** Calls back after the third step; at once if no move is under way. */
  run(arrived: () => void): void {
    const { cluster, scope, driver, peers, logger } = this.#dependencies;
    if (cluster.destination === undefined) {
      arrived();
      return;
    }
    let ledMs = 0;
    const cancel = scope.setInterval(() => {
      if (!this.#hasArrived()) {
        ledMs = driver.leader === NO_NODE ? 0 : ledMs + LOOK_MS;
        if (driver.isLeader || ledMs > FOLLOWER_PATIENCE_MS) void this.#propose();
        return;
      }
      cancel();
      cluster.destination = undefined;
      peers.setPeers(cluster.members());
      logger.info('the cluster has its new addresses', { members: listText(cluster.members()) });
      arrived();
    }, LOOK_MS);
  }

  #hasArrived(): boolean {
    const { cluster, backend } = this.#dependencies;
    const { destination } = cluster;
    if (destination === undefined) return true;
    if (!this.#hasCaughtUp && backend.consistentIndex < destination.index) return false;
    if (destination.isDecided) return true;
    const own = cluster.storedMembers().find(({ id }) => id === this.#localId);
    return own !== undefined && areSameUrls(own.peerUrls, destination.urlsOf(own));
  }

  async #propose(): Promise<void> {
    const { cluster, reads, membership, random, logger, scope } = this.#dependencies;
    if (this.#isProposing) return;
    this.#isProposing = true;
    try {
      await reads.ready();
      this.#hasCaughtUp = true;
      if (!this.#hasArrived()) await membership.move(cluster.witness && newLineage(random));
    } catch (error) {
      if (scope.isClosed || this.#hasArrived()) return;
      logger.warn('the new addresses are not stored yet', { error: errorText(error) });
      await scope.sleep(FOLLOWER_PATIENCE_MS).catch(() => {});
    } finally {
      this.#isProposing = false;
    }
  }
}
