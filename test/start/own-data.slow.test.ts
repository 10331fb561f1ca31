/** A member that can see its own data does not start empty, or older. In virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { InitialRestore } from '../../src/start/initial-restore.js';
import { SimClient } from '../sim/client.js';
import { HIDDEN_STORAGE, SimBucket } from '../sim/recovery/bucket.js';
import { SimCluster, type SimClusterOptions } from './sim-cluster.js';
import { alone, assertStayOut, restore, SAVE_MS, serving, start, upgraded } from './steps.js';

const REFUSAL = /--backup-url has data of its cluster/;
const saidBy = ({ log, a }: SimCluster): string => `${log.join('\n')} ${a.failure}`;

async function loseAll(cluster: SimCluster): Promise<SimCluster> {
  await cluster.run(SAVE_MS);
  cluster.forgetHistory();
  for (const machine of cluster.machines) machine.loseDisk();
  return cluster;
}

const SHAPES: Record<string, SimClusterOptions> = {
  'one member': { names: ['a'] },
  'three members': {},
  'three members with --auto-replace': { server: { autoReplace: true } },
};

for (const [shape, options] of Object.entries(SHAPES)) {
  for (const way of ['a restore', 'a new token', 'an empty backup']) {
    test(`${shape} without data: nothing begins beside the backup until ${way}`, async () => {
      const cluster = await loseAll(await serving({ ...options, backup: 'saves' }));
      const machines = [...cluster.machines];
      await assertStayOut(cluster, ...machines);
      assert.match(saidBy(cluster), REFUSAL);
      for (const machine of machines) machine.kill();
      if (way === 'a restore') await restore(cluster, machines);
      if (way === 'an empty backup') cluster.bucket?.empty();
      if (way === 'a new token')
        for (const each of machines) each.configure({ initialClusterToken: 'new' });
      await start(cluster, ...machines);
      assert.deepEqual(await cluster.keysAt(cluster.a), way === 'a restore' ? ['kept'] : []);
    });
  }
}

test('nor does a control plane whose flags give another cluster id', async () => {
  const cluster = await loseAll(await upgraded({ backup: 'saves' }));
  await assertStayOut(cluster, cluster.b);
  await assertStayOut(cluster, ...cluster.machines);
});

test('nor a member whose new machine has another address', async () => {
  const cluster = await loseAll(await serving({ names: ['a'], backup: 'saves' }));
  const peerUrls = ['http://a:2390'];
  cluster.a.configure({ advertisePeerUrls: peerUrls, initialMembers: [{ name: 'a', peerUrls }] });
  await assertStayOut(cluster, cluster.a);
  assert.match(saidBy(cluster), REFUSAL);
});

test('a damaged backup is no proof that it has nothing of this member', async () => {
  const cluster = await upgraded({ backup: 'saves' });
  const { b, bucket = assert.fail() } = await loseAll(cluster);
  const damage = b.runCommand('backup restore', async ({ clock }) => {
    const storage = bucket.storageFor(clock);
    await storage.remove(bucket.names.filter((name) => name.endsWith('.gz')));
    for (const name of bucket.names.filter((each) => each.endsWith('.db')))
      await storage.write(name, [Buffer.alloc(100)], 100);
  });
  await cluster.settle(damage);
  await assertStayOut(cluster, b);
  assert.match(saidBy(cluster), /there is damaged/);
});

test('a first start does not choose between a cluster and its copy of another id, if both have gone on', async () => {
  const cluster = await serving({ backup: 'restores' });
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  for (const machine of [b, c]) machine.kill();
  a.configure(alone(a));
  await restore(cluster, [a]);
  await start(cluster, a);
  await cluster.run(SAVE_MS);
  a.kill();
  await start(cluster, b, c);
  await cluster.put('later', b);
  await assertStayOut(await loseAll(cluster), a);
  assert.match(saidBy(cluster), /has saved there since: set --initial-restore-cluster/);
});

test('but it does beside an unrelated cluster at the same URL', async () => {
  const cluster = new SimCluster({ names: ['a', 'b'], backup: 'restores' });
  const { a, b } = cluster;
  cluster.isSplit = true;
  Object.assign(cluster.bucket?.options ?? {}, { retentionMs: 0 });
  for (const machine of [a, b]) machine.configure(alone(machine));
  await start(cluster, a, b);
  for (const key of ['first', 'second']) {
    for (const machine of [a, b]) await cluster.put(key, machine);
    await cluster.run(SAVE_MS);
    b.loseDisk();
    await start(cluster, b);
  }
  assert.deepEqual(await cluster.keysAt(b), ['first', 'second']);
});

for (const hasRole of [false, true]) {
  test(`a backup without keys counts only if clients have written: ${hasRole}`, async () => {
    const cluster = new SimCluster({ names: ['a'], backup: 'saves' });
    const { a, bucket, scheduler } = cluster;
    Object.assign(bucket?.options ?? {}, { retentionMs: 0 });
    await start(cluster, a);
    await cluster.run(3000);
    if (hasRole)
      await cluster.settle(new SimClient(a, scheduler).call(Auth.methods.roleAdd, { name: 'new' }));
    await loseAll(cluster);
    await (hasRole ? assertStayOut : start)(cluster, a);
  });
}

test('a first start waits while its backup cannot be read, and then needs only a majority', async () => {
  const cluster = new SimCluster({ backup: 'saves', server: { autoReplace: false } });
  const { a, b, c, bucket = assert.fail() } = cluster;
  bucket.isAway = true;
  await assertStayOut(cluster, a, b, c);
  assert.match(saidBy(cluster), /waits for --backup-url, which may have its data: 503/);
  c.kill();
  await cluster.run(1000);
  bucket.heal();
  await start(cluster, a, b);
  bucket.isAway = true;
  await start(cluster, c);
});

test('a member that has its data starts without its backup', async () => {
  const cluster = await serving({ names: ['a'], backup: 'saves' });
  Object.assign(cluster.bucket ?? {}, { isAway: true });
  cluster.a.kill();
  await start(cluster, cluster.a);
});

/** A cluster of one, whose `--initial-restore-` flags the test sets. */
function restoring() {
  const flags: {
    source?: SimBucket | undefined;
    unixMs?: number | undefined;
    isOptional?: boolean;
  } = {};
  const cluster: SimCluster = new SimCluster({
    names: ['a'],
    backup: 'saves',
    restorerOf: (disk, clock) => {
      const { source, unixMs, isOptional = false } = flags;
      const tools = { disk, clock, logger: silentLogger, hiddenStorage: HIDDEN_STORAGE };
      const options = { ...cluster.a.options, cluster: '', unixMs, isOptional };
      return source && new InitialRestore(options, { ...tools, storage: source.storageFor(clock) });
    },
  });
  Object.assign(cluster.bucket?.options ?? {}, { retentionMs: 0 });
  /** Returns a time at which the key was the newest. */
  const save = async (key: string): Promise<number> => {
    await start(cluster, cluster.a);
    await cluster.put(key);
    await cluster.run(SAVE_MS);
    return cluster.a.clock.unixOriginMs + cluster.scheduler.nowMs;
  };
  return { cluster, flags, save };
}

test('--initial-restore-at acts once, and another time acts again', async () => {
  const { cluster, flags, save } = restoring();
  const { a } = cluster;
  const times = [await save('monday'), await save('tuesday'), await save('mistake')];
  Object.assign(flags, { source: cluster.bucket, unixMs: times[1] });
  // Without writes in between, nothing is lost.
  for (let round = 0; round < 2; round++) {
    await start(await loseAll(cluster), a);
    assert.deepEqual(await cluster.keysAt(a), ['monday', 'tuesday']);
  }
  await save('work');
  await assertStayOut(await loseAll(cluster), a);
  assert.match(saidBy(cluster), /has gone back to \S+ before.* without --initial-restore-at/);
  flags.unixMs = undefined;
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['monday', 'tuesday', 'work']);
  flags.unixMs = times[0];
  await start(await loseAll(cluster), a);
  assert.deepEqual(await cluster.keysAt(a), ['monday']);
});

for (const source of ['an older copy of the backup', 'an empty place']) {
  test(`a leftover --initial-restore-url of ${source} does not win over the backup`, async () => {
    const { cluster, flags, save } = restoring();
    const { a, dice, scheduler, bucket = assert.fail() } = cluster;
    const other = new SimBucket(dice, scheduler);
    await save('first');
    const copy = a.runCommand('backup restore', async ({ clock }) => {
      const [from, to] = [bucket.storageFor(clock), other.storageFor(clock)];
      for (const name of source === 'an empty place' ? [] : bucket.names)
        await to.write(name, from.read(name), 0);
    });
    await cluster.settle(copy);
    await save('work');
    Object.assign(flags, { source: other, isOptional: true });
    await assertStayOut(await loseAll(cluster), a);
    assert.match(saidBy(cluster), REFUSAL);
    flags.source = bucket;
    await start(cluster, a);
    assert.deepEqual(await cluster.keysAt(a), ['first', 'work']);
  });
}
