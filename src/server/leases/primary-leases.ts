import { EtcdError, GrpcCode, RpcError } from '../../base/errors.js';
import type { Scope } from '../../base/scope.js';
import type { Caller, Lessor } from '../../lease/index.js';
import type { OwnRequests } from '../own-requests.js';
import type { AppliedWait } from './applied-wait.js';
import type { LeadershipCheck } from './leadership-check.js';
import type { PendingRevocations } from './pending-revocations.js';

/** How long a lease request waits until committed entries are applied. */
const APPLY_TIMEOUT_MS = 1000;

/**
 * This member does not decide when leases expire: another one is the leader, or this one has not taken over
 * yet.
 */
export class NotPrimaryError extends RpcError {
  override readonly name = 'NotPrimaryError';

  constructor() {
    super(GrpcCode.unknown, 'not a primary lessor');
  }
}

/** A lease as the leader sees it. */
export interface LeaseTime {
  readonly id: bigint;
  /** Remaining time in whole seconds. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  /** The attached keys, if they were requested. */
  readonly keys: readonly Buffer[];
}

export interface PrimaryLeasesDependencies {
  readonly scope: Scope;
  readonly lessor: Lessor;
  readonly appliedWait: AppliedWait;
  readonly revocations: PendingRevocations;
  readonly leadership: LeadershipCheck;
  readonly requests: Pick<OwnRequests, 'clearLeaseCheckpoint'>;
}

/** Renews leases and returns their remaining time on the leader, which decides about them. */
export class PrimaryLeases {
  readonly #lessor: Lessor;
  readonly #appliedWait: AppliedWait;
  readonly #revocations: PendingRevocations;
  readonly #leadership: LeadershipCheck;
  readonly #requests: Pick<OwnRequests, 'clearLeaseCheckpoint'>;
  readonly #scope: Scope;

  constructor(dependencies: PrimaryLeasesDependencies) {
    this.#lessor = dependencies.lessor;
    this.#appliedWait = dependencies.appliedWait;
    this.#revocations = dependencies.revocations;
    this.#leadership = dependencies.leadership;
    this.#requests = dependencies.requests;
    this.#scope = dependencies.scope;
    this.#scope.onClose(() => this.#lessor.revocationWaits.stop());
  }

  /**
   * Renews a lease at once if nothing has to be waited for, which is nearly always the case. Returns the TTL
   * in seconds, or undefined if {@link renew} is needed.
   */
  renewNow(id: bigint): number | undefined {
    if (!this.#leadership.isConfirmed || !this.#lessor.isPrimary) return undefined;
    const lease = this.#lessor.get(id);
    if (lease === undefined || this.#lessor.isExpired(lease)) return undefined;
    if (this.#lessor.isCheckpointed(lease) || this.#revocations.has(id)) return undefined;
    return this.#lessor.renew(id);
  }

  /** Whether this member decides about leases; asks the other members if necessary. */
  async confirm(): Promise<boolean> {
    return (await this.#leadership.confirm()) && this.#lessor.isPrimary;
  }

  /** Whether a lease has expired but still exists. Only the primary knows that. */
  isEnding(id: bigint): boolean {
    const lease = this.#lessor.isPrimary ? this.#lessor.get(id) : undefined;
    return lease !== undefined && this.#lessor.isExpired(lease);
  }

  /**
   * Renews a lease. Returns the TTL in seconds, 0 if the lease does not exist.
   * Only a request with a `caller` waits for the revocation of an expired lease.
   * @throws NotPrimaryError, EtcdError Canceled if the caller is gone or there is none to wait, and EtcdErrors if a
   * checkpoint cannot be cleared
   */
  async renew(id: bigint, caller?: Caller): Promise<number> {
    if (this.#lessor.isPrimary && this.#revocations.has(id)) await this.#caughtUp();
    // After each wait another member may be the leader, so start again from the beginning.
    for (;;) {
      const isLeader = await this.#leadership.confirm();
      if (!isLeader || !this.#lessor.isPrimary || this.#scope.isClosed) throw new NotPrimaryError();
      if (caller?.isGone) throw new EtcdError('Canceled');
      const lease = this.#lessor.get(id);
      if (lease === undefined) {
        if (await this.#isGone(id)) return 0;
      } else if (this.#lessor.isExpired(lease)) {
        if (caller === undefined) throw new EtcdError('Canceled');
        // The lease is about to be revoked. Wait until it is gone: before that, a new leader could still
        // continue it.
        await this.#lessor.revocationWaits.wait(id, caller);
      } else if (this.#lessor.isCheckpointed(lease)) {
        // The checkpoint would limit the lease's time under the next leader.
        await this.#lessor.clearCheckpoint(id, () => this.#requests.clearLeaseCheckpoint(id));
      } else {
        return this.#lessor.renew(id);
      }
    }
  }

  /**
   * Whether the lease does not exist. Another member may have become leader and granted it just now, so this
   * is checked too.
   */
  async #isGone(id: bigint): Promise<boolean> {
    if (!(await this.#leadership.confirmNow())) throw new NotPrimaryError();
    await this.#caughtUp();
    return this.#lessor.isPrimary && this.#lessor.get(id) === undefined;
  }

  /**
   * Like {@link timeToLiveNow}, but reflects every write that a member has answered so far.
   * @throws NotPrimaryError; EtcdError TimeoutWaitAppliedIndex after a second
   */
  async timeToLive(id: bigint, withKeys: boolean): Promise<LeaseTime | undefined> {
    const read = (): LeaseTime | undefined => this.timeToLiveNow(id, withKeys);
    const exists = this.#lessor.isPrimary && this.#lessor.get(id) !== undefined;
    const mustWait = withKeys || !exists || this.#revocations.has(id);
    return mustWait ? await this.#whenCaughtUp(withKeys, read) : read();
  }

  #caughtUp(): Promise<void> {
    return this.#whenCaughtUp(false, () => {});
  }

  #whenCaughtUp<T>(readsKeys: boolean, read: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#appliedWait.wait(APPLY_TIMEOUT_MS, readsKeys, (isApplied) => {
        try {
          if (isApplied) resolve(read());
          else reject(new EtcdError('TimeoutWaitAppliedIndex'));
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  get isCaughtUp(): boolean {
    return this.#appliedWait.isCaughtUp;
  }

  /**
   * The remaining time of a lease; undefined if the lease does not exist.
   * @throws NotPrimaryError if this member does not decide about leases
   */
  timeToLiveNow(id: bigint, withKeys: boolean): LeaseTime | undefined {
    // A new leader that has not applied everything yet may not know the lease.
    if (!this.#lessor.isPrimary) throw new NotPrimaryError();
    const lease = this.#lessor.get(id);
    if (lease === undefined) return undefined;
    return {
      id,
      ttlSeconds: this.#lessor.remainingSeconds(lease),
      grantedTtlSeconds: lease.ttlSeconds,
      keys: withKeys ? [...lease.keys].map((key) => Buffer.from(key, 'latin1')) : [],
    };
  }
}
