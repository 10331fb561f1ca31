/** Restores that leave out a machine, or a step of the manual. In virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { ClusterQueries } from '../../src/peer/index.js';
import { SimClient } from '../sim/client.js';
import { restoreOn, saveSnapshot } from '../sim/deployments/snapshots.js';
import type { SimMachine } from '../sim/member.js';
import type { SimCluster } from './sim-cluster.js';
import { restore, SAVE_MS, serving } from './steps.js';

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

test('so do members of 0.4.0, which do not say that they are empty', async (context) => {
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
