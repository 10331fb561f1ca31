/** Starts that rest on a backup which is damaged, or which others have gone on with. In virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { readCatalog } from '../../src/backup/index.js';
import { followBackup } from '../../src/recovery/backup/standby/follow.js';
import { readSavedCluster } from '../../src/start/saved-cluster.js';
import { DATA_DIR, type SimMachine } from '../sim/member.js';
import { HIDDEN_STORAGE } from '../sim/recovery/bucket.js';
import { Promotion, Restore } from '../sim/recovery/commands.js';
import { damageStore } from '../sim/store-changes.js';
import { SimCluster } from './sim-cluster.js';
import { SAVE_MS } from './steps.js';

const SHORT_LOG = {
  snapshotCount: 10,
  snapshotCatchupEntries: 1,
  walSegmentBytes: 1024,
  maxWals: 1,
};

async function untilServing(cluster: SimCluster, ...machines: SimMachine[]): Promise<void> {
  for (const machine of machines) machine.start();
  await cluster.until(() => machines.every(({ service }) => service));
}

/** A single member that is down, whose log has lost its first files, and whose backup has several full backups. */
async function withSeveralBases() {
  const cluster = new SimCluster({ names: ['a'], backup: 'saves', server: SHORT_LOG });
  const { a, bucket = assert.fail() } = cluster;
  Object.assign(bucket.options, { baseIntervalMs: 5000, retentionMs: 0 });
  await untilServing(cluster, a);
  for (const count of [30, 30, 1, 1, 1]) {
    for (let i = 0; i < count; i++) await cluster.put(`${cluster.scheduler.nowMs}`);
    await cluster.run(SAVE_MS);
  }
  const keys = await cluster.keysAt(a);
  const id = a.server?.clusterId.toString(16) ?? '';
  a.kill();
  return { cluster, a, bucket, keys, id };
}

for (const kind of ['full', 'segment'] as const) {
  test(`a member repairs itself from a backup whose newest ${kind} is damaged`, async () => {
    const { cluster, a, bucket, keys } = await withSeveralBases();
    bucket.damageNewest(kind);
    damageStore(a, 'file', cluster.dice);
    await untilServing(cluster, a);
    assert.ok(cluster.plans.includes('a: repair-from-backup'));
    assert.deepEqual(await cluster.keysAt(a), keys);
  });
}

test('a backup whose newest full backup is damaged still names its members', async () => {
  const { cluster, a, bucket, id } = await withSeveralBases();
  bucket.damageNewest('full');
  const saved = await cluster.settle(
    a.runCommand('backup restore', (tools) =>
      readSavedCluster(bucket.storageFor(tools.clock), id, '/scratch', tools),
    ),
  );
  assert.deepEqual(saved?.members, [{ name: 'a', peerUrls: [a.peerUrl] }]);
  assert.match(cluster.log.join(), /cannot read which members a file of the backup names/);
});

test('a restore that meets a damaged full backup tells how to go on with every write', async () => {
  const { cluster, a, bucket, keys } = await withSeveralBases();
  bucket.damageNewest('full');
  a.loseDisk();
  cluster.forgetHistory();
  const refusal = String(await cluster.settle(new Restore(bucket).run(a)).catch(String));
  const [, name = assert.fail(refusal)] = /(\S+) is damaged.* move it out/.exec(refusal) ?? [];
  await cluster.settle(
    a.runCommand('backup restore', ({ clock }) => bucket.storageFor(clock).remove([name])),
  );
  await cluster.settle(new Restore(bucket).run(a));
  await untilServing(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), keys);
});

/** `a` and `b` have lost their disks while `c` is down, and have gone on by the command that they print. */
async function restoredWithoutC(): Promise<SimCluster> {
  const cluster = await SimCluster.serving({ backup: 'restores', server: SHORT_LOG });
  const { a, b, c, bucket = assert.fail() } = cluster;
  // The old log gets a later term than the new one will have.
  for (let round = 0; round < 3; round++) {
    for (const machine of [a, b, c]) machine.kill();
    await untilServing(cluster, a, b, c);
  }
  for (let i = 0; i < 60; i++) await cluster.put('kept');
  await cluster.run(SAVE_MS);
  c.kill();
  cluster.wipe(a, b);
  cluster.isSplit = true;
  await cluster.run(30_000);
  const restore = new Restore(bucket);
  for (const machine of [a, b]) {
    const line = cluster.log.findLast((text) => text.startsWith(`${machine.name}: start plan`));
    const [, initialClusterToken = assert.fail(line)] =
      /backup restore .*-token=(\S+)/.exec(line ?? '') ?? [];
    machine.renew({ initialClusterToken });
    await cluster.settle(restore.run(machine));
  }
  await untilServing(cluster, a, b);
  await cluster.put('new');
  await cluster.run(SAVE_MS);
  return cluster;
}

test('a silent member that returns after the printed restore takes no writes away, and serves none', async () => {
  const cluster = await restoredWithoutC();
  const { a, b, c } = cluster;
  c.start();
  await cluster.run(30_000);
  for (const machine of [a, b]) assert.deepEqual(await cluster.keysAt(machine), ['kept', 'new']);
  assert.equal(c.service, undefined);
});

test('members whose flags have kept the old token do not restore the state before that restore', async () => {
  const cluster = await restoredWithoutC();
  const { a, machines } = cluster;
  const id = a.server?.clusterId.toString(16);
  cluster.wipe(...machines);
  await cluster.until(() => !a.isAlive || a.service !== undefined);
  assert.match(String(a.failure), RegExp(`--initial-restore-cluster=${id}`));
});

/** `a` is a cluster of one with a backup. It loses its disk, and `b` goes on with its data. */
async function succeededBy(way: 'promotion' | 'copy'): Promise<SimCluster> {
  const cluster = new SimCluster({ names: ['a', 'b'], backup: 'restores' });
  const { a, b, bucket = assert.fail() } = cluster;
  cluster.isSplit = true;
  for (const each of [a, b])
    each.configure({ initialMembers: [{ name: each.name, peerUrls: [each.peerUrl] }] });
  await untilServing(cluster, a);
  await cluster.put('kept');
  await cluster.run(SAVE_MS);
  a.loseDisk();
  if (way === 'promotion') {
    const following = b.runCommand('backup follow', (tools) => {
      const storage = bucket.storageFor(tools.clock);
      const chooseCluster = async () => (await readCatalog(storage, tools.clock))[0]?.cluster ?? '';
      const { signal } = new AbortController();
      const options = { dataDir: DATA_DIR, cluster: '', chooseCluster, signal };
      return followBackup(options, { ...tools, storage, hiddenStorage: HIDDEN_STORAGE });
    });
    await cluster.run(SAVE_MS);
    await cluster.settle(Promise.all([following, new Promotion(bucket).run(b, b.options)]));
  } else await cluster.settle(new Restore(bucket).run(b));
  await untilServing(cluster, b);
  await cluster.put('new', b);
  await cluster.run(SAVE_MS);
  a.start();
  await cluster.until(() => !a.isAlive || a.service !== undefined);
  return cluster;
}

test('a member does not restore itself beside its promoted standby', async () => {
  const { a, b } = await succeededBy('promotion');
  const id = b.server?.clusterId.toString(16);
  assert.match(String(a.failure), RegExp(`cluster ${id} has taken this one's place`));
});

test('a member restores itself beside a copy of its cluster, with a warning', async () => {
  const cluster = await succeededBy('copy');
  assert.deepEqual(await cluster.keysAt(cluster.a), ['kept']);
  assert.match(cluster.log.join(), /has begun to save there after this one/);
});

test('a restored member completes the compaction of the old revisions', async () => {
  const cluster = await SimCluster.serving({ names: ['a'], backup: 'restores' });
  await cluster.run(SAVE_MS);
  const messages: string[] = [];
  cluster.onLine = (_, message) => messages.push(message);
  cluster.wipe(cluster.a);
  await cluster.run(SAVE_MS);
  assert.ok(messages.includes('finished scheduled compaction'), messages.join());
});

test('a member that waits beside a running one advises the backup only for a lost quorum', async () => {
  const cluster = await SimCluster.serving({ backup: 'restores' });
  await cluster.run(SAVE_MS);
  cluster.wipe(cluster.a, cluster.b);
  await cluster.run(30_000);
  const line = cluster.log.findLast((text) => text.includes('cannot join its cluster yet')) ?? '';
  assert.match(line, /; if the quorum is lost for good[^;]* stop all members[^;]* backup restore /);
});
