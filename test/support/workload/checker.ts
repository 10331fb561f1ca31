import assert from 'node:assert/strict';
import { GrpcCode } from '../../../src/base/errors.js';
import { KV, Lease, Maintenance, Watch } from '../../../src/proto/generated/etcdserverpb.js';
import type { KeyValue } from '../../../src/proto/generated/mvccpb.js';
import type { Dice } from '../dice.js';
import type { EtcdClient } from '../etcd-client.js';
import { PATIENCE_MS, waitUntil } from '../wait.js';
import { checkHistory, requireMayBeGone } from './history-check.js';
import { isOfWorkload } from './mix.js';
import { hasWritten } from './operations.js';
import { FIRST_REVISION, Revisions, requireSame, storedValue } from './revisions.js';
import { ALL_KEYS, type Watcher } from './watcher.js';
import { isAnswered, type Target, type Workload } from './workload.js';

/** Leases run out, and a write whose client has given up may still be on its way. So often a member is looked at again. */
const MAX_ATTEMPTS = 20;
const PAST_REVISIONS_READ = 3;
const KEPT_HASHES = 10;

type Member = Target<EtcdClient>;

/** A member lacks revisions that were acknowledged. */
export class LostWritesError extends Error {}

/**
 * Compares members with everything that a workload's clients know. The workload must be stopped. At each member:
 *
 * 1. The last acknowledged compaction is kept.
 * 2. A watch from there on tells the history that all other watches have told, and completes it.
 * 3. That history explains every answer (`history-check.ts`).
 * 4. Reads of the present and the past show that history, and the leases are those of the clients.
 * 5. HashKV says what it has said before, at any member.
 */
export class Checker {
  /** Watchers add to these. Without one, the history must not be compacted before it is checked. */
  readonly revisions = new Revisions();
  readonly #workload: Workload;
  readonly #dice: Dice;
  readonly #isShared: boolean;
  #settled = FIRST_REVISION;
  /** By revision. A hash depends on the compaction, too. */
  readonly #hashes = new Map<number, { compactRevision: number; hash: number }>();

  /** In a shared store, others write other keys, grant leases and compact. The caller then compares the hashes. */
  constructor(workload: Workload, dice: Dice, { isShared = false } = {}) {
    this.#workload = workload;
    this.#dice = dice;
    this.#isShared = isShared;
  }

  /** Throws on the first contradiction. The `watchers` must get every revision, too. */
  async verify(members: readonly Member[], watchers: readonly Watcher[] = []): Promise<void> {
    this.#workload.check();
    for (const member of members) {
      // A member may still be finding its leader.
      await waitUntil(`${member.life} to answer`, () => isAnswered(revisionOf(member)));
      for (let attempt = 1; !(await this.#verifyAtRest(member, watchers)); attempt++) {
        assert.ok(attempt < MAX_ATTEMPTS, `${member.life} still writes long after the load`);
      }
    }
  }

  /** To be called after {@link verify}, if every member has restarted since the load. What is missing is lost for good. */
  settle(): void {
    this.#workload.settle();
    this.#settled = this.revisions.last;
  }

  /** Goes on with a store whose history is unknown, as after a restore. It must have the workload's keys as last verified. */
  async adopt(member: Member): Promise<void> {
    const { header, kvs } = await member.client.call(KV.methods.range, ALL_KEYS, member.login);
    this.#requireState(member, this.revisions.last, kvs, isOfWorkload);
    this.revisions.beginAt(header?.revision ?? 0, kvs);
    this.settle();
  }

  /** Returns false if the store has changed meanwhile. */
  async #verifyAtRest(member: Member, watchers: readonly Watcher[]): Promise<boolean> {
    const { revisions } = this;
    const { operations, leases } = this.#workload;
    const watched = revisions.last;
    const revision = await revisionOf(member);
    const end = `${member.life} ends at revision ${revision}`;
    const lost = operations.filter((of) => hasWritten(of) && (of.answer?.revision ?? 0) > revision);
    if (lost[0])
      throw new LostWritesError(`${end}, and has lost ${lost.length} acknowledged writes`);
    assert.ok(revision >= watched, `${end}, but a watch has had ${watched}`);
    for (const watcher of watchers) await watcher.reach(revision);
    const oldest = Math.max(await this.#verifyCompaction(member, revision), revisions.first);
    await this.#replay(member, oldest, revision);
    const isForeign = (key: string): boolean => this.#isShared && !isOfWorkload(key);
    checkHistory(revisions, operations, { after: this.#settled, leases, isForeign });
    const past = Array.from({ length: PAST_REVISIONS_READ }, () =>
      this.#dice.between(oldest, revision),
    );
    // 0 asks for the present.
    for (const at of new Set([0, oldest, ...past, revision])) {
      const request = { ...ALL_KEYS, revision: at };
      const { header, kvs, count } = await member.client.call(
        KV.methods.range,
        request,
        member.login,
      );
      if (header?.revision !== revision) return false;
      this.#requireState(member, at || revision, kvs);
      assert.equal(count, kvs.length, `the count of keys on ${member.life}`);
    }
    if (this.#isShared) return true;
    await this.#verifyHashes(member, oldest, revision);
    // Beside a workload without leases, a test may have its own.
    return !this.#workload.options.mix?.grant || (await this.#verifyLeases(member, revision));
  }

  /** Returns the revision of the last compaction, or 0. Below it nothing is readable. */
  async #verifyCompaction({ client, login, life }: Member, revision: number): Promise<number> {
    if (revision === FIRST_REVISION) return 0;
    const { compactions } = this.#workload;
    const watch = client.watch({ ...ALL_KEYS, startRevision: 1 }, login);
    // The created response says nothing of it; events or the end of the watch do.
    await watch
      .waitFor('history', ({ responses }) => responses.some((of) => of.canceled || of.events[0]))
      .finally(() => watch.cancel());
    const compacted = watch.responses.find(({ canceled }) => canceled)?.compactRevision ?? 0;
    assert.ok(compacted >= compactions.acknowledged, `${life} has lost a compaction`);
    if (compacted <= FIRST_REVISION) return 0;
    const below = client.call(KV.methods.range, { ...ALL_KEYS, revision: compacted - 1 }, login);
    await assert.rejects(below, { code: GrpcCode.outOfRange }, `${life} reads below ${compacted}`);
    if (this.#isShared) return compacted;
    assert.ok(compactions.requested.has(compacted), `nobody asked ${life} for its compaction`);
    // Whether or not a client has heard of it, all members must have it from now on.
    compactions.acknowledged = compacted;
    return compacted;
  }

  async #replay({ client, login, life }: Member, after: number, revision: number): Promise<void> {
    if (after >= revision) return;
    const watch = client.watch({ ...ALL_KEYS, startRevision: after + 1, prevKv: true }, login);
    const { stream } = watch;
    try {
      while (after < revision) {
        const hasMore = await stream.until(() => stream.received.length > 0, PATIENCE_MS);
        assert.ok(hasMore, `the history of ${life} ends at ${after}: ${stream.ending}`);
        for (const message of stream.received.splice(0)) {
          const { canceled, cancelReason, events } = Watch.methods.watch.response.decode(message);
          assert.ok(!canceled, `${life} has canceled a watch: ${cancelReason}`);
          after = this.revisions.append(events, after, true);
        }
      }
    } finally {
      watch.cancel();
    }
  }

  #requireState(
    { life }: Member,
    revision: number,
    kvs: readonly KeyValue[],
    isWanted = (_key: string) => true,
  ): void {
    const wanted = kvs.filter(({ key }) => isWanted(`${key}`));
    const [keys, where] = [wanted.map(({ key }) => `${key}`), `${life} at revision ${revision}`];
    assert.deepEqual({ [where]: keys }, { [where]: this.revisions.keysAt(revision, isWanted) });
    for (const kv of wanted) {
      const stored = this.revisions.valueAt(`${kv.key}`, revision);
      requireSame(storedValue(kv), stored, `${kv.key} on ${where}`);
    }
  }

  async #verifyHashes({ client, life }: Member, oldest: number, revision: number): Promise<void> {
    for (const at of new Set([...this.#hashes.keys().toArray().slice(-KEPT_HASHES), revision])) {
      if (at < oldest) continue;
      const request = { revision: BigInt(at) };
      const { hash, compactRevision } = await client.call(Maintenance.methods.hashKv, request);
      const known = this.#hashes.get(at);
      if (known?.compactRevision === compactRevision) {
        assert.equal(hash, known.hash, `${life} has another hash of revision ${at}`);
      }
      this.#hashes.set(at, { compactRevision, hash });
    }
  }

  /** Returns false if a lease with keys has ended meanwhile. */
  async #verifyLeases(member: Member, revision: number): Promise<boolean> {
    const { leases, options } = this.#workload;
    const answers = new Map<bigint, { ttl: number; grantedTtl: number; keys: Uint8Array[] }>();
    for (const { id } of (await member.client.call(Lease.methods.leaseLeases, {})).leases) {
      assert.ok(leases.has(id), `${member.life} has the unknown lease ${id}`);
      answers.set(id, await member.client.call(Lease.methods.leaseTimeToLive, { id, keys: true }));
    }
    const nowMs = performance.now();
    if ((await revisionOf(member)) !== revision) return false;
    // A new leader extends each lease by an election timeout, as in etcd.
    const extensionSeconds = Math.floor((options.electionTimeoutMs ?? 1000) / 1000);
    for (const [id, lease] of leases) {
      const name = `lease ${id} on ${member.life}`;
      const { ttl = -1, grantedTtl = 0, keys = [] } = answers.get(id) ?? {};
      const wantedKeys = this.revisions.keysOfLease(revision, id);
      requireSame(keys.map(String).sort(), wantedKeys, `the keys of ${name}`);
      if (grantedTtl > 0) {
        assert.ok(lease.state !== 'gone' && !lease.endRevision, `${name} is back`);
        assert.equal(grantedTtl, lease.ttlSeconds, `${name} was granted for ${grantedTtl} s`);
        assert.ok(ttl <= grantedTtl + extensionSeconds, `${name} has ${ttl} s left`);
        lease.state = 'granted';
      } else if (lease.state === 'granted') {
        requireMayBeGone(lease, nowMs);
        lease.state = 'gone';
      }
    }
    return true;
  }
}

/** By a linearizable read. */
async function revisionOf({ client, login }: Member): Promise<number> {
  return (await client.range('none', login)).header?.revision ?? 0;
}
