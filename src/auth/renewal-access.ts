import { knob } from '../base/knob.js';
import type { Requester } from '../proto/internal-request.js';
import type { AuthState } from './auth-state.js';
import type { RequestAccess } from './request-access.js';

/** Checking fewer keys than this takes a few microseconds, so the result is not kept. */
const MIN_KEYS = knob('renewal-access.MIN_KEYS', 64, [1]);
/** Limits the memory. A store with more leases of so many keys checks some of them more often. */
const MAX_KEPT = knob('renewal-access.MAX_KEPT', 10_000, [1]);

export interface RenewalAccessDependencies {
  readonly auth: AuthState;
  readonly access: Pick<RequestAccess, 'checkKnown' | 'checkLease'>;
  readonly leases: { get(id: bigint): { readonly keys: { readonly size: number } } | undefined };
  readonly store: { readonly revision: number };
}

/**
 * Checks whether callers may renew leases: only if they may delete the keys of the lease. There may be many
 * thousands of these, and a client can send as many renewals at once. So a positive result is kept until a key, a
 * user or a role changes.
 */
export class RenewalAccess {
  readonly #dependencies: RenewalAccessDependencies;
  /** The leases that were checked and the users who may renew them, as `id/user`. */
  readonly #allowed = new Set<string>();
  /** The revisions to which the results belong. */
  #storeRevision = 0;
  #authRevision = 0;

  constructor(dependencies: RenewalAccessDependencies) {
    this.#dependencies = dependencies;
  }

  /** @throws EtcdError UserEmpty, AuthOldRevision, PermissionDenied if the requester may not renew the lease */
  check(requester: Requester, id: bigint): void {
    const { auth, access, leases } = this.#dependencies;
    if (!auth.isEnabled) return;
    access.checkKnown(requester);
    const isLong = (leases.get(id)?.keys.size ?? 0) >= MIN_KEYS.value;
    if (!isLong || auth.isAdmin(requester)) {
      access.checkLease(requester, id);
      return;
    }
    auth.checkUser(requester);
    this.#forgetOld();
    const renewal = `${id}/${requester.userName}`;
    if (this.#allowed.has(renewal)) return;
    access.checkLease(requester, id);
    if (this.#allowed.size >= MAX_KEPT.value) this.#allowed.clear();
    this.#allowed.add(renewal);
  }

  #forgetOld(): void {
    const { auth, store } = this.#dependencies;
    if (store.revision === this.#storeRevision && auth.revision === this.#authRevision) return;
    this.#allowed.clear();
    this.#storeRevision = store.revision;
    this.#authRevision = auth.revision;
  }
}
