import { EtcdError, isEtcdError } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { Scope } from '../../base/scope.js';
import type { Caller, Lessor } from '../../lease/index.js';
import type { Cluster } from '../../membership/index.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { LeadershipCheck } from './leadership-check.js';
import { LeaseExpiredError, type LeaseForwarding, type Route } from './lease-forwarding.js';
import {
  type LeaseTime,
  NotPrimaryError,
  PERMANENT_CALLER,
  type PrimaryLeases,
} from './primary-leases.js';

/** Delay before the next attempt to find or ask the leader. */
const RETRY_MS = knob('lease-requests.RETRY_MS', 50, [10]);
/** How long to wait for the revocation of an expired lease before the leader is asked again. */
const EXPIRED_WAIT_MS = knob('lease-requests.EXPIRED_WAIT_MS', 1000, [0, 50]);
/** Time limit of a single request to the leader, whose connection may be dead. */
const MAX_ATTEMPT_MS = 2500;

export interface LeaseRequestsOptions {
  /** Time limit of a request: 5 s plus two election timeouts. */
  readonly timeoutMs: number;
}

export interface LeaseRequestsDependencies {
  readonly scope: Scope;
  readonly lessor: Pick<Lessor, 'get' | 'revocationWaits'>;
  readonly primary: PrimaryLeases;
  readonly forwarding: LeaseForwarding;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'leader'>;
  readonly leadership: Pick<LeadershipCheck, 'confirm'>;
  readonly cluster: Pick<Cluster, 'member'>;
}

/**
 * LeaseKeepAlive and LeaseTimeToLive, which clients can send to any member. The leader answers them with its
 * own clock; other members forward them to the leader. They are not written to the log.
 */
export class LeaseRequests {
  readonly #timeoutMs: number;
  readonly #dependencies: LeaseRequestsDependencies;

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
  async renew(id: bigint, caller: Caller = PERMANENT_CALLER): Promise<number> {
    const { driver, leadership, primary } = this.#dependencies;
    const isConfirmed = await leadership.confirm();
    // This leader cannot reach the others, so the client should use another member.
    if (!isConfirmed && driver.isLeader) throw new NotPrimaryError();
    return await this.#ask(caller, {
      here: () => undefinedIfDemoted(primary.renew(id, caller)),
      at: (route) => this.#renewAt(route, id),
    });
  }

  /**
   * The remaining time of a lease; undefined if the lease does not exist.
   * @throws EtcdError NoLeader, LeaderChanged, Timeout, TimeoutWaitAppliedIndex, Stopped
   */
  async timeToLive(
    id: bigint,
    withKeys: boolean,
    caller: Caller = PERMANENT_CALLER,
  ): Promise<LeaseTime | undefined> {
    const { driver, primary, forwarding } = this.#dependencies;
    if (driver.isLeader) return await primary.timeToLive(id, withKeys).catch(throwForClient);
    const found = await this.#ask<{ lease: LeaseTime | undefined }>(caller, {
      here: () => undefinedIfDemoted(primary.timeToLive(id, withKeys).then((lease) => ({ lease }))),
      at: async (route) => ({ lease: await forwarding.timeToLive(route, id, withKeys) }),
    });
    return found.lease;
  }

  /** Whether {@link timeToLiveNow} can answer without waiting. */
  get canAnswerNow(): boolean {
    const { driver, primary } = this.#dependencies;
    return driver.isLeader && primary.isCaughtUp;
  }

  /** Like {@link timeToLive}, but synchronous. Call it only while {@link canAnswerNow} is true. */
  timeToLiveNow(id: bigint, withKeys: boolean): LeaseTime | undefined {
    try {
      return this.#dependencies.primary.timeToLiveNow(id, withKeys);
    } catch (error) {
      return throwForClient(error);
    }
  }

  /** If the lease has expired, fails only when it makes sense to ask again. */
  async #renewAt(route: Route, id: bigint): Promise<number> {
    const { scope, driver, lessor, forwarding } = this.#dependencies;
    const { leader } = driver;
    try {
      return await forwarding.renew(route, id);
    } catch (error) {
      // The revocation is applied here, too, so there is no need to ask the leader again and again. But a new leader
      // continues the lease, and this member may apply entries late.
      const isEnding = error instanceof LeaseExpiredError && driver.leader === leader;
      if (isEnding && lessor.get(id) !== undefined) {
        const endMs = scope.nowMs() + EXPIRED_WAIT_MS.value;
        const caller: Caller = {
          get isGone() {
            return route() === undefined || scope.nowMs() >= endMs;
          },
        };
        await lessor.revocationWaits.wait(id, caller);
      }
      throw error;
    }
  }

  /** Asks the current leader until there is a response or the time limit is reached. */
  async #ask<T>(
    caller: Caller,
    ask: {
      /** Undefined: this member is the leader, but has not taken over yet. */
      readonly here: () => Promise<T | undefined>;
      readonly at: (route: Route) => Promise<T>;
    },
  ): Promise<T> {
    const { scope, driver, cluster } = this.#dependencies;
    const deadlineMs = scope.nowMs() + this.#timeoutMs;
    let lacksLeader = false;
    while (scope.nowMs() < deadlineMs) {
      if (scope.isClosed) throw new EtcdError('Stopped');
      if (caller.isGone) throw new EtcdError('Canceled');
      const urls = driver.isLeader ? [] : cluster.member(driver.leader)?.peerUrls;
      lacksLeader = urls === undefined;
      if (driver.isLeader) {
        const answer = await ask.here();
        if (answer !== undefined) return answer;
      }
      for (const place of (urls ?? []).keys()) {
        const route = (): ReturnType<Route> => {
          const url = driver.isLeader ? undefined : cluster.member(driver.leader)?.peerUrls[place];
          const timeoutMs = Math.min(MAX_ATTEMPT_MS, deadlineMs - scope.nowMs());
          if (url === undefined || timeoutMs <= 0 || caller.isGone || scope.isClosed)
            return undefined;
          return { url, timeoutMs };
        };
        try {
          return await ask.at(route);
        } catch (error) {
          if (isEtcdError(error, 'RequestTooManyRequests')) throw error;
        }
      }
      await scope.sleep(RETRY_MS.value);
    }
    throw new EtcdError(lacksLeader ? 'NoLeader' : 'Timeout');
  }
}

/** Clients retry after LeaderChanged, but not after NotPrimaryError. */
function throwForClient(error: unknown): never {
  throw error instanceof NotPrimaryError ? new EtcdError('LeaderChanged') : error;
}

/** The response; undefined if this member does not decide about leases. */
async function undefinedIfDemoted<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof NotPrimaryError) return undefined;
    throw error;
  }
}
