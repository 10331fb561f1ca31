/** Entries that are applied over several turns are carried out whole or not at all, whatever happens. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  KV,
  Lease,
  Maintenance,
  type RangeRequest,
  type WatchResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../src/proto/wire.js';
import { Dice } from '../support/dice.js';
import { GrpcError } from '../support/grpc.js';
import { isFull, sized } from '../support/size.js';
import { PATIENCE_MS, waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';
import type { ClusterMember } from './support/cluster-member.js';
import { seed } from './support/run.js';

/** More than a member changes in one turn. */
const KEYS = 4200;
const FAULTS = sized({ quick: 2, full: 3, long: 20 });
const ALL = { key: Buffer.from('k'), rangeEnd: Buffer.from('l') };
const keys = Array.from({ length: KEYS }, (_, index) => Buffer.from(`k${10_000 + index}`));

/** All keys are written, changed and deleted together. */
class Board {
  private readonly cluster: Cluster;
  private readonly dice: Dice;
  private stamp = 0;
  private isStopped = false;
  private readonly work: Promise<void>[];
  writes = 0;
  reads = 0;
  /** Revisions that watchers were told of. */
  told = 0;

  constructor(cluster: Cluster, dice: Dice) {
    this.cluster = cluster;
    this.dice = dice;
    const seen = new SeenEvents();
    this.work = [() => this.write(), () => this.read(), () => this.watch(seen)].map((action) =>
      this.repeat(action),
    );
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all(this.work);
  }

  private async repeat(action: () => Promise<void>): Promise<void> {
    while (!this.isStopped) {
      try {
        await action();
        if (!isFull) await delay(400);
      } catch (error) {
        // Nobody knows what became of it: whole or not at all.
        if (!(error instanceof GrpcError)) throw error;
        await delay(50);
      }
    }
  }

  private anyMember(): ClusterMember {
    return this.dice.pick(this.cluster.members) as ClusterMember;
  }

  private async write(): Promise<void> {
    const { client } = this.anyMember();
    const stamp = ++this.stamp;
    const value = Buffer.from(String(stamp));
    const options = { timeoutMs: PATIENCE_MS };
    const put = (fields: object) =>
      client.call(
        KV.methods.txn,
        { success: keys.map((key) => ({ requestPut: { key, ...fields } })) },
        options,
      );
    switch (this.dice.weighted({ put: 4, leased: 2, kept: 2, delete: 2, compact: 1 })) {
      case 'put':
        await put({ value });
        break;
      case 'leased': {
        const id = BigInt(stamp);
        await client.call(Lease.methods.leaseGrant, { id, ttl: 600 }, options);
        await put({ value, lease: id });
        if (this.dice.chance(70)) await client.call(Lease.methods.leaseRevoke, { id }, options);
        break;
      }
      case 'kept':
        await put({ ignoreValue: true });
        break;
      case 'delete':
        await client.call(KV.methods.deleteRange, { ...ALL, prevKv: true }, options);
        break;
      default: {
        const { header } = await client.call(KV.methods.range, { ...ALL, countOnly: true });
        await client.call(KV.methods.compact, { revision: header?.revision ?? 0 }, options);
      }
    }
    this.writes++;
  }

  private async read(): Promise<void> {
    const { client } = this.anyMember();
    const range = (fields: Init<RangeRequest>) =>
      client.call(KV.methods.range, { ...ALL, ...fields }, { timeoutMs: PATIENCE_MS });
    const { kvs, count, header } = await range({ serializable: this.dice.chance(50) });
    const revision = header?.revision ?? 0;
    assert.ok(count === 0 || count === KEYS, `${count} keys at ${revision}`);
    assert.equal(kvs.length, count);
    const states = new Set(
      kvs.map((kv) => `${kv.modRevision} ${kv.version} ${kv.value} ${kv.lease}`),
    );
    assert.ok(states.size <= 1, `${[...states].slice(0, 3)} at ${revision}`);
    const later = await range({ revision, countOnly: true, serializable: true });
    assert.equal(later.count, count, `counted at ${revision}`);
    this.reads++;
  }

  /** Watches for a while, and goes on the next time where it ended. */
  private async watch(seen: SeenEvents): Promise<void> {
    const { client } = this.anyMember();
    const stream = client.watch({ ...ALL, startRevision: seen.last + 1, prevKv: true });
    const hasEnded = () => stream.stream.ending !== undefined;
    await stream.stream.until(hasEnded, this.dice.between(300, 3000));
    // On a busy machine, the first events take longer than that.
    const hasNews = () => stream.responses.some((each) => each.events.length > 0 || each.canceled);
    if (this.told === 0) await stream.stream.until(() => hasEnded() || hasNews(), PATIENCE_MS);
    stream.cancel();
    for (const response of stream.responses) this.told += seen.take(response);
    await delay(20);
  }
}

/** What one watcher was told: every revision once and whole. */
class SeenEvents {
  last = 0;
  /** How often the keys were written since they were created; undefined after a compaction. */
  private version: number | undefined = 0;

  /** Returns how many revisions the response tells of. */
  take({ events, compactRevision }: WatchResponse): number {
    if (compactRevision > 0) {
      this.last = compactRevision - 1;
      this.version = undefined;
    }
    const revisions = new Map<number, typeof events>();
    for (const event of events) {
      const revision = event.kv?.modRevision ?? 0;
      const changes = revisions.get(revision);
      if (changes === undefined) revisions.set(revision, [event]);
      else changes.push(event);
    }
    for (const [revision, changes] of revisions) {
      assert.ok(revision > this.last, `${revision} after ${this.last}`);
      assert.equal(changes.length, KEYS, `events of ${revision}`);
      const states = new Set(
        changes.map(({ type, kv, prevKv }) => `${type} ${kv?.version} ${prevKv?.modRevision}`),
      );
      assert.equal(states.size, 1, `${[...states].slice(0, 3)} at ${revision}`);
      const version = changes[0]?.kv?.version ?? 0;
      const isNext = this.version === undefined || version === 0 || version === this.version + 1;
      assert.ok(isNext, `version ${version} after ${this.version} at ${revision}`);
      this.version = version;
      this.last = revision;
    }
    return revisions.size;
  }
}

test('members are killed while they change thousands of keys at once', async (context) => {
  context.diagnostic(`again with KVORUM_TEST_SEED=${seed}`);
  const flags = ['--max-txn-ops=10000', '--snapshot-count=5'];
  const cluster = await Cluster.start(context, { size: 3, flags });
  const dice = new Dice(seed);
  const board = new Board(cluster, dice);
  for (let fault = 0; fault < FAULTS; fault++) {
    await delay(dice.between(200, 1500));
    const victim = dice.pick(cluster.members) as ClusterMember;
    if (dice.chance(30)) {
      await victim.client.call(Maintenance.methods.defragment, {}).catch(() => {});
      continue;
    }
    await victim.kill();
    await waitFor(board, 'writes', board.writes + dice.below(4));
    await victim.start();
  }
  await waitFor(board, 'writes', 6);
  await waitFor(board, 'reads', 6);
  await waitUntil('events', () => board.told > 0);
  await board.stop();
  context.diagnostic(`${board.writes} writes, ${board.reads} reads, ${board.told} revisions told`);
  await requireAgreement(cluster);
});

/** Waits for one at a time, so that a busy machine only has to make progress. */
async function waitFor(board: Board, kind: 'writes' | 'reads', total: number): Promise<void> {
  for (let count = 1; count <= total; count++)
    await waitUntil(`${count} ${kind}`, () => board[kind] >= count);
}

/** All members have the same keys and the same leases, with the same keys attached. */
async function requireAgreement(cluster: Cluster): Promise<void> {
  const last = await (await cluster.waitForLeader()).client.put('last', 'of all');
  const states = await Promise.all(
    cluster.members.map(async (member) => {
      const hash = await cluster.hashAt(member, last);
      const { leases } = await member.client.call(Lease.methods.leaseLeases, {});
      return { hash, leases: leases.map(({ id }) => id).sort() };
    }),
  );
  for (const state of states) assert.deepEqual(state, states[0]);
}
