/** Restores that leave out a machine, or a step of the manual. In virtual time. */
import assert from 'node:assert/strict';
import test, { type TestContext } from 'node:test';
import { ClusterQueries } from '../../src/peer/index.js';
import { SimClient } from '../sim/client.js';
import { restoreOn, saveSnapshot } from '../sim/deployments/snapshots.js';
import type { SimMachine } from '../sim/member.js';
import type { SimCluster } from './sim-cluster.js';
import { LONG_LOG, restore, SAVE_MS, SHORT_LOG, serving, start, writeMany } from './steps.js';

const snapshotOf = (cluster: SimCluster): Promise<Buffer> =>
  cluster.settle(saveSnapshot(new SimClient(cluster.a, cluster.scheduler)));

async function restoreFrom(
  cluster: SimCluster,
  snapshot: Buffer,
  ...machines: SimMachine[]
): Promise<void> {
  cluster.isSplit = true;
  for (const machine of machines) {
    await cluster.settle(restoreOn(machine, snapshot, cluster.machines));
    machine.mounts.clear();
  }
}

/** Starts them in this order, and again whenever one has ended, until all serve. */
async function supervise(cluster: SimCluster, ...machines: SimMachine[]): Promise<void> {
  for (let rounds = 0; !machines.every(({ service }) => service); rounds++) {
    assert.ok(rounds < 20, cluster.log.slice(-20).join('\n'));
    for (const machine of machines) {
      machine.start();
      await cluster.run(1000);
    }
  }
}

/** The names of the members that have logged this. */
const whoLogs = ({ log }: SimCluster, text: RegExp): string[] =>
  log.flatMap((line) => (text.test(line) ? line.charAt(0) : [])).sort();

/** All disks are empty but that of `a`, and the others only join. */
async function restoredOnA(names: string, source: 'snapshot' | 'backup', autoReplace = false) {
  const cluster = await serving({
    names: [...names],
    ...(source === 'backup' && { backup: 'saves' }),
    server: { autoReplace },
  });
  const { a, machines } = cluster;
  const snapshot = await snapshotOf(cluster);
  if (source === 'backup') await cluster.run(SAVE_MS);
  for (const machine of machines) machine.loseDisk();
  for (const machine of machines.slice(1)) machine.configure({ initialClusterState: 'existing' });
  await (source === 'backup' ? restore(cluster, [a]) : restoreFrom(cluster, snapshot, a));
  return cluster;
}

for (const [order, source, autoReplace] of [
  ['ab', 'snapshot', false],
  ['abc', 'snapshot', false],
  ['cba', 'snapshot', false],
  ['abc', 'backup', false],
  ['bac', 'backup', true],
  ['abcde', 'snapshot', false],
  ['edcab', 'snapshot', true],
] as const) {
  test(`empty members join the one that has the ${source}; order: ${order}, --auto-replace: ${autoReplace}`, async () => {
    const cluster = await restoredOnA([...order].sort().join(''), source, autoReplace);
    await supervise(cluster, ...[...order].map((name) => cluster.machine(name)));
    for (const machine of cluster.machines)
      assert.deepEqual(await cluster.keysAt(machine), ['kept']);
    assert.deepEqual(whoLogs(cluster, /another timeline|is undone|different snapshots/), []);
  });
}

test('empty members that join at the same time do not wait for each other', async () => {
  const cluster = await restoredOnA('abcde', 'snapshot');
  cluster.a.start();
  await cluster.run(3000);
  const startedMs = cluster.scheduler.nowMs;
  await start(cluster, ...cluster.machines);
  // As in etcd, one question to the member without a quorum runs into its timeout.
  assert.ok(cluster.scheduler.nowMs - startedMs < 15_000);
});

test('empty members that have joined or voted do so again after a power failure', async () => {
  for (const afterMs of [100, 1000, 1500, 2000]) {
    const cluster = await restoredOnA('abcde', 'snapshot');
    cluster.a.start();
    await cluster.run(3000);
    cluster.startAll();
    await cluster.run(afterMs);
    for (const machine of cluster.machines) machine.losePower();
    await supervise(cluster, ...cluster.machines);
    assert.deepEqual(await cluster.keysAt(cluster.c), ['kept']);
  }
});

test('an empty member that joins and an empty initial member both get the restored data', async () => {
  const cluster = await restoredOnA('abcde', 'snapshot');
  const { a, b, c } = cluster;
  c.configure({ initialClusterState: 'new' });
  await supervise(cluster, a, b, c);
  assert.deepEqual(await cluster.keysAt(c), ['kept']);
});

test('so do members that do not say that they are empty', async (context) => {
  const cluster = await restoredOnA('abc', 'snapshot');
  const { standing } = ClusterQueries.prototype;
  context.mock.method(
    ClusterQueries.prototype,
    'standing',
    async function (this: ClusterQueries, ...question: Parameters<typeof standing>) {
      const answer = await standing.apply(this, question);
      return answer?.stage === 'running' ? { ...answer, origin: '' } : answer;
    },
  );
  await supervise(cluster, ...cluster.machines);
  assert.deepEqual(await cluster.keysAt(cluster.c), ['kept']);
});

/** Each machine has a snapshot with one key more than the one before. */
async function withOwnSnapshots(): Promise<[SimCluster, Buffer, Buffer, Buffer]> {
  const cluster = await serving();
  const next = (key: string) => cluster.put(key).then(() => snapshotOf(cluster));
  return [cluster, await next('1'), await next('2'), await next('3')];
}

test('members with different snapshots elect nobody, and each says so once for each other', async () => {
  const [cluster, first, second, third] = await withOwnSnapshots();
  const { a, b, c } = cluster;
  // One after the other, so each meets the next one on its old data first.
  for (const [machine, snapshot] of [
    [a, first],
    [b, second],
    [c, third],
  ] as const) {
    await restoreFrom(cluster, snapshot, machine);
    machine.start();
    await cluster.run(10_000);
  }
  assert.ok(cluster.machines.every(({ server, service }) => server && !service));
  assert.deepEqual(whoLogs(cluster, /different snapshots/), [...'aabbcc']);
  await restoreFrom(cluster, third, a, b);
  await start(cluster, a, b, c);
  assert.deepEqual(await cluster.keysAt(a), ['1', '2', '3', 'kept']);
});

test('a member that starts late with another snapshot says so, and the others serve', async () => {
  const [cluster, first, second] = await withOwnSnapshots();
  const { a, b, c } = cluster;
  await restoreFrom(cluster, first, a, b);
  await restoreFrom(cluster, second, c);
  await start(cluster, a, b);
  c.start();
  await cluster.run(10_000);
  assert.deepEqual(whoLogs(cluster, /different snapshots/), [...'cc']);
  assert.deepEqual(await cluster.keysAt(a), ['1', 'kept']);
});

/** A cluster that has been restored from the snapshot, and serves. */
async function restoredOnce(server = {}): Promise<[SimCluster, Buffer]> {
  const cluster = await serving({ server });
  const snapshot = await snapshotOf(cluster);
  await restoreFrom(cluster, snapshot, ...cluster.machines);
  await start(cluster, ...cluster.machines);
  return [cluster, snapshot];
}

/** Restores the leader, because a follower would end when its leader counts on its entries. */
async function restoreAgain(cluster: SimCluster, snapshot: Buffer, machine: SimMachine) {
  await cluster.lead(machine);
  await restoreFrom(cluster, snapshot, machine);
  await start(cluster, machine);
}

for (const [logs, server] of Object.entries({ long: LONG_LOG, short: SHORT_LOG })) {
  test(`each member of a second rolling restore warns that it is undone; ${logs} logs`, async () => {
    const [cluster, snapshot] = await restoredOnce(server);
    await writeMany(cluster, 'accident');
    for (const machine of cluster.machines) await restoreAgain(cluster, snapshot, machine);
    assert.equal((await cluster.keysAt(cluster.a)).length, 31);
    for (const machine of cluster.machines) machine.kill();
    await start(cluster, ...cluster.machines);
    assert.deepEqual(whoLogs(cluster, /the restore is undone/), [...'abc']);
  });
}

test('so do two members that are restored again while the third runs on', async () => {
  const [cluster, snapshot] = await restoredOnce();
  const { a, b } = cluster;
  await cluster.put('accident');
  await cluster.run(1000);
  await restoreFrom(cluster, snapshot, a, b);
  await cluster.run(5000);
  await start(cluster, a, b);
  assert.deepEqual(await cluster.keysAt(a), ['accident', 'kept']);
  assert.deepEqual(whoLogs(cluster, /the restore is undone/), [...'ab']);
});

function answerAsEtcd(context: TestContext): void {
  context.mock.method(ClusterQueries.prototype, 'standing', async () => undefined);
}

test('so does a member whose peers are etcds', async (context) => {
  const [cluster, snapshot] = await restoredOnce();
  await cluster.put('accident');
  answerAsEtcd(context);
  await restoreAgain(cluster, snapshot, cluster.a);
  assert.deepEqual(whoLogs(cluster, /the restore is undone/), ['a']);
});

test('a second restore is not undone if nothing was written since the first', async () => {
  const [cluster, snapshot] = await restoredOnce();
  await restoreAgain(cluster, snapshot, cluster.a);
  await cluster.put('later');
  await cluster.run(1000);
  assert.deepEqual(whoLogs(cluster, /is undone/), []);
});

for (const areEtcds of [false, true]) {
  test(`a restore is not undone for a member that starts late; its peers are etcds: ${areEtcds}`, async (context) => {
    const cluster = await serving();
    const { a, b, c } = cluster;
    await restoreFrom(cluster, await snapshotOf(cluster), a, b, c);
    await start(cluster, a, b);
    await cluster.put('later');
    if (areEtcds) answerAsEtcd(context);
    await start(cluster, c);
    assert.deepEqual(await cluster.keysAt(c), ['kept', 'later']);
    assert.deepEqual(whoLogs(cluster, /is undone/), []);
  });
}
