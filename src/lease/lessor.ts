import type { Clock } from '../base/clock.js';
import { EtcdError } from '../base/errors.js';
import { invariant } from '../base/invariant.js';
import { knob } from '../base/knob.js';
import { exponentialBounds, Histogram } from '../base/metrics.js';
import { Lease as LeaseRecord } from '../proto/generated/leasepb.js';
import { type Expiring, ExpiryQueue } from './expiry-queue.js';
import { RevocationWaits } from './revocation-waits.js';

/** Revoked leases may stay in the queue until their time is over, but not many more than these. */
export const MAX_REVOKED_IN_QUEUE = knob('lessor.MAX_REVOKED_IN_QUEUE', 1000, [0, 1]);

/** The longest TTL a client may ask for, in seconds. */
export const MAX_LEASE_TTL_SECONDS = 9_000_000_000;

/** The store of the leases: the backend's lease bucket, with the id as big-endian u64 for the key. */
export interface LeaseRecords {
  putLease(key: Buffer, value: Buffer): void;
  deleteLease(key: Buffer): void;
}

export interface LessorOptions {
  /** Shorter TTLs are raised to this value: ceil(1.5 × election timeout) in seconds. */
  readonly minTtlSeconds: number;
}

export interface LessorDependencies {
  readonly clock: Clock;
  readonly records: LeaseRecords;
}

/** Is told about the expiry times of leases while this member is the leader. */
export interface LessorObserver {
  /** The lease's time starts; called again at each checkpoint of the lease. */
  scheduled(lease: Lease): void;
  /**
   * The lease's last checkpoint records less time than is left. A former etcd leader may have forwarded that
   * checkpoint after a renewal.
   */
  understated(lease: Lease): void;
  /** The lease is gone. */
  revoked(id: bigint): void;
  /** This member is no longer the leader. */
  demoted(): void;
}

/** A granted lease. */
export interface Lease extends Expiring {
  readonly id: bigint;
  /** The granted TTL in seconds. */
  readonly ttlSeconds: number;
  /** The remaining TTL at the last checkpoint; 0 means the full TTL. */
  remainingTtlSeconds: number;
  /** The attached keys, as latin1 strings. */
  readonly keys: Set<string>;
}

/** What a lessor has done since it started. */
export interface LeaseCounts {
  granted: number;
  revoked: number;
  renewed: number;
  /** Leases that expired while this member was the leader. */
  expired: number;
  /** The TTLs of granted leases. */
  readonly ttlSeconds: Histogram;
}

/** The key of a lease in its bucket. */
function leaseRecordKey(id: bigint): Buffer {
  const key = Buffer.allocUnsafe(8);
  key.writeBigUInt64BE(BigInt.asUintN(64, id));
  return key;
}

/**
 * All leases of the cluster. Granted and revoked leases and their keys are replicated state and depend only
 * on the log. Expiry times exist only on the leader and use its clock.
 */
export class Lessor {
  readonly #options: LessorOptions;
  readonly #clock: Clock;
  readonly #records: LeaseRecords;
  /** Counters for metrics. */
  readonly counts: LeaseCounts = {
    granted: 0,
    revoked: 0,
    renewed: 0,
    expired: 0,
    ttlSeconds: new Histogram(exponentialBounds(1, 2, 24)),
  };
  /** Who waits until an expired lease is revoked. */
  readonly revocationWaits = new RevocationWaits();
  #leases = new Map<bigint, Lease>();
  readonly #queue = new ExpiryQueue<Lease>();
  /** Leases with a checkpoint that was proposed after the last {@link clearCheckpoint}. */
  readonly #beingCheckpointed = new Set<bigint>();
  /** The calls of {@link clearCheckpoint} that are under way, by lease. */
  readonly #clearings = new Map<bigint, Promise<void>>();
  #isPrimary = false;
  /** When the leases' time was stopped, and how long it had been stopped before. */
  #pausedSinceMs: number | undefined;
  #pausedMs = 0;
  #observer: LessorObserver | undefined;

  constructor(options: LessorOptions, dependencies: LessorDependencies) {
    this.#options = options;
    this.#clock = dependencies.clock;
    this.#records = dependencies.records;
  }

  /** Sets the observer. */
  observe(observer: LessorObserver): void {
    this.#observer = observer;
  }

  /** Whether this member decides when leases expire: it is the leader and has taken over the leases. */
  get isPrimary(): boolean {
    return this.#isPrimary;
  }

  /** The time base of lease expiry. Compare {@link Lease.expiresAtMs} with this, not with the clock. */
  #nowMs(): number {
    return (this.#pausedSinceMs ?? this.#clock.nowMs()) - this.#pausedMs;
  }

  /**
   * Stops the time of all leases until {@link resumeExpiry}. Used while leases could not be revoked, and clients may
   * be unable to renew them.
   */
  pauseExpiry(): void {
    this.#pausedSinceMs ??= this.#clock.nowMs();
  }

  /** Continues the time of the leases where it was stopped. */
  resumeExpiry(): void {
    if (this.#pausedSinceMs === undefined) return;
    this.#pausedMs += this.#clock.nowMs() - this.#pausedSinceMs;
    this.#pausedSinceMs = undefined;
  }

  /** Whether the lease has expired. It still exists until its revocation is applied. */
  isExpired(lease: Lease): boolean {
    return lease.expiresAtMs <= this.#nowMs();
  }

  /** Restores a persisted lease at startup; the store attaches its keys. */
  restore(value: Uint8Array): void {
    const record = LeaseRecord.decode(value);
    this.#leases.set(record.id, {
      id: record.id,
      ttlSeconds: Math.max(record.ttl, this.#options.minTtlSeconds),
      remainingTtlSeconds: record.remainingTtl,
      expiresAtMs: Number.POSITIVE_INFINITY,
      keys: new Set(),
    });
  }

  /**
   * Takes over the leases of `other`, into which a leader's snapshot was restored. `other` must not be used
   * afterwards. No lease expires on this member from now on.
   */
  takeOver(other: Lessor): void {
    this.#leases = other.#leases;
    this.demote();
  }

  /** Leases with a shorter TTL get this one. */
  get minTtlSeconds(): number {
    return this.#options.minTtlSeconds;
  }

  get(id: bigint): Lease | undefined {
    return this.#leases.get(id);
  }

  get size(): number {
    return this.#leases.size;
  }

  /**
   * Checks whether a lease can be granted.
   * @throws EtcdError LeaseNotFound (id 0), LeaseTTLTooLarge, LeaseExist
   */
  checkGrant(id: bigint, ttlSeconds: number): void {
    if (id === 0n) throw new EtcdError('LeaseNotFound');
    if (ttlSeconds > MAX_LEASE_TTL_SECONDS) throw new EtcdError('LeaseTTLTooLarge');
    if (this.#leases.has(id)) throw new EtcdError('LeaseExist');
  }

  /** Grants a lease that {@link checkGrant} has accepted, when its log entry is applied. */
  grant(id: bigint, ttlSeconds: number): Lease {
    invariant(!this.#leases.has(id), 'a lease is granted once');
    const lease: Lease = {
      id,
      ttlSeconds: Math.max(ttlSeconds, this.#options.minTtlSeconds),
      remainingTtlSeconds: 0,
      expiresAtMs: Number.POSITIVE_INFINITY,
      keys: new Set(),
    };
    this.#leases.set(id, lease);
    this.counts.granted++;
    this.counts.ttlSeconds.observe(lease.ttlSeconds);
    this.#persist(lease);
    if (this.#isPrimary) this.#schedule(lease, 0);
    return lease;
  }

  /**
   * The keys attached to a lease, in any order. They are deleted with the lease.
   * @throws EtcdError LeaseNotFound
   */
  keysOf(id: bigint): string[] {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw new EtcdError('LeaseNotFound');
    return [...lease.keys];
  }

  /** Removes a lease whose keys are already deleted, when its log entry is applied. */
  revoke(id: bigint): void {
    this.#leases.delete(id);
    this.#beingCheckpointed.delete(id);
    this.#observer?.revoked(id);
    this.counts.revoked++;
    this.#records.deleteLease(leaseRecordKey(id));
    this.revocationWaits.wake(id);
    // Locks often have a long TTL, and are released after seconds.
    if (this.#queue.size > 2 * this.#leases.size + MAX_REVOKED_IN_QUEUE.value) {
      this.#queue.retain((lease) => this.#isWanted(lease));
    }
  }

  #isWanted(lease: Lease): boolean {
    return this.#leases.get(lease.id) === lease;
  }

  /** Number of leases whose expiry is watched, with some that are revoked; for tests. */
  get queuedLeases(): number {
    return this.#queue.size;
  }

  /** Restarts the time of a lease. Returns its TTL in seconds, or 0 if the lease does not exist. */
  renew(id: bigint): number {
    const lease = this.#leases.get(id);
    const nowMs = this.#nowMs();
    // An expired lease may already be on its way to being revoked, so it cannot be renewed.
    if (lease === undefined || lease.expiresAtMs <= nowMs) return 0;
    invariant(this.#isPrimary, 'only the leader renews a lease');
    this.counts.renewed++;
    lease.remainingTtlSeconds = 0;
    lease.expiresAtMs = nowMs + lease.ttlSeconds * 1000;
    return lease.ttlSeconds;
  }

  /** Time until the lease expires; infinite if another member is the leader. */
  remainingMs(lease: Lease): number {
    return lease.expiresAtMs - this.#nowMs();
  }

  /** Whole seconds until the lease expires, at least 0. */
  remainingSeconds(lease: Lease): number {
    if (lease.expiresAtMs === Number.POSITIVE_INFINITY) return lease.ttlSeconds;
    return Math.max(0, Math.floor(this.remainingMs(lease) / 1000));
  }

  /** The ids of all leases, ordered by expiry time. */
  idsByExpiry(): bigint[] {
    return [...this.#leases.values()]
      .sort((a, b) => (a.expiresAtMs === b.expiresAtMs ? 0 : a.expiresAtMs - b.expiresAtMs))
      .map((lease) => lease.id);
  }

  /** Records that `key` is attached to the lease. Unknown leases are ignored. */
  attach(id: bigint, key: string): void {
    this.#leases.get(id)?.keys.add(key);
  }

  /** Records that `key` is no longer attached to the lease. */
  detach(id: bigint, key: string): void {
    this.#leases.get(id)?.keys.delete(key);
  }

  /**
   * This member has become the leader. Every lease gets its full TTL (or that of its checkpoint) plus
   * `extensionMs`, because it is unknown how long the previous leader was unreachable. So no lease expires
   * too early.
   */
  promote(extensionMs: number): void {
    this.#isPrimary = true;
    this.#queue.clear();
    for (const lease of this.#leases.values()) this.#schedule(lease, extensionMs);
    this.revocationWaits.wakeAll();
  }

  /** Another member is the leader: no lease expires here. */
  demote(): void {
    this.#isPrimary = false;
    this.#beingCheckpointed.clear();
    this.#queue.clear();
    for (const lease of this.#leases.values()) lease.expiresAtMs = Number.POSITIVE_INFINITY;
    this.#observer?.demoted();
    this.revocationWaits.wakeAll();
  }

  /** Whether {@link takeExpired} might return something. A lease may be due but renewed. */
  get hasDue(): boolean {
    return this.#isPrimary && this.#queue.nextCheckAtMs <= this.#nowMs();
  }

  /**
   * Up to `limit` expired leases. They remain until their revocation is applied, and are returned again after
   * `retryMs` if that has not happened.
   */
  takeExpired(limit: number, retryMs: number): Lease[] {
    if (!this.#isPrimary) return [];
    const nowMs = this.#nowMs();
    const expired = this.#queue.takeExpired(nowMs, limit, (lease) => this.#isWanted(lease));
    this.counts.expired += expired.length;
    for (const lease of expired) this.#queue.push(lease, nowMs + retryMs);
    return expired;
  }

  /** Call it before a checkpoint of the lease is proposed. Returns false if none may be proposed now. */
  expectCheckpoint({ id }: Lease): boolean {
    if (this.#clearings.has(id)) return false;
    this.#beingCheckpointed.add(id);
    return true;
  }

  /**
   * Calls `clear`, which resolves when the lease's checkpoint of 0 is applied. No other checkpoint of the lease is
   * proposed meanwhile: it would come later in the log, and the next leader would then expire the lease sooner than
   * the renewal promised. Concurrent calls share one result.
   */
  clearCheckpoint(id: bigint, clear: () => Promise<void>): Promise<void> {
    const clearing =
      this.#clearings.get(id) ??
      clear()
        .then(() => void this.#beingCheckpointed.delete(id))
        .finally(() => this.#clearings.delete(id));
    this.#clearings.set(id, clearing);
    return clearing;
  }

  /** Whether the next leader may find a checkpoint of this lease, and then grant it only that much time. */
  isCheckpointed({ id, remainingTtlSeconds }: Lease): boolean {
    return remainingTtlSeconds > 0 || this.#beingCheckpointed.has(id);
  }

  /**
   * Stores the remaining TTL reported by the leader, when the log entry is applied. The expiry time on this
   * member does not change: the lease may have been renewed since, and only the next leader needs the
   * checkpoint.
   */
  checkpoint(id: bigint, remainingTtlSeconds: number): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.remainingTtlSeconds = remainingTtlSeconds;
    this.#persist(lease);
    if (!this.#isPrimary) return;
    this.#observer?.scheduled(lease);
    const isUnderstated =
      remainingTtlSeconds > 0 && this.remainingMs(lease) > remainingTtlSeconds * 1000;
    if (isUnderstated) this.#observer?.understated(lease);
  }

  #schedule(lease: Lease, extensionMs: number): void {
    const leftSeconds =
      lease.remainingTtlSeconds > 0 ? lease.remainingTtlSeconds : lease.ttlSeconds;
    lease.expiresAtMs = this.#nowMs() + leftSeconds * 1000 + extensionMs;
    this.#queue.push(lease);
    this.#observer?.scheduled(lease);
  }

  #persist(lease: Lease): void {
    const value = LeaseRecord.encode({
      id: lease.id,
      ttl: lease.ttlSeconds,
      remainingTtl: lease.remainingTtlSeconds,
    });
    this.#records.putLease(leaseRecordKey(lease.id), value);
  }
}
