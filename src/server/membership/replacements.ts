import type { AuthState } from '../../auth/index.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import { type Cluster, formatId, type Member } from '../../membership/index.js';
import type { ClusterQueries, ReplacementRequest, ResizeRequest } from '../../peer/index.js';
import type { InitialMember } from '../options.js';
import type { PeerLink } from '../peer-link.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { ClusterSize } from './cluster-size.js';
import { learnerLimit } from './learner-limit.js';
import type { MembershipChanges } from './membership-changes.js';
import { checkAddition, checkRemoval } from './strict-reconfig.js';

/** How often a learner checks whether it can be promoted. */
const PROMOTION_INTERVAL_MS = 500;

export interface ReplacementOptions {
  readonly localId: bigint;
  /** --auto-replace */
  readonly isEnabled: boolean;
  /** This member is meant to stay a learner. */
  readonly staysLearner: boolean;
  readonly initialMembers: readonly InitialMember[];
}

export interface ReplacementDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly cluster: Cluster;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  /** The same without the members that are out of service. */
  readonly inService: Pick<PeerLink, 'activeSinceMs'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly membership: Pick<MembershipChanges, 'add' | 'remove' | 'promote' | 'promoteSelf'>;
  readonly auth: Pick<AuthState, 'isEnabled'>;
  readonly driver: Pick<RaftDriver, 'leader'>;
  readonly queries: Pick<ClusterQueries, 'fact'>;
  /** Undefined without `--cluster-size`. */
  readonly size: ClusterSize | undefined;
}

/** A replacement was refused before a voter was removed. The message says why. */
export class ReplacementRefusedError extends Error {
  override readonly name: string = 'ReplacementRefusedError';
}

/** The refusal of a member without `--auto-replace`. */
export class ReplacementsDisabledError extends ReplacementRefusedError {
  override readonly name = 'ReplacementsDisabledError';

  constructor() {
    super('the asked member runs without --auto-replace');
  }
}

/**
 * What running members do for `--auto-replace`. A member that has lost its data is replaced in
 * three steps:
 *
 * 1. The member that it asks removes its old id.
 * 2. The same member adds a learner with its URLs, and tells it the new id.
 * 3. When it has caught up, the learner asks for its own promotion. An etcd with users would want
 *    root's token for that, so under such a leader it proposes the change itself.
 *
 * The membership alone shows what is left to do, so any member may crash between two steps.
 */
export class Replacements {
  readonly #options: ReplacementOptions;
  readonly #dependencies: ReplacementDependencies;
  #isReplacing = false;
  #promotionFailure = '';

  constructor(options: ReplacementOptions, dependencies: ReplacementDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /**
   * Takes the first two steps. Resolves with all members.
   * @throws ReplacementRefusedError, or EtcdError if a step fails
   */
  replace(request: ReplacementRequest): Promise<readonly Member[]> {
    const { reads, membership, logger, size } = this.#dependencies;
    return this.#alone(request.clusterId, async () => {
      await reads.ready().catch((error: unknown) => refuse(`no quorum: ${errorText(error)}`));
      const admitted = size ? await size.admitted() : this.#options.initialMembers;
      // Only an admitted member may be added without replacing an old one.
      const isAdmitted = admitted.some(
        (known) => known.name === request.name && urlKey(known) === urlKey(request),
      );
      if (size?.isNumbered(request) && !isAdmitted)
        refuse(
          `the size of the cluster is ${admitted.length}: "kvorum resize" or "helm upgrade" changes it`,
        );
      const old = this.#findOld(request, isAdmitted);
      // A learner that has lost its data is always removed: the replacement of a voter may need its
      // place first.
      const leavesAtOnce = old?.isLearner === true && isAdmitted;
      if (leavesAtOnce) await membership.remove(old.id);
      this.#checkCapacity(old);
      const { name, peerUrls, oldId } = request;
      const fields = { name, 'peer-urls': peerUrls, 'old-member-id': formatId(oldId) };
      logger.warn('replacing a member that has no data', fields);
      if (old !== undefined && !leavesAtOnce) await membership.remove(old.id);
      return (await membership.add(peerUrls, true, name)).members;
    });
  }

  /**
   * Never runs at the same time as a replacement, which would otherwise continue with an outdated
   * size.
   */
  async resize(request: ResizeRequest): Promise<void> {
    if (request.clusterId !== this.#dependencies.cluster.clusterId) refuse('cluster ID mismatch');
    const size = this.#dependencies.size ?? refuse('the asked member runs without --cluster-size');
    if (request.removes && this.#dependencies.driver.leader === 0n)
      refuse('no quorum: it knows of no leader');
    await this.#alone(request.clusterId, () => size.resize(request));
  }

  async #alone<Result>(clusterId: bigint, change: () => Promise<Result>): Promise<Result> {
    if (!this.#options.isEnabled) throw new ReplacementsDisabledError();
    if (clusterId !== this.#dependencies.cluster.clusterId)
      refuse('the asked member is of another cluster');
    // The address list of the move would lack the new member.
    if (this.#dependencies.cluster.destination) refuse('the cluster is moving to new addresses');
    if (this.#isReplacing) refuse('another replacement is in progress');
    this.#isReplacing = true;
    try {
      return await change();
    } finally {
      this.#isReplacing = false;
    }
  }

  /** The member to remove; undefined if that is done. */
  #findOld({ name, peerUrls, oldId }: ReplacementRequest, isAdmitted: boolean): Member | undefined {
    const { cluster, peers } = this.#dependencies;
    const hasUrls = (member: InitialMember): boolean => urlKey(member) === urlKey({ peerUrls });
    const old = cluster.members().find(hasUrls);
    if ((old?.id ?? 0n) !== oldId) refuse('the members have changed since the request was made');
    if (old === undefined) {
      if (cluster.members().some((member) => member.name === name)) {
        refuse(`the member ${name} has other peer URLs`);
      }
      if (!isAdmitted) {
        refuse(`${name} is not a member, nor in --initial-cluster here: use "etcdctl member add"`);
      }
    } else if (old.id === this.#options.localId || peers.activeSinceMs(old.id) !== undefined) {
      refuse(`member ${formatId(old.id)} is still running at these URLs`);
    }
    return old;
  }

  /** Checks both steps before the first, even without `--strict-reconfig-check`. */
  #checkCapacity(old: Member | undefined): void {
    const { cluster, inService: peers, scope } = this.#dependencies;
    const learners = cluster.members().filter(({ id, isLearner }) => isLearner && id !== old?.id);
    if (learners.length >= learnerLimit(cluster)) {
      refuse('the cluster has as many learners as --max-learners allows');
    }
    const voters = cluster.votingMembers();
    const health = { localId: this.#options.localId, nowMs: scope.nowMs(), voters, peers };
    try {
      if (old?.isLearner === false) checkRemoval(health, old.id);
      checkAddition({ ...health, voters: voters.filter(({ id }) => id !== old?.id) }, true);
    } catch (error) {
      refuse(`too few of the other members are steadily connected: ${errorText(error)}`);
    }
  }

  /** Takes the third step if this member is a learner. */
  start(): void {
    if (this.#options.isEnabled && !this.#options.staysLearner) void this.#seekPromotion();
  }

  async #seekPromotion(): Promise<void> {
    const { cluster, scope } = this.#dependencies;
    const own = cluster.member(this.#options.localId);
    if (own?.isLearner === false) return;
    // Once it has applied its own client URLs, it has all entries from before its start.
    if (own !== undefined && own.clientUrls.length > 0) await this.#promote();
    const again = (): void => void this.#seekPromotion();
    scope.setTimeout(again, PROMOTION_INTERVAL_MS);
  }

  async #promote(): Promise<void> {
    const { membership, reads, logger } = this.#dependencies;
    try {
      if (await this.#leaderWantsToken()) {
        await reads.ready();
        await membership.promoteSelf();
      } else await membership.promote(this.#options.localId);
    } catch (error) {
      if (this.#dependencies.scope.isClosed || errorText(error) === this.#promotionFailure) return;
      this.#promotionFailure = errorText(error);
      logger.info('this learner waits for its promotion', { reason: this.#promotionFailure });
    }
  }

  async #leaderWantsToken(): Promise<boolean> {
    const { auth, cluster, driver, queries } = this.#dependencies;
    const leader = cluster.member(driver.leader);
    if (!auth.isEnabled || leader === undefined) return false;
    return (await queries.fact(leader.peerUrls, 'hasHadLeader')) === undefined;
  }
}

function refuse(reason: string): never {
  throw new ReplacementRefusedError(reason);
}

const urlKey = ({ peerUrls }: Pick<Member, 'peerUrls'>): string =>
  JSON.stringify([...peerUrls].sort());
