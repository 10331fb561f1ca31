/** A member with `--wal-dir`, after a restore without it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SimCluster } from './sim-cluster.js';
import { restore, SAVE_MS, serving, start } from './steps.js';

const WAL_DIR = '/wal';
const INNER = ['/data/member/wal', '/data/member/wal.restored'];

async function restored(seed = 1): Promise<SimCluster> {
  const cluster = await serving({
    names: ['a'],
    backup: 'saves',
    seed,
    server: { walDir: WAL_DIR },
  });
  await cluster.run(SAVE_MS);
  await restore(cluster, [cluster.a]);
  return cluster;
}

async function assertServes(cluster: SimCluster): Promise<void> {
  const { a } = cluster;
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
  assert.deepEqual(
    INNER.filter((path) => a.disk.find(path)),
    [],
  );
}

test('it moves the restored WAL, and never starts on that again', async () => {
  const cluster = await restored();
  const { a } = cluster;
  await assertServes(cluster);
  a.kill();
  a.disk.lose(WAL_DIR);
  a.start();
  await cluster.until(() => !a.isAlive);
  assert.match(String(a.failure), /its WAL is missing/);
});

for (const losesPower of [false, true]) {
  test(`the move survives a ${losesPower ? 'power failure' : 'kill'} at every step`, async () => {
    const cluster = await restored();
    const { a } = cluster;
    const original = a.disk.copy();
    for (let steps = 0, isOpen = false; !isOpen; steps++) {
      a.disk = original.copy();
      a.start();
      let left = steps;
      await cluster.until(() => left-- <= 0);
      isOpen = a.server !== undefined;
      a.kill();
      if (losesPower) a.disk.losePower();
      await assertServes(cluster);
      a.kill();
    }
  });
}

test('a WAL that a member has used stays, and the refusal names it', async () => {
  const cluster = await serving({ names: ['a'] });
  await cluster.run(SAVE_MS);
  const { a } = cluster;
  a.kill();
  a.configure({ walDir: WAL_DIR });
  await cluster.run(1000);
  a.start();
  await cluster.until(() => !a.isAlive);
  assert.match(String(a.failure), /there is a WAL in \/data\/member\/wal: .* remove that flag/);
  assert.doesNotMatch(String(a.failure), /set --wal-dir/);
  a.configure({ walDir: '' });
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});
