import type { Clock } from '../../base/clock.js';
import { EtcdError } from '../../base/errors.js';
import type { Cluster } from '../../membership/index.js';
import type { PeerTransport } from '../../peer/index.js';
import { NO_NODE, type NodeId } from '../../raft/index.js';

export interface RequestTimeoutOptions {
  readonly memberId: NodeId;
  readonly electionTimeoutMs: number;
}

export interface RequestTimeoutDependencies {
  readonly clock: Clock;
  readonly cluster: Cluster;
  readonly peers: Pick<PeerTransport, 'activeSinceMs'>;
}

/** Determines why a request has timed out, as far as this member can tell. */
export class RequestTimeouts {
  readonly #options: RequestTimeoutOptions;
  readonly #dependencies: RequestTimeoutDependencies;
  #leader: NodeId = NO_NODE;
  #leaderElectedMs = Number.NEGATIVE_INFINITY;

  constructor(options: RequestTimeoutOptions, dependencies: RequestTimeoutDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Records the leader that Raft reports. */
  leaderIs(leader: NodeId): void {
    if (leader !== NO_NODE && leader !== this.#leader) {
      this.#leaderElectedMs = this.#dependencies.clock.nowMs();
    }
    this.#leader = leader;
  }

  /** The error for a request that started at `startMs`. */
  error(startMs: number): EtcdError {
    // A request that was sent while the last leader did not respond was lost with that leader.
    const lostMs = this.#leaderElectedMs - 2 * this.#options.electionTimeoutMs;
    if (startMs > lostMs && startMs < this.#leaderElectedMs) {
      return new EtcdError('TimeoutDueToLeaderFail');
    }
    if (this.#leader !== NO_NODE && !this.#isConnectedSince(startMs)) {
      return new EtcdError('TimeoutDueToConnectionLost');
    }
    return new EtcdError('Timeout');
  }

  /**
   * Whether the leader has been reachable since `startMs`; if this member is the leader, a quorum of members.
   */
  #isConnectedSince(startMs: number): boolean {
    const { cluster, peers } = this.#dependencies;
    const { memberId } = this.#options;
    const isConnected = (id: NodeId): boolean =>
      id === memberId || (peers.activeSinceMs(id) ?? Number.POSITIVE_INFINITY) < startMs;
    if (this.#leader !== memberId) return isConnected(this.#leader);
    const connected = cluster.votingMembers().filter(({ id }) => isConnected(id));
    return connected.length >= cluster.quorumSize();
  }
}
