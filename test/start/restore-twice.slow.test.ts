/** A restored cluster that is lost again before it has saved a full backup. In virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { parseFileName } from '../../src/backup/index.js';
import { silentLogger } from '../../src/base/logger.js';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { InitialRestore } from '../../src/start/initial-restore.js';
import { SimClient } from '../sim/client.js';
import { HIDDEN_STORAGE } from '../sim/recovery/bucket.js';
import { SimCluster } from './sim-cluster.js';
import { SAVE_MS } from './steps.js';

/** All disks are lost, and the newest timeline has only its log. */
async function loseBeforeBase(cluster: SimCluster): Promise<void> {
  const { a, machines, bucket = assert.fail() } = cluster;
  await cluster.run(SAVE_MS);
  for (const machine of machines) machine.kill();
  await cluster.run(1000);
  const files = bucket.names.flatMap((name) => parseFileName(name) ?? []);
  const newest = files
    .map(({ timeline }) => timeline)
    .sort()
    .at(-1);
  const bases = files.filter(({ timeline, kind }) => timeline === newest && kind === 'full');
  const names = bases.map(({ name }) => name);
  await cluster.settle(
    a.runCommand('backup restore', ({ clock }) => bucket.storageFor(clock).remove(names)),
  );
  cluster.wipe(...machines);
}

function saving(names: readonly string[]): SimCluster {
  const cluster = new SimCluster({ names, backup: 'restores' });
  Object.assign(cluster.bucket?.options ?? {}, { retentionMs: 0 });
  cluster.startAll();
  return cluster;
}

/** Has saved the key `kept`, lost all disks, and restored itself. */
async function restored(
  names: readonly string[],
  initialClusterToken?: string,
): Promise<SimCluster> {
  const cluster = saving(names);
  await cluster.untilWhole();
  await cluster.put('kept');
  await cluster.run(SAVE_MS);
  if (initialClusterToken) cluster.a.configure({ initialClusterToken });
  cluster.wipe(...cluster.machines);
  await cluster.untilWhole();
  return cluster;
}

test('without writes, the same keys are restored again, at new revisions', async () => {
  const cluster = await restored(['a', 'b', 'c']);
  for (let round = 0; round < 2; round++) {
    const before = cluster.a.server?.store.revision ?? assert.fail();
    await loseBeforeBase(cluster);
    await cluster.untilWhole();
    assert.deepEqual(await cluster.keysAt(cluster.c), ['kept']);
    assert.ok((cluster.a.server?.store.revision ?? 0) > before);
  }
});

test('so are those of another cluster', async () => {
  const cluster = await restored(['a'], 'copy');
  await loseBeforeBase(cluster);
  await cluster.untilWhole();
  assert.deepEqual(await cluster.keysAt(cluster.a), ['kept']);
});

test('a cluster that has begun empty begins empty again', async () => {
  const cluster = saving(['a']);
  await cluster.untilWhole();
  await loseBeforeBase(cluster);
  await cluster.untilWhole();
});

const WRITES = {
  key: (cluster: SimCluster) => cluster.put('new'),
  role: (cluster: SimCluster) =>
    cluster.settle(
      new SimClient(cluster.a, cluster.scheduler).call(Auth.methods.roleAdd, { name: 'new' }),
    ),
};

for (const [what, write] of Object.entries(WRITES)) {
  test(`a new ${what} is given up only with the flag that the refusal names`, async () => {
    const cluster = await restored(['a']);
    const { a, bucket = assert.fail() } = cluster;
    await write(cluster);
    await loseBeforeBase(cluster);
    await cluster.until(() => !a.isAlive);
    const [, at = assert.fail(`${a.failure}`)] =
      /add --initial-restore-at=(\S+)$/.exec(`${a.failure}`) ?? [];
    const origin = a.runCommand('backup restore', ({ disk, clock }) =>
      new InitialRestore(
        { ...a.options, cluster: '', unixMs: Date.parse(at), isOptional: true },
        {
          disk,
          clock,
          logger: silentLogger,
          storage: bucket.storageFor(clock),
          hiddenStorage: HIDDEN_STORAGE,
        },
      ).restore('/restored', undefined),
    );
    assert.equal(JSON.parse(await cluster.settle(origin)).revision, 2);
  });
}
