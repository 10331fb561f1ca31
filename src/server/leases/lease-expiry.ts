import type { Clock } from '../../base/clock.js';
import type { Lessor } from '../../lease/index.js';
import type { OwnRequests } from '../own-requests.js';
import type { LeadershipCheck } from './leadership-check.js';

/** How often the leader checks for expired leases. */
const CHECK_INTERVAL_MS = 500;
/** Limit of leases revoked per check, so that a mass expiry does not block clients: 1,000 per second. */
const MAX_REVOKES_PER_CHECK = 500;
/** When to propose a revocation again that was lost, for example because the leader changed. */
const RETRY_MS = 3000;

export interface LeaseExpiryDependencies {
  readonly lessor: Lessor;
  readonly clock: Clock;
  readonly leadership: Pick<LeadershipCheck, 'isConfirmed' | 'confirm'>;
  readonly requests: Pick<OwnRequests, 'revokeLeases'>;
}

/**
 * Revokes expired leases. It runs on every member, but leases expire only on the leader. It first makes sure
 * that this member is still the leader, because clients may have renewed their leases with another one.
 */
export class LeaseExpiry {
  readonly #dependencies: LeaseExpiryDependencies;

  constructor(dependencies: LeaseExpiryDependencies) {
    this.#dependencies = dependencies;
  }

  start(): void {
    const { clock, lessor, leadership } = this.#dependencies;
    clock.setInterval(() => {
      if (!lessor.hasDue) return;
      if (leadership.isConfirmed) this.#revokeExpired();
      else void this.#revokeOnceConfirmed();
    }, CHECK_INTERVAL_MS);
  }

  /** Do it right after the confirmation: with a short election timeout, that is too old at the next check. */
  async #revokeOnceConfirmed(): Promise<void> {
    if (await this.#dependencies.leadership.confirm()) this.#revokeExpired();
  }

  #revokeExpired(): void {
    const { lessor, requests } = this.#dependencies;
    const expired = lessor.takeExpired(MAX_REVOKES_PER_CHECK, RETRY_MS);
    if (expired.length > 0) requests.revokeLeases(expired.map(({ id }) => id));
  }
}
