import assert from 'node:assert/strict';
import test from 'node:test';
import { parseFileName } from '../../src/backup/file-names.js';
import { layoutOf } from '../../src/base/layout.js';
import { writeSmallFile } from '../../src/storage/write-blocks.js';
import { DATA_DIR } from '../sim/member.js';
import { Resizer } from '../sim/recovery/resizer.js';
import { SimCluster, type SimClusterOptions } from './sim-cluster.js';
import { assertStayOut, force, restore, start, writeMany } from './steps.js';

const names = ['m0', 'm1', 'm2', 'm3', 'm4'];
const membersOf = (count: number) =>
  names.slice(0, count).map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));

/** A numbered cluster that serves, and has the key `kept`. */
async function serving(size: number, options: SimClusterOptions = {}) {
  const server = { firstMembers: membersOf(size), strictReconfigCheck: true, ...options.server };
  const cluster = new SimCluster({ names, ...options, server });
  const resizer = new Resizer(cluster.machines, size, cluster);
  const at = (number: number) => cluster.machine(`m${number}`);
  const hook = (wanted: number) => cluster.settle(resizer.hook(wanted));
  const members = () => at(0).server?.cluster.members() ?? [];
  /** Restarts those that end, as the kubelet does. */
  const untilWhole = () =>
    cluster.until(() => {
      cluster.startAll();
      assert.ok(members().filter(({ isLearner }) => isLearner).length <= 1);
      return resizer.isWhole;
    });
  const resize = async (wanted: number) => {
    await hook(wanted);
    resizer.apply(wanted);
    await untilWhole();
  };
  const loseAll = async () => {
    await cluster.run(5000);
    // New members share no entry with the backup at first, so the turn to save passes through all of them.
    const { revision = 0 } = at(0).server?.store ?? {};
    await cluster.until(() => {
      const files = cluster.bucket?.names.flatMap((name) => parseFileName(name) ?? []);
      const saved = files?.find((file) => file.revision >= revision);
      // A new timeline has its segments before its full backup.
      return (
        files?.some(({ kind, timeline }) => kind === 'full' && timeline === saved?.timeline) ?? true
      );
    });
    for (const machine of resizer.machines) machine.loseDisk();
    cluster.forgetHistory();
    cluster.startAll();
    await untilWhole();
  };
  cluster.startAll();
  await untilWhole();
  await cluster.put('kept', at(0));
  return { cluster, resizer, at, hook, members, untilWhole, resize, loseAll };
}

test('1, 3, 5, 3, 1 and 5 members, while the first one never restarts', async () => {
  const { cluster, resizer, at, resize } = await serving(1);
  for (const size of [3, 5, 3, 1, 5]) {
    await resize(size);
    for (const machine of resizer.machines)
      assert.deepEqual(await cluster.keysAt(machine), ['kept']);
  }
  assert.equal(at(0).life, 'm0/1');
  assert.equal(cluster.plans.filter((plan) => plan.endsWith('set-aside')).length, 4);
});

test('a shrink is refused if those who stay have no quorum', async () => {
  const { cluster, at, hook, members } = await serving(5);
  for (const number of [1, 2]) at(number).kill();
  await cluster.run(6000);
  await assert.rejects(hook(3), /the size stays 5.*no quorum without m1, m2/);
  assert.equal(members().length, 5);
  await cluster.put('more', at(0));
});

test('a shrink begins with the leavers that are down', async () => {
  for (const down of [1, 2]) {
    const { cluster, at, resize } = await serving(3);
    at(down).kill();
    await cluster.run(6000);
    await resize(1);
    await cluster.put('more', at(0));
  }
});

test('leavers with the old size stay out through restarts, until the change is taken back', async () => {
  const { cluster, resizer, hook, members, untilWhole } = await serving(3);
  await hook(1);
  for (const machine of resizer.machines) machine.losePower();
  for (let round = 0; round < 5; round++) {
    cluster.startAll();
    await cluster.run(5000);
  }
  assert.equal(members().length, 1);
  assert.match(cluster.log.join(), /the size of the cluster is 1/);
  assert.deepEqual(await hook(3), []);
  await untilWhole();
});

/** The supervisor restarts all five for half a minute. */
async function keepStarting(cluster: SimCluster): Promise<void> {
  for (let round = 0; round < 6; round++) {
    cluster.startAll();
    await cluster.run(5000);
  }
}

const SHORT_LOG = {
  snapshotCount: 10,
  snapshotCatchupEntries: 1,
  walSegmentBytes: 1024,
  maxWals: 1,
};

for (const [source, server] of Object.entries({ log: {}, snapshot: SHORT_LOG })) {
  test(`a member that has missed a shrink learns of it from the ${source}`, async () => {
    const { cluster, at, hook, members } = await serving(5, { server });
    await hook(5);
    at(2).kill();
    await cluster.run(6000);
    await hook(3);
    for (let count = 0; count < 60; count++) await cluster.put('more', at(0));
    await keepStarting(cluster);
    assert.equal(members().length, 3);
  });
}

test('a size file without a position counts until a size is logged', async () => {
  const { cluster, at, hook, members } = await serving(5);
  const write = async (number: number, size: string) => {
    at(number).kill();
    await cluster.settle(
      at(number).runCommand('backup restore', ({ disk }) =>
        writeSmallFile(disk, layoutOf(DATA_DIR).sizeFile, size),
      ),
    );
  };
  for (const number of [0, 1, 2, 3]) await write(number, '4');
  at(4).loseDisk();
  await keepStarting(cluster);
  assert.match(cluster.log.join(), /the size of the cluster is 4/);
  assert.equal(at(4).server, undefined);
  at(2).kill();
  await cluster.run(6000);
  await hook(3);
  await keepStarting(cluster);
  assert.equal(members().length, 3);
});

test('a growth without a quorum reaches the log with the first member that joins', async () => {
  const { cluster, resizer, at, hook, resize, untilWhole } = await serving(3);
  await resize(2);
  at(1).kill();
  await cluster.run(6000);
  await hook(3);
  resizer.apply(3);
  await untilWhole();
  for (const number of [0, 2]) {
    at(number).loseDisk();
    await untilWhole();
  }
});

test('a restore forgets the size', async () => {
  const { cluster, resizer, resize, loseAll, untilWhole } = await serving(3, {
    backup: 'restores',
  });
  await resize(1);
  await cluster.run(5000);
  resizer.apply(3);
  await loseAll();
  cluster.machine('m2').loseDisk();
  await untilWhole();
});

test('pods that were removed without the hook bring the quorum back', async () => {
  const { cluster, resizer, at, resize } = await serving(3);
  resizer.apply(1);
  await cluster.run(5000);
  await resize(3);
  assert.deepEqual(await cluster.keysAt(at(2)), ['kept']);
});

test('a cluster that is down keeps its size, which is no error', async () => {
  const { at, hook } = await serving(1);
  at(0).kill();
  assert.match((await hook(1)).join(), /^m0: /);
  await assert.rejects(hook(3), /the size stays 1/);
});

test('an --initial-cluster that has changed with the size is named', async () => {
  const { at, hook } = await serving(3);
  at(0).configure({ firstMembers: membersOf(1) });
  await assert.rejects(hook(1), /initialMembers=3/);
});

test('the cluster restores its newest backup at any size, and old disks join that', async () => {
  const { cluster, at, resize, loseAll } = await serving(3, { backup: 'restores' });
  const clusterId = at(0).server?.clusterId;
  // It never hears that it has left.
  at(2).kill();
  await resize(1);
  await cluster.put('one', at(0));
  await loseAll();
  await resize(5);
  await cluster.put('two', at(0));
  await loseAll();
  assert.deepEqual(await cluster.keysAt(at(4)), ['kept', 'one', 'two']);
  assert.equal(at(4).server?.clusterId, clusterId);
});

test('such a disk also joins if nobody has answered at its start', async () => {
  const { cluster, resizer, at, hook, resize, loseAll, untilWhole } = await serving(3, {
    backup: 'restores',
  });
  at(2).kill();
  await resize(1);
  await loseAll();
  await hook(3);
  for (const other of ['m0', 'm1']) cluster.network.cut('m2', other);
  cluster.isSplit = true;
  resizer.apply(3);
  await cluster.until(() => at(2).server !== undefined);
  cluster.network.healAll();
  await untilWhole();
  assert.ok((at(2).server?.store.revision ?? 0) > 1e9);
});

test('an old majority is not given up for a restore of one member', async () => {
  const { cluster, at } = await serving(3, { backup: 'restores' });
  await cluster.run(10_000);
  cluster.isSplit = true;
  for (const number of [1, 2]) at(number).kill();
  at(0).renew({ initialMembers: membersOf(1) });
  await restore(cluster, [at(0)]);
  await start(cluster, at(0));
  await start(cluster, at(1), at(2));
  await cluster.run(20_000);
  assert.doesNotMatch(cluster.plans.join(), /set-aside/);
  assert.deepEqual(at(1).server?.timelineGuard.others, [at(0).server?.memberId]);
});

test('members that a forced start has removed keep the writes that it lacks', async () => {
  const { cluster, at } = await serving(3);
  await cluster.run(1000);
  cluster.isSplit = true;
  for (const other of ['m1', 'm2']) cluster.network.cut('m0', other);
  await cluster.run(5000);
  await force(cluster, at(0));
  await writeMany(cluster, 'forced', at(0));
  await cluster.put('majority', at(1));
  await cluster.run(1000);
  cluster.network.healAll();
  await assertStayOut(cluster, at(1), at(2));
  assert.match(cluster.log.join('\n'), /m2: .*or was forced at one/);
  assert.doesNotMatch(cluster.plans.join(), /set-aside/);
});

test('an old disk is not given up for a cluster that has begun empty', async () => {
  const { cluster, resizer, at, hook, resize, loseAll } = await serving(3);
  await resize(1);
  await loseAll();
  await hook(3);
  resizer.apply(3);
  await cluster.until(() => /m2: .*the cluster has a lower revision/.test(cluster.log.join('\n')));
  await cluster.put('unrelated', at(0));
  await cluster.run(20_000);
  assert.doesNotMatch(cluster.plans.join(), /set-aside/);
});

test('initial members with different sizes wait for each other', async () => {
  const cluster = new SimCluster({ names, server: { firstMembers: membersOf(3) } });
  cluster.machine('m0').configure({ initialMembers: membersOf(3) });
  cluster.startAll();
  await cluster.run(10_000);
  assert.match(cluster.log.join(), /another --cluster-size/);
  assert.doesNotMatch(cluster.plans.join(), /found/);
});

test('a member that has only heard of its removal never runs with that data again', async () => {
  const { cluster, resizer, at, hook, untilWhole } = await serving(3, { backup: 'restores' });
  for (const other of ['m0', 'm1']) cluster.network.cut('m2', other);
  await cluster.run(6000);
  await hook(1);
  cluster.network.healAll();
  await cluster.until(() => !at(1).isAlive && !at(2).isAlive);
  resizer.apply(1);
  await cluster.put('later', at(0));
  await cluster.run(5000);
  await hook(3);
  at(0).loseDisk();
  cluster.forgetHistory();
  cluster.plans.length = 0;
  resizer.apply(3);
  cluster.startAll();
  await cluster.run(20_000);
  assert.deepEqual([...new Set(cluster.plans)].sort(), ['m0: wait', 'm1: wait', 'm2: wait']);
  for (const number of [1, 2]) at(number).loseDisk();
  await untilWhole();
  assert.deepEqual(await cluster.keysAt(at(2)), ['kept', 'later']);
});

test('a shrink without a leader says so', async () => {
  const { at, hook } = await serving(2);
  at(1).kill();
  await assert.rejects(hook(1), /m0: no quorum: it knows of no leader/);
});
