import { EtcdError, errorText, GrpcCode, isEtcdError, RpcError } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import { type Cluster, formatId, type Member } from '../../membership/index.js';
import { type ClusterQueries, parseMembers } from '../../peer/index.js';
import type { RaftDriver } from '../replication/raft-driver.js';

/** Delay before the next attempt to find or ask the leader. */
const RETRY_MS = 50;

/** Without authentication, clients may send anything as a token, also more than the leader accepts. */
const TOKEN = /^[ -~]{1,8192}$/;

/** The texts with which members report a failed promotion to each other. */
const NOT_FOUND_TEXT = 'membership: ID not found';
const NOT_LEARNER_TEXT = 'membership: can only promote a learner member';
const NOT_READY_TEXT = 'etcdserver: can only promote a learner member which is in sync with leader';

export interface PromotionForwarderDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly cluster: Cluster;
  readonly driver: Pick<RaftDriver, 'leader'>;
  readonly queries: Pick<ClusterQueries, 'exchange'>;
}

/** Forwards promotions of learners to the leader. */
export class PromotionForwarder {
  readonly #dependencies: PromotionForwarderDependencies;
  /** One entry for each request that awaits its answer. */
  readonly #asking: bigint[] = [];

  constructor(dependencies: PromotionForwarderDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Retries until a leader has decided or `deadlineMs` is reached. Resolves with all members.
   * @throws EtcdError MemberNotFound, MemberNotLearner, LearnerNotReady, NoLeader, Timeout, Stopped
   */
  async promote(id: bigint, deadlineMs: number, token?: string): Promise<readonly Member[]> {
    const { scope, cluster, driver } = this.#dependencies;
    let hasLeader = false;
    while (scope.nowMs() < deadlineMs) {
      const leader = cluster.member(driver.leader);
      hasLeader = leader !== undefined;
      for (const url of leader?.peerUrls ?? []) {
        const members = await this.#ask(url, id, deadlineMs - scope.nowMs(), token);
        if (members !== undefined) return members;
      }
      await scope.sleep(RETRY_MS);
    }
    throw new EtcdError(hasLeader ? 'Timeout' : 'NoLeader');
  }

  /** The learners for which the leader is being asked. It may ask back (`PromotionAccess`). */
  get learnerIds(): readonly bigint[] {
    return this.#asking;
  }

  /** Undefined if another attempt may succeed. */
  async #ask(
    url: string,
    id: bigint,
    timeoutMs: number,
    token: string | undefined,
  ): Promise<readonly Member[] | undefined> {
    const { queries, logger } = this.#dependencies;
    this.#asking.push(id);
    try {
      const path = `/members/promote/${id}`;
      const { status, body } = await queries.exchange(url, {
        method: 'POST',
        path,
        headers: token !== undefined && TOKEN.test(token) ? { Authorization: token } : {},
        timeoutMs: Math.max(1, timeoutMs),
      });
      const text = body.toString('utf8');
      if (status === 200) return parseMembers(text);
      throw promotionError(status, text);
    } catch (error) {
      const isDecided = DECISIONS.some((name) => isEtcdError(error, name));
      if (isDecided) throw error;
      logger.warn('failed to forward a promotion to the leader', {
        'member-id': formatId(id),
        url,
        error: errorText(error),
      });
      return undefined;
    } finally {
      this.#asking.splice(this.#asking.indexOf(id), 1);
    }
  }
}

const DECISIONS = ['LearnerNotReady', 'MemberNotLearner', 'MemberNotFound'] as const;

/** Converts the leader's response to a forwarded promotion to an error. */
function promotionError(status: number, text: string): RpcError {
  if (status === 404) return new EtcdError('MemberNotFound');
  if (status === 408) return new EtcdError('Timeout');
  if (status === 412 && text.includes(NOT_READY_TEXT)) return new EtcdError('LearnerNotReady');
  if (status === 412 && text.includes(NOT_LEARNER_TEXT)) return new EtcdError('MemberNotLearner');
  return new RpcError(GrpcCode.unknown, `member promote: unknown error(${text})`);
}

/** How the leader refuses a promotion that another member has forwarded. */
export interface PromotionRefusal {
  readonly status: number;
  readonly text: string;
}

/** The opposite of {@link promotionError}; undefined if the promotion failed without a decision. */
export function promotionRefusal(error: unknown): PromotionRefusal | undefined {
  if (isEtcdError(error, 'PermissionDenied')) return { status: 403, text: errorText(error) };
  if (isEtcdError(error, 'MemberNotFound')) return { status: 404, text: NOT_FOUND_TEXT };
  if (isEtcdError(error, 'MemberNotLearner')) return { status: 412, text: NOT_LEARNER_TEXT };
  if (isEtcdError(error, 'LearnerNotReady')) return { status: 412, text: NOT_READY_TEXT };
  return undefined;
}
