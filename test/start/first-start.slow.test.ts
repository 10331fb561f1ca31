import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { restoreSnapshot } from '../../src/recovery/restore/index.js';
import { DatabaseSnapshot } from '../../src/server/index.js';
import type { Restorer } from '../../src/server/options.js';
import type { Disk } from '../../src/storage/disk.js';
import { writeBlocks } from '../../src/storage/write-blocks.js';
import { ProcessDisk } from '../sim/disk.js';
import { Life } from '../sim/life.js';
import { SimCluster } from './sim-cluster.js';

const NAMES = ['a', 'b', 'c'];
const initialMembers = NAMES.map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));

/** Two snapshots: one with the key `kept`, and one with `later`, too. */
const SNAPSHOTS = await (async () => {
  const cluster = await SimCluster.serving({ names: ['a'] });
  const save = async (): Promise<Buffer> => {
    const frozen = await (cluster.a.server ?? assert.fail()).backend.freeze();
    const database = await DatabaseSnapshot.of(frozen);
    const blocks: Buffer[] = [];
    for await (const block of database.blocks()) blocks.push(Buffer.from(block));
    await database.close();
    return Buffer.concat(blocks);
  };
  const first = await cluster.settle(save());
  await cluster.put('later');
  return [first, await cluster.settle(save())];
})();

async function restoreInto(dataDir: string, name: string, which: number, disk: Disk, clock: Life) {
  const snapshotPath = '/snapshot.db';
  const file = await disk.open(snapshotPath, 'create');
  await writeBlocks(file, SNAPSHOTS.slice(which, which + 1));
  await file.close();
  const bootstrap = { name, initialMembers, initialClusterToken: 'simulation' };
  await restoreSnapshot(
    { ...bootstrap, snapshotPath, dataDir, walDir: '', skipHashCheck: true, revisionBump: 1000 },
    { disk, clock, logger: silentLogger },
  );
}

/** A cluster whose backup has another newest state each time a member chooses. */
function restoring(
  seed = 1,
  { isEmpty = false, autoReplace = true, forceNewCluster = false } = {},
) {
  const backup = { choices: 0, restores: 0, isEmpty };
  const restorerOf = (disk: Disk, life: Life): Restorer => ({
    allowsEmpty: async () => backup.isEmpty,
    async restore(directory, origin = String(backup.choices++ % 2)) {
      backup.restores++;
      const { name } = cluster.machines.find(({ process }) => process === life) ?? assert.fail();
      await restoreInto(directory, name, Number(origin), disk, life);
      return origin;
    },
  });
  const cluster: SimCluster = new SimCluster({
    seed,
    restorerOf,
    server: { autoReplace, forceNewCluster },
  });
  return { cluster, backup };
}

async function assertAllHave(cluster: SimCluster, keys: readonly string[]): Promise<void> {
  await cluster.untilWhole();
  for (const machine of cluster.machines) assert.deepEqual(await cluster.keysAt(machine), keys);
}

test('all members restore the state that the first one has chosen', async () => {
  const { cluster, backup } = restoring();
  cluster.startAll();
  await assertAllHave(cluster, ['kept']);
  assert.deepEqual([backup.choices, backup.restores], [1, 3]);
  assert.deepEqual(cluster.a.disk.directory('/data').names, ['member']);
});

test('a forgotten --force-new-cluster does not split a restored cluster', async () => {
  const { cluster } = restoring(1, { forceNewCluster: true });
  cluster.startAll();
  await assertAllHave(cluster, ['kept']);
});

test('a member that is to restore a backup does not follow one that begins empty', async () => {
  const restorer: Restorer = { allowsEmpty: async () => false, restore: () => assert.fail() };
  const cluster: SimCluster = new SimCluster({
    restorerOf: (_, life) => (life === cluster.c.process ? restorer : undefined),
  });
  cluster.startAll();
  await cluster.run(20_000);
  assert.ok(cluster.machines.every(({ server }) => server === undefined));
  assert.match(cluster.log.join('\n'), /^c: .* begins without data/m);
});

test('later starts restore nothing, nor does one member that has lost its data', async () => {
  const { cluster, backup } = restoring();
  cluster.startAll();
  await cluster.untilWhole();
  await cluster.put('new');
  for (const machine of cluster.machines) machine.losePower();
  cluster.startAll();
  await cluster.untilWhole();
  cluster.wipe(cluster.c);
  await assertAllHave(cluster, ['kept', 'new']);
  assert.equal(backup.restores, 3);
});

test('without --auto-replace, a member that has lost its data is refused', async () => {
  const { cluster, backup } = restoring(1, { autoReplace: false });
  cluster.startAll();
  await cluster.untilWhole();
  cluster.wipe(cluster.c);
  await cluster.until(() => !cluster.c.isAlive);
  assert.match(String(cluster.c.failure), /its data is gone/);
  assert.equal(backup.restores, 3);
});

test('nothing is restored while a member that may have data does not answer', async () => {
  const { cluster, backup } = restoring();
  cluster.a.start();
  cluster.b.start();
  await cluster.run(30_000);
  assert.equal(backup.restores, 0);
  cluster.c.start();
  await assertAllHave(cluster, ['kept']);
});

test('a cluster that has begun without a backup is restored after the loss of all', async () => {
  const { cluster, backup } = restoring(1, { isEmpty: true });
  cluster.startAll();
  await assertAllHave(cluster, []);
  backup.isEmpty = false;
  cluster.wipe(...cluster.machines);
  await assertAllHave(cluster, ['kept']);
});

test('members without data do not outvote one that was restored with etcdutl', async () => {
  const cluster = new SimCluster();
  const { a, b, c, scheduler } = cluster;
  const life = new Life(a.clock, scheduler);
  await cluster.settle(restoreInto('/data', 'a', 0, new ProcessDisk(a.disk, life), life));
  cluster.startAll();
  // The simulated network may lose a question, which is then asked again after ten seconds.
  await cluster.until(() => /^b: .* it was restored with etcdutl/m.test(cluster.log.join('\n')));
  await cluster.run(10_000);
  assert.deepEqual([b.server, c.server], [undefined, undefined]);
});

test('members that lose power at any write of a restore end with the same state', async () => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const { cluster } = restoring(seed);
    const { dice, machines } = cluster;
    for (let blow = 0; blow < 4; blow++) {
      const machine = dice.pick(machines) ?? assert.fail();
      let isStruck = false;
      const run = (): void => {
        isStruck = true;
        machine.losePower();
      };
      machine.disk.duringWrite({ writesBefore: dice.below(25), isOfNames: true, run });
      cluster.startAll();
      await cluster.until(() => isStruck || machines.every(({ service }) => service));
      machine.disk.heal();
    }
    cluster.startAll();
    await cluster.untilWhole();
    const keys = await cluster.keysAt(cluster.a);
    await assertAllHave(cluster, keys);
    outcomes.add(keys.join());
  }
  assert.deepEqual([...outcomes].sort(), ['kept', 'kept,later']);
});

test('initial members that need only a majority leave the election to one that was restored', async () => {
  const cluster = new SimCluster({
    server: { autoReplace: false, electionTicks: 10, preVote: true },
  });
  const { a, scheduler } = cluster;
  const life = new Life(a.clock, scheduler);
  await cluster.settle(restoreInto('/data', 'a', 0, new ProcessDisk(a.disk, life), life));
  a.configure({ electionTicks: 100, initialElectionTickAdvance: false });
  a.start();
  await cluster.until(() => a.server !== undefined);
  cluster.startAll();
  await assertAllHave(cluster, ['kept']);
  a.kill();
  await cluster.until(() => cluster.machines.some(({ server }) => server?.isLeader));
});
