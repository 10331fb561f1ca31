import type { ClientLimits } from '../../base/client-limits.js';
import type { LimitedLog } from '../../base/limited-log.js';
import type { KvorumServer } from '../../server/index.js';
import { Allowance } from './allowance.js';
import { AuthLimits, LeaseLimit } from './replicated.js';

/** Everything that clients can pile up on a member. */
export interface Limits {
  /** By connection: its ClientIdentity, or the call where there is none. */
  readonly watches: Allowance<object>;
  /** Calls that wait for a lock or for leadership, by address. */
  readonly waitingCalls: Allowance<string>;
  readonly leases: LeaseLimit;
  readonly auth: AuthLimits;
}

export function createLimits(server: KvorumServer, limits: ClientLimits, log: LimitedLog): Limits {
  return {
    watches: new Allowance({
      refusal: 'etcdserver: too many watches',
      count: [limits.maxWatches, '--max-watches'],
      bytes: [limits.maxWatchBytes, '--max-watch-bytes'],
      clientPercent: limits.maxClientPercent,
    }),
    waitingCalls: waitingCallsAllowance(limits, log),
    leases: new LeaseLimit(server, limits.maxLeases),
    auth: new AuthLimits(server, limits),
  };
}

export function waitingCallsAllowance(limits: ClientLimits, log?: LimitedLog): Allowance<string> {
  return new Allowance(
    {
      refusal: 'too many calls wait for a lock or an election',
      error: 'RequestTooManyRequests',
      count: [limits.maxWaitingLocks, '--max-waiting-locks'],
      bytes: [limits.maxWaitingLockBytes, '--max-waiting-lock-bytes'],
      clientPercent: limits.maxClientPercent,
    },
    log,
  );
}
