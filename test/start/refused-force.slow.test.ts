/** What becomes of `--force-new-cluster` after a start has refused it. In virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { layoutOf } from '../../src/base/layout.js';
import { readTimelineFile } from '../../src/start/timeline-file.js';
import type { Disk } from '../../src/storage/disk.js';
import { writeSmallFile } from '../../src/storage/write-blocks.js';
import { DATA_DIR, type SimMachine } from '../sim/member.js';
import { Operator } from '../sim/operator.js';
import type { SimCluster } from './sim-cluster.js';
import { serving, start } from './steps.js';

/** Restarts it whenever it has ended, and fails if it takes part in a cluster. */
async function assertWaitsOrExits(cluster: SimCluster, machine: SimMachine, seconds: number) {
  for (let second = 0; second < seconds; second++) {
    machine.start();
    await cluster.run(1000);
    assert.ok(machine.server === undefined, `${machine.life} runs`);
  }
}

/** `a` has the flag, and is refused beside a cluster that has the key `new`, which `a` lacks. */
async function refuse(cluster: SimCluster): Promise<void> {
  const { a, b } = cluster;
  await cluster.run(1000);
  a.configure({ forceNewCluster: true });
  await cluster.settle(a.stop());
  await cluster.run(5000);
  await cluster.put('new', b);
  await assertWaitsOrExits(cluster, a, 3);
  a.start();
  await cluster.until(() => !a.isAlive);
  assert.match(String(a.failure), /remove --force-new-cluster/);
  cluster.isSplit = true;
}

/** `a` was forced, has kept the flag, and the others have joined it. */
async function grownAfterForce(): Promise<SimCluster> {
  const cluster = await serving({ server: { strictReconfigCheck: false } });
  const { a, b, c } = cluster;
  await cluster.run(1000);
  for (const machine of [a, b, c]) machine.kill();
  cluster.isSplit = true;
  a.configure({ forceNewCluster: true });
  await start(cluster, a);
  const joined = [a];
  const operator = new Operator(() => joined, cluster.scheduler);
  for (const machine of [b, c]) {
    await cluster.settle(operator.add(machine).then(() => operator.promote(machine)));
    joined.push(machine);
  }
  return cluster;
}

for (const names of ['abc', 'abcde']) {
  test(`a flag that was set too early acts when the others are gone, one by one; members: ${names}`, async () => {
    const cluster = await serving({ names: [...names] });
    const { a, machines } = cluster;
    await refuse(cluster);
    for (const other of machines.slice(1)) {
      await assertWaitsOrExits(cluster, a, 3);
      other.loseDisk();
    }
    await start(cluster, a);
    assert.deepEqual(await cluster.keysAt(a), ['kept']);
    assert.equal(cluster.members.length, 1);
  });
}

test('… and when they are emptied, and wait to join', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await refuse(cluster);
  for (const other of [b, c]) other.renew({ initialClusterState: 'existing', autoReplace: true });
  cluster.startAll();
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});

test('… and when they have begun an empty cluster, which then ends', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await refuse(cluster);
  for (const other of [b, c]) other.loseDisk();
  await start(cluster, b, c);
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
  await cluster.until(() => !b.isAlive && !c.isAlive);
});

test('… but not if they come back from a power failure', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await refuse(cluster);
  for (const machine of [a, b, c]) machine.losePower();
  await assertWaitsOrExits(cluster, a, 20);
  await start(cluster, b, c);
  await assertWaitsOrExits(cluster, a, 60);
  a.kill();
  a.configure({ forceNewCluster: false });
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept', 'new']);
});

test('… nor while they cannot be reached, nor in the moment when their machines return', async () => {
  const cluster = await serving();
  const { a, b, c, network } = cluster;
  await refuse(cluster);
  for (const name of 'bc') network.cut('a', name);
  await assertWaitsOrExits(cluster, a, 100);
  assert.match(cluster.log.join('\n'), /^a: .* may still run.* set --force-new-cluster-once=/m);
  for (const machine of [b, c]) machine.losePower();
  network.healAll();
  await assertWaitsOrExits(cluster, a, 20);
  await start(cluster, b, c);
  await assertWaitsOrExits(cluster, a, 60);
  assert.deepEqual(await cluster.keysAt(b), ['kept', 'new']);
});

const ABSENCES = {
  'a power failure': ({ machines }: SimCluster) => {
    for (const machine of machines) machine.losePower();
  },
  'a partition': ({ network }: SimCluster) => {
    for (const name of 'bc') network.cut('a', name);
  },
};

for (const [absence, begin] of Object.entries(ABSENCES)) {
  test(`a leftover flag discards no writes, however long ${absence} lasts`, async () => {
    const cluster = await grownAfterForce();
    const { a, b, c } = cluster;
    await refuse(cluster);
    begin(cluster);
    await assertWaitsOrExits(cluster, a, 100);
    cluster.network.healAll();
    await start(cluster, b, c);
    await assertWaitsOrExits(cluster, a, 20);
    assert.deepEqual(await cluster.keysAt(b), ['kept', 'new']);
  });

  test(`… nor if ${absence} comes before any start has refused it`, async () => {
    const cluster = await grownAfterForce();
    const { a, b, c } = cluster;
    await cluster.put('new', b);
    a.kill();
    begin(cluster);
    await assertWaitsOrExits(cluster, a, 100);
    assert.match(cluster.log.join(), /remove --force-new-cluster.*--force-new-cluster-once=/);
    cluster.network.healAll();
    a.kill();
    a.configure({ forceNewCluster: false });
    await start(cluster, a, b, c);
    assert.deepEqual(await cluster.keysAt(a), ['kept', 'new']);
  });
}

test('… nor when the member starts again after a full disk, while the others are away', async () => {
  const cluster = await grownAfterForce();
  const { a, b, c } = cluster;
  a.disk.freeBytes = 1;
  a.disk.nextError = 'ENOSPC';
  cluster.put('fails', a).catch(() => {});
  await cluster.until(() => a.server === undefined);
  await cluster.run(5000);
  await cluster.put('new', b);
  for (const other of [b, c]) other.kill();
  a.disk.freeBytes = 1e12;
  await cluster.run(60_000);
  assert.equal(a.server?.cluster.memberCount, 3);
  await start(cluster, a, b, c);
  assert.ok((await cluster.keysAt(a)).includes('new'));
  await refuse(cluster);
  for (const other of [b, c]) other.kill();
  await assertWaitsOrExits(cluster, a, 100);
});

/** The oldest files have only these two fields. */
async function writeTimelineFileAsEarlier({ disk }: { disk: Disk }): Promise<void> {
  const layout = layoutOf(DATA_DIR);
  const { timeline, restoredRevision } =
    (await readTimelineFile({ disk, layout })) ?? assert.fail();
  await writeSmallFile(disk, layout.timelineFile, JSON.stringify({ timeline, restoredRevision }));
}

for (const version of ['this', 'an earlier']) {
  test(`… nor if ${version} version has run with it, and nobody had written yet when it was refused`, async () => {
    const cluster = await grownAfterForce();
    const { a, b, c } = cluster;
    await cluster.run(1000);
    await cluster.settle(a.stop());
    if (version !== 'this')
      await cluster.settle(a.runCommand('snapshot salvage', writeTimelineFileAsEarlier));
    a.start();
    await cluster.until(() => !a.isAlive);
    await cluster.run(5000);
    await cluster.put('new', b);
    for (const other of [b, c]) other.kill();
    await assertWaitsOrExits(cluster, a, 100);
  });
}

test('a flag that was set from the first start on is left over, too, and the printed token overrides that', async () => {
  const cluster = await serving({ server: { forceNewCluster: true } });
  const { a, b, c } = cluster;
  await refuse(cluster);
  for (const other of [b, c]) other.loseDisk();
  await assertWaitsOrExits(cluster, a, 60);
  const [, token] =
    /set --force-new-cluster-once=(\S+)/.exec(cluster.log.join('\n')) ?? assert.fail();
  a.kill();
  a.configure({ forceNewClusterOnce: token });
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});

test('a flag that was removed after its use is not left over when it is set again', async () => {
  const cluster = await grownAfterForce();
  const { a, b, c } = cluster;
  await cluster.settle(a.stop());
  a.configure({ forceNewCluster: false });
  await start(cluster, a);
  await refuse(cluster);
  for (const other of [b, c]) other.loseDisk();
  await start(cluster, a);
});

test('of two members with the flag, the second does not force while the first reboots', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await cluster.run(1000);
  for (const machine of [a, b, c]) machine.kill();
  cluster.isSplit = true;
  for (const machine of [a, b]) machine.configure({ forceNewCluster: true });
  await start(cluster, a);
  await assertWaitsOrExits(cluster, b, 3);
  a.kill();
  await assertWaitsOrExits(cluster, b, 100);
});

test('a refused flag beside new addresses prints the token that ends its wait', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await refuse(cluster);
  for (const other of [b, c]) other.kill();
  const peerUrls = ['http://a.new:2380'];
  a.address = { advertisePeerUrls: peerUrls, newAddresses: [{ name: 'a', peerUrls }] };
  await assertWaitsOrExits(cluster, a, 10);
  const [, token] =
    /may still run.* set --force-new-cluster-once=(\S+)/.exec(cluster.log.join('\n')) ??
    assert.fail();
  a.kill();
  a.configure({ forceNewClusterOnce: token });
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});
