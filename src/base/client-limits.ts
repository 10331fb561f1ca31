import { memoryLimitBytes } from './process-limits.js';

/** How much clients may pile up; see the flags of the same names. 0 means no limit. */
export interface ClientLimits {
  readonly maxWatches: number;
  readonly maxWatchBytes: number;
  readonly maxWaitingLocks: number;
  readonly maxWaitingLockBytes: number;
  /** The share of the four limits above that one client may take. */
  readonly maxClientPercent: number;
  readonly maxLeases: number;
  readonly maxUsers: number;
  readonly maxRoles: number;
  readonly maxAuthBytes: number;
}

/** The memory of a watch without its keys: 431,000 watches fill a heap of 256 MiB. */
export const WATCH_BYTES = 640;
/** An allowance for the memory of a lease, which has no part of variable size. */
export const LEASE_BYTES = 512;

export const DEFAULT_CLIENT_LIMITS: ClientLimits = {
  maxWatches: 1_000_000,
  maxWatchBytes: memoryLimitBytes(1 << 30, 1 / 8),
  // Each new call reads all candidates for its name, which takes a millisecond with this many.
  maxWaitingLocks: 10_000,
  maxWaitingLockBytes: memoryLimitBytes(64 << 20, 1 / 64),
  maxClientPercent: 50,
  maxLeases: Math.floor(memoryLimitBytes(2_000_000 * LEASE_BYTES, 1 / 8) / LEASE_BYTES),
  // A list of users or roles is made in one turn of the event loop.
  maxUsers: 20_000,
  maxRoles: 20_000,
  maxAuthBytes: memoryLimitBytes(64 << 20, 1 / 32),
};
