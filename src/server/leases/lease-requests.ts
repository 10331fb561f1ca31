import { EtcdError } from '../../base/errors.js';
import type { Scope } from '../../base/scope.js';
import { Caller, type Lessor } from '../../lease/index.js';
import type { RaftView } from '../../raft/index.js';
import type { LeaseAnswer, LeaseQuestion } from './leader-link.js';
import type { LeadershipCheck } from './leadership-check.js';
import type { LeaseForwarding } from './lease-forwarding.js';
import { type LeaseTime, NotPrimaryError, type PrimaryLeases } from './primary-leases.js';

export interface LeaseRequestsOptions {
  /** Time limit of a request: 5 s plus two election timeouts. */
  readonly timeoutMs: number;
}

export interface LeaseRequestsDependencies {
  readonly scope: Scope;
  readonly lessor: Pick<Lessor, 'isPrimary'>;
  readonly primary: PrimaryLeases;
  readonly forwarding: LeaseForwarding;
  readonly node: Pick<RaftView, 'isLeader'>;
  readonly leadership: Pick<LeadershipCheck, 'confirm'>;
}

/**
 * LeaseKeepAlive and LeaseTimeToLive, which clients can send to any member. The leader answers them with its
 * own clock; other members forward them to the leader. They are not written to the log.
 */
export class LeaseRequests {
  readonly #timeoutMs: number;
  readonly #dependencies: LeaseRequestsDependencies;
  /** Stands for all requests that name no caller. */
  readonly #anonymous = new Caller();

  constructor(options: LeaseRequestsOptions, dependencies: LeaseRequestsDependencies) {
    this.#timeoutMs = options.timeoutMs;
    this.#dependencies = dependencies;
  }

  /**
   * Renews a lease at once if this member can, which is nearly always the case. Returns the TTL in seconds,
   * or undefined if {@link renew} is needed.
   */
  renewNow(id: bigint): number | undefined {
    return this.#dependencies.primary.renewNow(id);
  }

  /**
   * Renews a lease. Returns the TTL in seconds, 0 if the lease does not exist.
   * @throws EtcdError NoLeader, Timeout, TimeoutWaitAppliedIndex, Stopped; NotPrimaryError
   */
  async renew(id: bigint, caller = this.#anonymous): Promise<number> {
    const { node, leadership, primary } = this.#dependencies;
    // This leader cannot reach the others, so the client should use another member.
    if (node.isLeader && !(await leadership.confirm()) && node.isLeader) {
      throw new NotPrimaryError();
    }
    return await this.#ask({ kind: 'renewal', id }, caller, {
      here: async () => primary.renewNow(id) ?? (await primary.renew(id, caller)),
      from: ({ lease }) => lease?.ttlSeconds ?? 0,
    });
  }

  /**
   * The remaining time of a lease; undefined if the lease does not exist.
   * @throws EtcdError NoLeader, LeaderChanged, Timeout, TimeoutWaitAppliedIndex, Stopped
   */
  async timeToLive(
    id: bigint,
    withKeys: boolean,
    caller = this.#anonymous,
  ): Promise<LeaseTime | undefined> {
    const { node, primary } = this.#dependencies;
    if (node.isLeader) return await primary.timeToLive(id, withKeys).catch(throwForClient);
    return await this.#ask({ kind: withKeys ? 'timeAndKeys' : 'time', id }, caller, {
      here: () => primary.timeToLive(id, withKeys),
      from: ({ lease }) => lease,
    });
  }

  /** Whether {@link timeToLiveNow} can answer without waiting. */
  get canAnswerNow(): boolean {
    const { node, primary } = this.#dependencies;
    return node.isLeader && primary.isCaughtUp;
  }

  /** Like {@link timeToLive}, but synchronous. Call it only while {@link canAnswerNow} is true. */
  timeToLiveNow(id: bigint, withKeys: boolean): LeaseTime | undefined {
    try {
      return this.#dependencies.primary.timeToLiveNow(id, withKeys);
    } catch (error) {
      return throwForClient(error);
    }
  }

  /** Asks whoever decides about leases, until there is a response or the time limit is reached. */
  async #ask<T>(
    question: LeaseQuestion,
    caller: Caller,
    result: { readonly here: () => Promise<T>; readonly from: (answer: LeaseAnswer) => T },
  ): Promise<T> {
    const { scope, node, lessor, forwarding } = this.#dependencies;
    const deadlineMs = scope.nowMs() + this.#timeoutMs;
    for (;;) {
      try {
        if (node.isLeader && lessor.isPrimary) return await result.here();
      } catch (error) {
        if (!(error instanceof NotPrimaryError)) throw error;
      }
      const answer = await forwarding.ask(question, caller, deadlineMs);
      if (answer !== undefined) return result.from(answer);
    }
  }
}

/** Clients retry after LeaderChanged, but not after NotPrimaryError. */
function throwForClient(error: unknown): never {
  throw error instanceof NotPrimaryError ? new EtcdError('LeaderChanged') : error;
}
