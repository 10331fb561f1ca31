/** Clusters on small disks, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../sim/client.js';
import type { SimMachine } from '../sim/member.js';
import { SimCluster, type SimClusterOptions } from '../start/sim-cluster.js';

/** Puts may fill half of it. */
const SMALL_BYTES = 2 << 20;
const VALUE = Buffer.alloc(10_000, 'v');
const ALL = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
const NO_SPACE = /database space exceeded/;

async function start(options: SimClusterOptions = {}) {
  const server = {
    walSegmentBytes: 32_768,
    maxWals: 5,
    snapshotCount: 10_000,
    snapshotCatchupEntries: 5000,
    ...options.server,
  };
  const cluster = await SimCluster.serving({ ...options, server });
  const { machines } = cluster;
  const [leader, first, second] = machines.toSorted(
    (a, b) => Number(b.server?.isLeader) - Number(a.server?.isLeader),
  ) as [SimMachine, SimMachine, SimMachine];
  const clientOf = (machine: SimMachine) => new SimClient(machine, cluster.scheduler);
  let next = 0;
  const put = (machine: SimMachine, keys = Infinity) =>
    clientOf(machine).call(KV.methods.put, {
      key: Buffer.from(`${(next++ * 7919) % keys}`),
      value: VALUE,
    });
  const compact = (machine: SimMachine) =>
    cluster.settle(
      clientOf(machine).call(KV.methods.compact, { revision: machine.server?.store.revision ?? 0 }),
    );
  const hasAlarm = () => machines.some((machine) => machine.server?.alarms.areRaised);
  return {
    cluster,
    leader,
    first,
    second,
    clientOf,
    compact,
    hasAlarm,
    async shrink(...small: SimMachine[]): Promise<void> {
      for (const { disk } of small) disk.sizeBytes = SMALL_BYTES;
      // Until all have measured their disks, and heard of the others'.
      await cluster.run(2200);
    },
    /** Each of the machines gets so many puts. */
    async write(at: readonly SimMachine[], count: number, keys = Infinity): Promise<void> {
      for (let round = 0; round < count; round++) {
        await cluster.settle(Promise.all(at.map((machine) => put(machine, keys))));
        assert.ok(
          machines.every(({ disk }) => disk.reportedFreeBytes > 0),
          'a disk has filled up',
        );
      }
    },
    async deleteAll(machine: SimMachine): Promise<void> {
      await cluster.settle(clientOf(machine).call(KV.methods.deleteRange, ALL));
      await compact(machine);
    },
    /** Until there is no alarm, and each member takes puts. */
    async recover(): Promise<void> {
      await cluster.until(
        () =>
          !hasAlarm() &&
          machines.every(({ server }) => server?.refusesPuts === false && !server.isOutOfService),
      );
      for (const machine of machines) await cluster.put('after', machine);
    },
  };
}

test('equal members with level data take many times their disks, and none needs a snapshot', async () => {
  const { cluster, leader, second, shrink, write, compact, recover } = await start();
  const lines: string[] = [];
  cluster.onLine = (_, message) => lines.push(message);
  await shrink(...cluster.machines);
  second.disk.slownessMs = 30;
  for (let round = 0; round < 60; round++) {
    await write([leader, leader], 5, 70);
    await compact(leader);
  }
  await recover();
  assert.deepEqual(
    lines.filter((line) => /installed a snapshot|disk is full|leadership/.test(line)),
    [],
  );
});

for (const small of [
  ['leader', 'first', 'second'],
  ['leader', 'first'],
  ['first', 'second'],
] as const) {
  for (const writer of ['leader', 'second'] as const) {
    test(`full disks at ${small.join(', ')}: a writer at ${writer} gets NOSPACE until keys are deleted`, async () => {
      const subject = await start();
      const { cluster, shrink, write, clientOf, hasAlarm, deleteAll, recover } = subject;
      const at = subject[writer];
      await shrink(...small.map((role) => subject[role]));
      // One may be full a little before the others.
      for (const each of [at, ...cluster.machines])
        await assert.rejects(write([each], 300), NO_SPACE);
      await cluster.until(hasAlarm);
      await cluster.run(20_000);
      await assert.rejects(write([at], 1), NO_SPACE);
      await assert.rejects(
        cluster.settle(clientOf(at).call(Lease.methods.leaseGrant, { ttl: 60 })),
        NO_SPACE,
      );
      assert.ok((await cluster.keysAt(at)).length > 80);
      await deleteAll(at);
      await recover();
    });
  }
}

for (const role of ['leader', 'first'] as const) {
  test(`one full disk, at ${role}, does not stop the others, and its member catches up on a larger one`, async () => {
    const subject = await start();
    const { cluster, second, shrink, write, hasAlarm, recover } = subject;
    const full = subject[role];
    await shrink(full);
    await write([second], 300);
    await cluster.run(30_000);
    await write([second], 1);
    await assert.rejects(write([full], 1), /server stopped/);
    assert.equal(hasAlarm(), false);
    full.disk.sizeBytes = Infinity;
    await recover();
  });
}

test('a full member that has fallen behind gets a snapshot when the store has become small enough', async () => {
  const { cluster, leader, first, shrink, write, deleteAll, recover } = await start();
  await shrink(first);
  await write([leader], 250);
  await cluster.run(20_000);
  await deleteAll(leader);
  await cluster.settle(leader.server?.backend.defragment() ?? assert.fail());
  await recover();
  assert.deepEqual(await cluster.keysAt(first), ['after']);
});

test('a leader with free space puts no more into its log than a quorum can take', async () => {
  const { cluster, leader, first, second, shrink, write, hasAlarm, deleteAll, recover } =
    await start();
  await shrink(first, second);
  await assert.rejects(write(Array(200).fill(leader), 1), NO_SPACE);
  await cluster.until(hasAlarm);
  await deleteAll(leader);
  await recover();
});

test('during the alarm, puts at a follower with free space stay out of the log', async () => {
  const { cluster, leader, first, second, shrink, write } = await start();
  await shrink(leader, first);
  await assert.rejects(write([second], 300), NO_SPACE);
  await cluster.run(3000);
  assert.equal(second.server?.isLeader, false);
  const index = second.server?.committedIndex;
  await assert.rejects(write([second], 1), NO_SPACE);
  assert.equal(second.server?.committedIndex, index);
});

test('a full follower keeps the space for a rewrite while a reader keeps its tables', async () => {
  const { cluster, leader, first, second, write } = await start();
  const view = await cluster.settle(first.server?.backend.view() ?? assert.fail());
  first.disk.freeBytes = 17 << 20;
  await cluster.run(2200);
  await write([leader], 1);
  await cluster.until(() => first.server?.raft.service.phase === 'out');
  await write([leader], 5);
  const revision = first.server?.store.revision;
  second.kill();
  await cluster.run(10_000);
  assert.equal(first.server?.store.revision, revision);
  await view.close();
  await cluster.until(() => first.server?.store.revision === Number(revision) + 5);
});

test('a snapshot that does not fit is refused, and taken when it does', async () => {
  const { cluster, leader, first, shrink, write, deleteAll, recover } = await start({
    server: { snapshotCount: 20, snapshotCatchupEntries: 1 },
  });
  first.kill();
  await shrink(first);
  await write([leader], 250);
  first.start();
  await cluster.until(() => {
    assert.ok(first.disk.reportedFreeBytes > 0);
    return first.server?.isOutOfService === true;
  });
  await deleteAll(leader);
  await cluster.settle(leader.server?.backend.defragment() ?? assert.fail());
  await cluster.untilWhole();
  await recover();
});

test('another program takes the space, and gives it back; a restart in between keeps the alarm', async () => {
  const { cluster, leader, write, hasAlarm, recover } = await start({ names: ['a'] });
  leader.disk.freeBytes = 20 << 20;
  await cluster.until(hasAlarm);
  const lines: string[] = [];
  cluster.onLine = (_, message) => lines.push(message);
  leader.kill();
  leader.start();
  await cluster.run(10_000);
  await assert.rejects(write([leader], 1), NO_SPACE);
  assert.ok(!lines.some((line) => line.includes('clearing')));
  leader.disk.freeBytes = 60 << 20;
  await recover();
});

test('a deletion whose records do not fit is refused, and smaller ones are not', async () => {
  const { cluster, leader, clientOf } = await start({ names: ['a'] });
  for (let key = 0; key < 100; key++) await cluster.put(`${key}`.padEnd(1000));
  leader.disk.freeBytes = (12 << 20) + 50_000;
  await cluster.run(1100);
  const remove = (range: typeof ALL) =>
    cluster.settle(clientOf(leader).call(KV.methods.deleteRange, range));
  await assert.rejects(remove(ALL), NO_SPACE);
  assert.equal((await remove({ ...ALL, rangeEnd: Buffer.from('2') })).deleted, 12);
});

test('puts that keep their values count with those', async () => {
  const { cluster, leader, shrink, write, clientOf } = await start({ names: ['a'] });
  await write([leader], 1);
  await shrink(leader);
  const puts = Array.from({ length: 400 }, () =>
    clientOf(leader).call(KV.methods.put, { key: Buffer.from('0'), ignoreValue: true }),
  );
  await assert.rejects(cluster.settle(Promise.all(puts)), NO_SPACE);
  assert.ok(leader.disk.reportedFreeBytes > SMALL_BYTES / 4);
});
