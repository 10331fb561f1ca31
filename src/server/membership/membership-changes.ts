import { EtcdError, errorText, isEtcdError } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import {
  type Cluster,
  changedId,
  formatId,
  type Member,
  type MembershipChange,
  memberId,
  parseMemberUrls,
} from '../../membership/index.js';
import { isLocalTarget, type RaftView } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { Leadership } from '../leadership/leadership.js';
import type { MemberMetrics } from '../metrics.js';
import type { PeerLink } from '../peer-link.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { ConfChangeOutcome } from './conf-change-applier.js';
import {
  type ConfChangeProposalDependencies,
  ConfChangeProposals,
} from './conf-change-proposals.js';
import { learnerLimit } from './learner-limit.js';
import { OwnRemoval } from './own-removal.js';
import type { PromotionForwarder } from './promotion-forwarding.js';
import {
  type ClusterHealth,
  checkAddition,
  checkPromotion,
  checkRemoval,
} from './strict-reconfig.js';

/** Share of the leader's log a learner needs before promotion. */
const READY_SHARE = 0.9;
/** How long a promotion waits until this member has applied all committed entries. */
const APPLY_TIMEOUT_MS = 1000;
const APPLY_POLL_MS = 10;
/** Limit of changes that wait for earlier ones. */
export const MAX_WAITING = 1000;

export interface MembershipChangeOptions {
  readonly localId: bigint;
  /** --strict-reconfig-check */
  readonly strictReconfigCheck: boolean;
  /** Time limit of a change: 5 s plus two election timeouts. */
  readonly timeoutMs: number;
}

export interface MembershipChangeDependencies extends ConfChangeProposalDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly cluster: Cluster;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'committedIndex' | 'proposeConfChange'>;
  readonly node: Pick<RaftView, 'matchIndex' | 'isReplicating'>;
  /** Provides the index of the last applied entry. */
  readonly backend: Pick<Backend, 'consistentIndex'>;
  /** Asks the leader to promote a learner. */
  readonly forwarder: Pick<PromotionForwarder, 'promote'>;
  /** Transfers the leadership before the leader is removed. */
  readonly leadership: Pick<Leadership, 'takeFrom'>;
  readonly metrics?: Pick<MemberMetrics, 'promotionEnded'>;
}

/** A new member, and all members after the addition. */
export interface Addition {
  readonly member: Member;
  readonly members: readonly Member[];
}

/**
 * Changes of the membership that clients request. They are checked and applied one after the other, because
 * Raft accepts only one at a time.
 */
export class MembershipChanges {
  readonly ownRemoval: OwnRemoval;
  readonly #options: MembershipChangeOptions;
  readonly #dependencies: MembershipChangeDependencies;
  readonly #proposals: ConfChangeProposals;
  /** Settles when the last requested change has finished. */
  #last: Promise<unknown> = Promise.resolve();
  #waitingCount = 0;

  constructor(options: MembershipChangeOptions, dependencies: MembershipChangeDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#proposals = new ConfChangeProposals(dependencies);
    this.ownRemoval = new OwnRemoval(options.localId, dependencies.cluster);
  }

  /**
   * Adds a member with these URLs; it need not be running yet. Only a replacement has a `name`.
   * @throws EtcdError MemberBadURLs, PeerURLExist, TooManyLearners, MemberNotEnoughStarted, Unhealthy
   */
  async add(urls: readonly string[], isLearner: boolean, name = ''): Promise<Addition> {
    const peerUrls = parseMemberUrls(urls);
    const { cluster, scope } = this.#dependencies;
    let unixSeconds = Math.floor(scope.unixMs() / 1000);
    // A member with these URLs may have come and gone within this second.
    while (cluster.isRemoved(memberId(peerUrls, '', unixSeconds))) unixSeconds++;
    const id = memberId(peerUrls, '', unixSeconds);
    const member: Member = { id, peerUrls, isLearner, name, clientUrls: [] };
    const maxLearners = learnerLimit(cluster);
    const members = await this.#change({ kind: 'add', member, maxLearners }, () => {
      if (!this.#options.strictReconfigCheck) return;
      this.#checkAndLog('add', id, () => checkAddition(this.#health(), isLearner));
    });
    return { member, members };
  }

  #checkAndLog(verb: 'add' | 'remove', id: bigint, check: () => void): void {
    try {
      check();
    } catch (error) {
      const peers = verb === 'add' ? 'majority' : 'all';
      const reason = isEtcdError(error, 'Unhealthy')
        ? `local member has not been connected to ${peers} peers, reconfigure breaks active quorum`
        : 'not enough healthy members';
      this.#dependencies.logger.warn(`rejecting member ${verb} request; ${reason}`, {
        'local-member-id': formatId(this.#options.localId),
        [`requested-member-${verb}`]: verb === 'add' ? `{ID:${formatId(id)}}` : formatId(id),
        error: errorText(error),
      });
      throw error;
    }
  }

  /**
   * Removes a member. If it is this one, it stops soon afterwards. Resolves with the remaining members.
   * @throws EtcdError MemberNotFound, MemberNotEnoughStarted, Unhealthy
   */
  remove(id: bigint): Promise<readonly Member[]> {
    const { cluster, leadership } = this.#dependencies;
    const check = (): void => {
      if (this.#options.strictReconfigCheck && !cluster.isLearner(id)) {
        this.#checkAndLog('remove', id, () => checkRemoval(this.#health(), id));
      }
    };
    const removal = this.#change({ kind: 'remove', id }, async () => {
      check();
      await leadership.takeFrom(id);
      // The transfer may have taken seconds, so check again.
      check();
    });
    return id === this.#options.localId ? this.ownRemoval.resultOf(removal) : removal;
  }

  /**
   * Changes a member's peer URLs. Resolves with all members. etcd accepts any URL here, and then all other
   * members crash if they cannot parse it; this server refuses invalid URLs.
   * @throws EtcdError MemberBadURLs, MemberNotFound, PeerURLExist
   */
  async update(id: bigint, urls: readonly string[]): Promise<readonly Member[]> {
    const { cluster } = this.#dependencies;
    const change = { kind: 'update', id, peerUrls: [...urls] } as const;
    return await this.#change(change, async () => {
      // If the member does not exist, report that instead of an invalid URL.
      if (cluster.member(id) !== undefined) parseMemberUrls(urls);
      // An earlier change may have promoted the member. If this member cannot catch up in time, it
      // uses the state that it has.
      await this.#untilApplied().catch(() => {});
      return { ...change, isLearner: cluster.isLearner(id) };
    });
  }

  /**
   * Writes the new addresses of a move to the Raft log (`Mover`).
   * @throws EtcdError MemberNotFound, PeerURLExist, Timeout
   */
  async move(lineage: string | undefined): Promise<void> {
    const { cluster } = this.#dependencies;
    const members = cluster.members();
    const addresses = Object.fromEntries(
      members.map(({ id, peerUrls }) => [formatId(id), peerUrls]),
    );
    const own = this.#updateOf(this.#options.localId);
    await this.#change({ ...own, kind: 'move', addresses, lineage }, () => {});
    // These updates change nothing here. They are for an etcd that reads this Raft log later.
    for (const { id } of cluster.membersExcept(own.id)) {
      await this.#change(this.#updateOf(id), async () => this.#updateOf(id));
    }
  }

  /**
   * Logs the size of a numbered cluster (`ClusterSize`).
   * @throws EtcdError MemberNotFound, Timeout
   */
  async setSize(clusterSize: number): Promise<void> {
    const change = (): MembershipChange => ({
      ...this.#updateOf(this.#options.localId),
      clusterSize,
    });
    await this.#change(change(), async () => change());
  }

  /** An update that changes nothing. */
  #updateOf(id: bigint): MembershipChange & { kind: 'update'; isLearner: boolean } {
    const { peerUrls = [], isLearner = false } = this.#dependencies.cluster.member(id) ?? {};
    return { kind: 'update', id, peerUrls, isLearner };
  }

  /**
   * Switches the witness on in a new epoch, or off. Resolves with the epoch that this call has begun.
   * @throws EtcdError MemberNotFound, Timeout
   */
  async setWitness(lineage: string, isOn: boolean): Promise<number> {
    const { localId: id } = this.#options;
    const peerUrls = this.#dependencies.cluster.member(id)?.peerUrls ?? [];
    const witness = { lineage, epoch: isOn ? 1 : 0 };
    const members = await this.#change({ kind: 'witness', id, peerUrls, witness }, () => {});
    return members.find((member) => member.id === id)?.witness?.epoch ?? 0;
  }

  /**
   * Promotes a learner to a voter. If another member is the leader, the request is forwarded, because only
   * the leader knows whether the learner has caught up. It gets the caller's token too, because it checks the caller once
   * more. Resolves with all members.
   * @throws EtcdError MemberNotFound, MemberNotLearner, LearnerNotReady, MemberNotEnoughStarted, NoLeader,
   * Timeout
   */
  async promote(id: bigint, token?: string): Promise<readonly Member[]> {
    const { scope, forwarder, driver } = this.#dependencies;
    const deadlineMs = scope.nowMs() + this.#options.timeoutMs;
    // Changes that wait on this member do not affect another leader, so forward the request at once.
    if (!driver.isLeader) return await forwarder.promote(id, deadlineMs, token);
    try {
      return await this.promoteLocally(id);
    } catch (error) {
      if (!isEtcdError(error, 'NotLeader')) throw error;
      return await forwarder.promote(id, deadlineMs, token);
    }
  }

  /**
   * Like {@link promote}, for requests that other members forward to this one as the leader.
   * @throws EtcdError the same as {@link promote}, or NotLeader
   */
  async promoteLocally(id: bigint): Promise<readonly Member[]> {
    const { metrics } = this.#dependencies;
    try {
      const members = await this.#promote(id);
      metrics?.promotionEnded(undefined);
      return members;
    } catch (error) {
      const isDecided = error instanceof Error && !isEtcdError(error, 'NotLeader');
      if (isDecided) metrics?.promotionEnded(error);
      throw error;
    }
  }

  /** Proposes this learner's promotion without the leader's check. The caller knows that it has caught up. */
  promoteSelf(): Promise<readonly Member[]> {
    return this.#change({ kind: 'promote', id: this.#options.localId }, () =>
      checkPromotion(this.#dependencies.cluster.votingMembers()),
    );
  }

  #promote(id: bigint): Promise<readonly Member[]> {
    return this.#change({ kind: 'promote', id }, async () => {
      await this.#untilApplied();
      this.#checkReadiness(id);
      if (this.#options.strictReconfigCheck) {
        checkPromotion(this.#dependencies.cluster.votingMembers());
      }
    });
  }

  async #untilApplied(): Promise<void> {
    const { scope, driver, backend } = this.#dependencies;
    const deadlineMs = scope.nowMs() + APPLY_TIMEOUT_MS;
    const { committedIndex } = driver;
    while (backend.consistentIndex < committedIndex) {
      if (scope.nowMs() >= deadlineMs) throw new EtcdError('TimeoutWaitAppliedIndex');
      await scope.sleep(APPLY_POLL_MS);
    }
  }

  #checkReadiness(id: bigint): void {
    const { driver, node, logger, peers } = this.#dependencies;
    if (!driver.isLeader) throw new EtcdError('NotLeader');
    const match = node.matchIndex(id);
    if (match === undefined) throw new EtcdError('MemberNotFound');
    const ownMatch = node.matchIndex(this.#options.localId) ?? 0;
    // A learner that has died since it caught up would count toward the quorum at once.
    const isReachable = id === this.#options.localId || peers.activeSinceMs(id) !== undefined;
    // Its log may be long enough, but end where the leader's is truncated. Then it needs a snapshot, which takes minutes
    // if the store is large, and the new quorum might have to wait for it.
    const isReplicating = node.isReplicating(id);
    if (isReachable && isReplicating && match >= ownMatch * READY_SHARE) return;
    logger.error('rejecting promote learner: learner is not ready', {
      'member-id': formatId(id),
      'learner-ready-percent': match / ownMatch,
      'ready-percent-threshold': READY_SHARE,
      'is-reachable': isReachable,
      'is-replicating': isReplicating,
    });
    throw new EtcdError('LearnerNotReady');
  }

  /**
   * Checks and proposes a change when all earlier ones have finished. `check` may complete the
   * change from the state at that time.
   */
  #change(
    change: MembershipChange,
    check: () => void | Promise<void> | Promise<MembershipChange>,
  ): Promise<readonly Member[]> {
    if (this.#waitingCount >= MAX_WAITING) {
      return Promise.reject(new EtcdError('RequestTooManyRequests'));
    }
    this.#waitingCount++;
    const { scope, timeouts } = this.#dependencies;
    const startedAtMs = scope.nowMs();
    const deadlineMs = startedAtMs + this.#options.timeoutMs;
    const result = this.#last.then(async () => {
      this.#waitingCount--;
      if (scope.nowMs() >= deadlineMs) throw timeouts.error(startedAtMs);
      const completed = (await check()) ?? change;
      // Raft reserves these ids and would refuse changes about them.
      if (isLocalTarget(changedId(change))) throw new EtcdError('MemberNotFound');
      return await this.#proposals.propose(completed, deadlineMs);
    });
    this.#last = result.catch(() => {});
    return result;
  }

  #health(): ClusterHealth {
    const { scope, cluster, peers } = this.#dependencies;
    const { localId } = this.#options;
    return { localId, nowMs: scope.nowMs(), voters: cluster.votingMembers(), peers };
  }

  /** The configuration change at `index` was applied with this outcome. */
  applied(index: number, outcome: ConfChangeOutcome): void {
    this.#proposals.applied(index, outcome);
  }

  /** Raft knows that entries up to `index` are applied. Only now the clients get their responses. */
  advanced(index: number): void {
    this.#proposals.advanced(index);
  }

  /** A snapshot has replaced the state. Ends the waits for changes that it may contain, with `Timeout`. */
  installed(): void {
    this.#proposals.installed();
  }
}
