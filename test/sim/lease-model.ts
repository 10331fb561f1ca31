import assert from 'node:assert/strict';
import { FIRST_REVISION, type Revisions } from '../support/workload/revisions.js';
import { CLOCK_ERROR } from './lease-client.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

export const LEASED_PREFIX = '~lease/';
/** A client that deletes keys puts this one too. So a revision without it that deletes is the end of a lease. */
export const MARK_KEY = `${LEASED_PREFIX}mark`;
/** The value of a put begins with the id of its lease, 0 for none, or with this if the key keeps its lease. */
export const SAME_LEASE = 'same';

export const isOfLeaseHolders = (key: string): boolean => key.startsWith(LEASED_PREFIX);

const NEVER = Number.POSITIVE_INFINITY;

/** What clients know of a lease whose grant was answered. No id is granted twice. */
export class KnownLease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** Whoever has applied this entry knows the lease, until it ends. */
  readonly grantedIndex: number;
  promisedUntilMs = 0;
  /** When its revocation was first requested. */
  revokedAtMs = NEVER;
  /** When an answer first said that it is gone, and a revision at which its keys were gone too. */
  goneAtMs = NEVER;
  goneByRevision = NEVER;
  /** A keep-alive was sent, whether it was answered or not. */
  isRenewed = false;
  /** Its remaining time in the newest state that a member has had; 0 without a checkpoint. */
  checkpointSeconds = 0;

  constructor(id: bigint, ttlSeconds: number, grantedIndex: number) {
    this.id = id;
    this.ttlSeconds = ttlSeconds;
    this.grantedIndex = grantedIndex;
  }

  /** A grant or a renewal has succeeded. */
  promise(askedAtMs: number): void {
    const untilMs = askedAtMs + this.ttlSeconds * 1000 * (1 - CLOCK_ERROR);
    this.promisedUntilMs = Math.max(this.promisedUntilMs, untilMs);
  }

  mustExistAt(atMs: number): boolean {
    return atMs < this.promisedUntilMs && atMs < this.revokedAtMs;
  }
}

/** The cluster when a request was sent. */
export interface Moment {
  readonly atMs: number;
  /** The newest revision that an answer has had. */
  readonly revision: number;
  /** The newest term; undefined if the leader of an older one still runs. */
  readonly term: number | undefined;
}

/** The keys of each lease after a revision, in byte order. */
type Attachments = ReadonlyMap<bigint, readonly string[]>;

/** Judges the answers about leases. What depends on keys is judged at the end, by the history of all revisions. */
export class LeaseModel {
  readonly leases: KnownLease[] = [];
  readonly #machines: () => readonly SimMachine[];
  readonly #scheduler: Scheduler;
  /** When a member first had a revision, in order. A restore skips very many. */
  readonly #reached = [{ revision: FIRST_REVISION, atMs: 0 }];
  readonly #claims: ((attachmentsAt: (revision: number) => Attachments) => void)[] = [];
  /** The revision of each put that was answered, by its value; undefined if it was refused. */
  readonly #puts = new Map<string, number | undefined>();
  #answeredRevision = FIRST_REVISION;
  #term = 0;
  #appliedIndex = 0;

  constructor(machines: () => readonly SimMachine[], scheduler: Scheduler) {
    this.#machines = machines;
    this.#scheduler = scheduler;
  }

  /** Call it after every event. Throws if a member has ended a lease early. */
  observe(): void {
    const { nowMs } = this.#scheduler;
    for (const { life, server } of this.#machines()) {
      if (server === undefined) continue;
      const { term, store, lessor, appliedIndex } = server;
      this.#term = Math.max(this.#term, term);
      if (!store.isReadable) continue;
      const { revision } = store;
      if (revision > (this.#reached.at(-1)?.revision ?? 0))
        this.#reached.push({ revision, atMs: nowMs });
      this.#appliedIndex = Math.max(this.#appliedIndex, appliedIndex);
      for (const lease of this.leases) {
        if (!lease.mustExistAt(nowMs) || appliedIndex < lease.grantedIndex) continue;
        const held = lessor.get(lease.id);
        if (held === undefined) throw new Error(`lease ${lease.id} ended early at ${life}`);
        if (appliedIndex === this.#appliedIndex) lease.checkpointSeconds = held.remainingTtlSeconds;
      }
    }
  }

  now(): Moment {
    this.observe();
    const hasFormerLeader = this.#machines().some(
      ({ server }) => server?.isLeader && server.term < this.#term,
    );
    const term = hasFormerLeader ? undefined : this.#term;
    return { atMs: this.#scheduler.nowMs, revision: this.#answeredRevision, term };
  }

  /**
   * Whether only the newest leader can have answered. As in etcd, a former one that does not know of its successor
   * answers TimeToLive and keep-alives from its own state.
   */
  hasOneLeaderSince({ term }: Moment): boolean {
    return term !== undefined && term === this.now().term;
  }

  /** The newest revision that any member has had. */
  get #newestRevision(): number {
    this.observe();
    return this.#reached.at(-1)?.revision ?? 0;
  }

  answeredAt(revision: number): void {
    this.#answeredRevision = Math.max(this.#answeredRevision, revision);
  }

  /** An answer says that the lease exists. */
  found(lease: KnownLease, asked: Moment, call: string): void {
    assert.ok(asked.atMs <= lease.goneAtMs, `${call} found lease ${lease.id} after its end`);
  }

  /** An answer says that the lease is gone. */
  missed(lease: KnownLease, call: string, revision = this.#newestRevision): void {
    const { nowMs } = this.#scheduler;
    assert.ok(!lease.mustExistAt(nowMs), `${call} missed lease ${lease.id}, which had time left`);
    lease.goneAtMs = Math.min(lease.goneAtMs, nowMs);
    lease.goneByRevision = Math.min(lease.goneByRevision, revision);
  }

  /** `revision` is undefined if the put was refused. */
  put(value: string, revision: number | undefined): void {
    this.#puts.set(value, revision);
  }

  /** The lease had exactly these keys at one revision since the request. */
  hadKeys({ id }: KnownLease, keys: readonly string[], asked: Moment): void {
    const first = this.hasOneLeaderSince(asked) ? asked.revision : FIRST_REVISION;
    const last = this.#newestRevision;
    const told = keys.toSorted().join();
    this.#claims.push((attachmentsAt) => {
      for (let revision = last; revision >= first; revision--) {
        if ((attachmentsAt(revision).get(id) ?? []).join() === told) return;
      }
      assert.fail(`lease ${id} never had the keys [${told}] from revision ${first} to ${last}`);
    });
  }

  /** A member has listed these leases at this revision. It had applied `appliedIndex` when it was asked. */
  listed(ids: readonly bigint[], revision: number, appliedIndex: number): void {
    const listed = new Set(ids);
    assert.equal(listed.size, ids.length, `a lease is listed twice: ${ids.join()}`);
    for (const lease of this.leases) {
      const isDue = lease.grantedIndex <= appliedIndex && lease.mustExistAt(this.#scheduler.nowMs);
      assert.ok(!isDue || listed.has(lease.id), `lease ${lease.id} is not listed`);
      const isGone = lease.goneByRevision < revision;
      assert.ok(!isGone || !listed.has(lease.id), `lease ${lease.id} is listed after its end`);
    }
    this.#claims.push((attachmentsAt) => {
      for (const id of attachmentsAt(revision).keys())
        assert.ok(
          listed.has(id),
          `lease ${id} has keys at revision ${revision}, and is not listed`,
        );
    });
  }

  /** `whole` must be complete. */
  checkAll(whole: Revisions): void {
    const leaseOfKey = new Map<string, bigint>();
    const attachments: Attachments[] = [];
    const made = new Map<string, number>();
    let current: Attachments = new Map();
    for (let revision = FIRST_REVISION + 1; revision <= whole.last; revision++) {
      const changes = whole.at(revision).filter(({ key }) => isOfLeaseHolders(key));
      if (changes.length > 0 && changes.every(({ stored }) => stored === undefined)) {
        const keys = whole.at(revision).map(({ key }) => key);
        this.#checkEnd(leaseOfKey.get(keys[0] ?? ''), keys, current, revision);
      }
      for (const { key, stored } of changes) {
        const [word = '0'] = stored?.value.split(' ') ?? [];
        if (word !== SAME_LEASE) leaseOfKey.set(key, BigInt(word));
        if (stored === undefined) continue;
        assert.equal(made.get(stored.value) ?? revision, revision, `${stored.value} was put twice`);
        made.set(stored.value, revision);
      }
      if (changes.length > 0) current = attachmentsOf(leaseOfKey);
      attachments[revision] = current;
      for (const id of current.keys()) {
        const goneByRevision = this.#lease(id)?.goneByRevision ?? 0;
        assert.ok(revision < goneByRevision, `keys outlive lease ${id} at revision ${revision}`);
      }
    }
    for (const [value, revision] of this.#puts)
      assert.equal(made.get(value), revision, `the revision of the put of ${value}`);
    for (const claim of this.#claims) claim((revision) => attachments[revision] ?? new Map());
  }

  /** A revision has deleted keys that no client has asked to delete. */
  #checkEnd(id: bigint | undefined, keys: string[], before: Attachments, revision: number): void {
    const lease = this.#lease(id);
    assert.ok(lease !== undefined, `revision ${revision} deletes ${keys[0]}, which has no lease`);
    assert.deepEqual(keys, before.get(lease.id), `the end of lease ${id} in revision ${revision}`);
    const atMs = this.#reached.find((each) => each.revision >= revision)?.atMs ?? NEVER;
    assert.ok(!lease.mustExistAt(atMs), `revision ${revision} deletes keys of lease ${id} early`);
    lease.goneByRevision = Math.min(lease.goneByRevision, revision);
  }

  #lease(id: bigint | undefined): KnownLease | undefined {
    return this.leases.find((lease) => lease.id === id);
  }
}

function attachmentsOf(leaseOfKey: ReadonlyMap<string, bigint>): Attachments {
  const attachments = new Map<bigint, string[]>();
  for (const key of [...leaseOfKey.keys()].sort()) {
    const id = leaseOfKey.get(key) ?? 0n;
    if (id !== 0n) attachments.set(id, [...(attachments.get(id) ?? []), key]);
  }
  return attachments;
}
