import { type Clock, sleep } from '../../base/clock.js';
import { EtcdError, errorText, GrpcCode, RpcError } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { type Cluster, formatId } from '../../membership/index.js';
import type { PeerLink } from '../peer-link.js';
import type { RaftDriver } from '../replication/raft-driver.js';

export interface LeadershipOptions {
  readonly localId: bigint;
  readonly tickMs: number;
  /** After this time Raft cancels a transfer. */
  readonly electionTimeoutMs: number;
  /** How long a client waits for a transfer. */
  readonly timeoutMs: number;
}

export interface LeadershipDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly cluster: Cluster;
  readonly driver: Pick<RaftDriver, 'leader' | 'transferLeader'>;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
}

/** A leadership transfer did not finish in time. */
function leaderTransferTimeout(): RpcError {
  // etcd has no status code for this error.
  const text = 'etcdserver: request timed out, leader transfer took too long';
  return new RpcError(GrpcCode.unknown, text);
}

/** Transfers the leadership to other members: at the request of a client, or before this member stops. */
export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #dependencies: LeadershipDependencies;

  constructor(options: LeadershipOptions, dependencies: LeadershipDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /**
   * Makes `transferee` the leader instead of this member; resolves when that has happened.
   * @throws EtcdError NotLeader, BadLeaderTransferee; RpcError if it takes too long
   */
  async moveTo(transferee: bigint): Promise<void> {
    const { cluster, driver } = this.#dependencies;
    const { localId, timeoutMs } = this.#options;
    if (driver.leader !== localId) throw new EtcdError('NotLeader');
    const member = cluster.member(transferee);
    if (member === undefined || member.isLearner) throw new EtcdError('BadLeaderTransferee');
    await this.#transfer(transferee, timeoutMs);
  }

  /**
   * If this member is the leader, transfers the leadership to the voter that has been reachable for longest.
   * Never fails, and takes little more than an election timeout.
   */
  async transferOnStop(): Promise<void> {
    const { cluster, driver, logger } = this.#dependencies;
    const { localId, electionTimeoutMs } = this.#options;
    const fields = { 'local-member-id': formatId(localId) };
    if (driver.leader !== localId) {
      logger.info('skipped leadership transfer; local server is not leader', {
        ...fields,
        'current-leader-member-id': formatId(driver.leader),
      });
      return;
    }
    if (cluster.votingMembers().length <= 1) {
      logger.info('skipped leadership transfer for single voting member cluster', fields);
      return;
    }
    try {
      const transferee = this.#longestConnected(localId);
      if (transferee === undefined) throw new EtcdError('Unhealthy');
      await this.#transfer(transferee, 2 * electionTimeoutMs);
    } catch (error) {
      logger.warn('leadership transfer failed', { ...fields, error: errorText(error) });
    }
  }

  /**
   * Call it before the member `id` is removed. If that member is the leader, another voter takes over, so
   * that writes can continue. Otherwise, requests forwarded to a leader that is no longer a member would be
   * lost. Never fails, and takes little more than two election timeouts.
   */
  async takeFrom(id: bigint): Promise<void> {
    const { cluster, driver, logger } = this.#dependencies;
    const { localId, electionTimeoutMs } = this.#options;
    if (driver.leader !== id) return;
    const canLead = id !== localId && cluster.votingMembers().some((each) => each.id === localId);
    const successor = canLead ? localId : this.#longestConnected(id);
    if (successor === undefined) return;
    try {
      await this.#transfer(successor, 2 * electionTimeoutMs);
    } catch (error) {
      const fields = { 'local-member-id': formatId(localId), 'leader-member-id': formatId(id) };
      logger.warn('leadership transfer failed', { ...fields, error: errorText(error) });
    }
  }

  /**
   * Makes this member the leader.
   * @throws RpcError if it takes too long
   */
  takeOver(): Promise<void> {
    const { localId, electionTimeoutMs } = this.#options;
    return this.#transfer(localId, 2 * electionTimeoutMs);
  }

  async #transfer(transferee: bigint, timeoutMs: number): Promise<void> {
    const { clock, driver, logger } = this.#dependencies;
    const { localId, tickMs } = this.#options;
    const fields = {
      'local-member-id': formatId(localId),
      'transferee-member-id': formatId(transferee),
    };
    const former = formatId(driver.leader);
    logger.info('leadership transfer starting', { ...fields, 'current-leader-member-id': former });
    const startMs = clock.nowMs();
    driver.transferLeader(transferee);
    while (driver.leader !== transferee) {
      if (clock.nowMs() - startMs >= timeoutMs) throw leaderTransferTimeout();
      await sleep(clock, tickMs);
    }
    const took = `${(clock.nowMs() - startMs).toFixed(3)}ms`;
    logger.info('leadership transfer finished', {
      ...fields,
      'old-leader-member-id': former,
      'new-leader-member-id': formatId(transferee),
      took,
    });
  }

  #longestConnected(leader: bigint): bigint | undefined {
    const { cluster, peers } = this.#dependencies;
    let longest: bigint | undefined;
    let oldestMs = Number.POSITIVE_INFINITY;
    for (const { id } of cluster.votingMembers()) {
      const sinceMs = id === leader ? undefined : peers.activeSinceMs(id);
      if (sinceMs === undefined || sinceMs >= oldestMs) continue;
      oldestMs = sinceMs;
      longest = id;
    }
    return longest;
  }
}
