/** `--initial-root-password-file`, a lost password and snapshot files, in virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { isRootPassword } from '../../src/auth/index.js';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../sim/client.js';
import { checkClosed } from '../sim/invariants.js';
import {
  PASSWORD_FILE,
  resetPassword,
  SNAPSHOT,
  SNAPSHOT_FILE,
  SNAPSHOT_KEY,
  snapshotWith,
} from '../sim/recovery/first-files.js';
import { damageStore } from '../sim/store-changes.js';
import { sized } from '../support/size.js';
import { SimCluster, type SimClusterOptions } from './sim-cluster.js';

function closed(options: SimClusterOptions = {}): SimCluster {
  const server = { initialRootPasswordFile: PASSWORD_FILE, ...options.server };
  const cluster = new SimCluster({ ...options, server });
  for (const { mounts } of cluster.machines) mounts.set(PASSWORD_FILE, 'first\n');
  return cluster;
}

function withSnapshot(cluster: SimCluster): SimCluster {
  for (const { mounts } of cluster.machines) mounts.set(SNAPSHOT_FILE, SNAPSHOT);
  return cluster;
}

async function restart(cluster: SimCluster): Promise<SimCluster> {
  for (const machine of cluster.machines) machine.kill();
  cluster.startAll();
  await cluster.untilWhole();
  return cluster;
}

const hasPassword = ({ machines }: SimCluster, password: string): boolean =>
  machines.every(({ server }) => server?.auth.isEnabled && isRootPassword(server.auth, password));
const isServing = ({ machines }: SimCluster): boolean => machines.some(({ service }) => service);

test('no member serves before root has its password, at whichever write the power fails', async () => {
  for (let writesBefore = 0; writesBefore < 90; writesBefore += sized({ quick: 7, full: 1 })) {
    const cluster = closed({ seed: writesBefore, server: { autoReplace: writesBefore % 2 === 0 } });
    const { machines } = writesBefore % 3 === 0 ? withSnapshot(cluster) : cluster;
    const run = (): void => {
      for (const machine of machines) machine.losePower();
      cluster.scheduler.after(100, () => cluster.startAll());
    };
    cluster.a.disk.duringWrite({ writesBefore, isOfNames: false, run });
    cluster.startAll();
    await cluster.until(() => {
      checkClosed(machines);
      return machines.every(({ service }) => service);
    });
    assert.ok(hasPassword(cluster, 'first'));
  }
});

test('root gets its password although the members lack file descriptors for a while', async () => {
  const cluster = closed();
  const { machines } = cluster;
  cluster.startAll();
  await cluster.until(() => machines.some(({ server }) => server?.isLeader));
  for (const { disk } of machines) disk.isOutOfHandles = true;
  await cluster.run(3000);
  assert.ok(!isServing(cluster));
  assert.match(cluster.log.join(), /no password yet.*EMFILE/);
  for (const { disk } of machines) disk.isOutOfHandles = false;
  await cluster.untilWhole();
  assert.ok(hasPassword(cluster, 'first'));
});

test('initial members with different passwords all take one of them, and say so', async () => {
  const cluster = closed();
  for (const { mounts, name } of cluster.machines) mounts.set(PASSWORD_FILE, name);
  await restart(cluster);
  assert.ok(cluster.machines.some(({ name }) => hasPassword(cluster, name)));
  assert.match(cluster.log.join(), /not the one in this member's/);
});

test('nobody serves while an initial member lacks the password flag', async () => {
  for (const name of ['a', 'c'])
    for (const autoReplace of [false, true]) {
      const cluster = closed({ server: { autoReplace } });
      cluster.machine(name).configure({ initialRootPasswordFile: '' });
      cluster.startAll();
      await cluster.run(10_000);
      assert.ok(!isServing(cluster));
      assert.match(cluster.log.join(), /--initial-root-password-file: set that on all/);
      cluster.machine(name).configure({ initialRootPasswordFile: PASSWORD_FILE });
      assert.ok(hasPassword(await restart(cluster), 'first'));
    }
});

test('a member that restarts or rejoins needs neither file', async () => {
  const cluster = await restart(withSnapshot(closed()));
  for (const { mounts } of cluster.machines) mounts.set(PASSWORD_FILE, '').set(SNAPSHOT_FILE, '');
  await restart(cluster);
  cluster.wipe(cluster.c);
  await cluster.untilWhole();
  assert.ok(hasPassword(cluster, 'first'));
  assert.deepEqual(await cluster.keysAt(cluster.c), [SNAPSHOT_KEY]);
});

test('a lost store is not rebuilt from the log without its users', async () => {
  const cluster = await restart(closed({ server: { snapshotCount: 1000 } }));
  cluster.a.kill();
  damageStore(cluster.a, 'directory', cluster.dice);
  assert.ok(hasPassword(await restart(cluster), 'first'));
});

test('a reset password outlasts restarts and a restore, although the flag stays', async () => {
  const cluster = await restart(closed({ backup: 'restores' }));
  await cluster.settle(resetPassword(cluster.b, 'second'));
  assert.ok(hasPassword(await restart(cluster), 'second'));
  await cluster.run(5000);
  cluster.wipe(...cluster.machines);
  await cluster.untilWhole();
  assert.ok(hasPassword(cluster, 'second'));
});

test('the flag does not undo "auth disable", but closes a restore of that', async () => {
  const cluster = await restart(closed({ backup: 'restores' }));
  await cluster.settle(
    new SimClient(cluster.a, cluster.scheduler).call(Auth.methods.authDisable, {}),
  );
  await restart(cluster);
  await cluster.run(5000);
  assert.equal(cluster.a.server?.auth.isEnabled, false);
  assert.match(cluster.log.join(), /applies only to a new cluster/);
  cluster.wipe(...cluster.machines);
  await cluster.untilWhole();
  assert.ok(hasPassword(cluster, 'first'));
});

test('a reset that has failed or was killed does not act later', async () => {
  const cluster = await restart(closed());
  const { a, b } = cluster;
  for (const machine of [a, b]) machine.kill();
  const killed = assert.rejects(resetPassword(b, 'second'), /killed/);
  await cluster.run(1000);
  b.kill();
  await killed;
  await assert.rejects(cluster.settle(resetPassword(a, 'second')), /nothing has changed/);
  await assert.rejects(cluster.settle(resetPassword(cluster.c, 'second')), /has a quorum/);
  await restart(cluster);
  await cluster.run(3000);
  assert.ok(hasPassword(cluster, 'first'));
});

test('initial members with different snapshots do not bootstrap together', async () => {
  const cluster = withSnapshot(new SimCluster());
  cluster.c.mounts.set(SNAPSHOT_FILE, await snapshotWith('other'));
  cluster.startAll();
  await cluster.run(10_000);
  assert.ok(!isServing(cluster));
  assert.match(String(cluster.c.failure), /give all initial members the same file/);
});

test("the snapshot does not win over the cluster's backup, unless the token is new", async () => {
  const cluster = await restart(withSnapshot(new SimCluster({ backup: 'saves' })));
  await cluster.put('later');
  await cluster.run(5000);
  const bucket = cluster.bucket ?? assert.fail();
  for (const isAway of [true, false]) {
    bucket.isAway = isAway;
    cluster.wipe(...cluster.machines);
    await cluster.run(10_000);
    assert.ok(!isServing(cluster));
  }
  assert.match(cluster.log.join(), /with --initial-restore-url=s3:\/\/bucket\/backup and no other/);
  for (const machine of cluster.machines) machine.configure({ initialClusterToken: 'new' });
  await restart(cluster);
  assert.deepEqual(await cluster.keysAt(cluster.a), [SNAPSHOT_KEY]);
});

test('a backup with authentication on is restored without the password file', async () => {
  const cluster = await restart(closed({ backup: 'restores' }));
  await cluster.run(5000);
  for (const { mounts } of cluster.machines) mounts.delete(PASSWORD_FILE);
  cluster.wipe(...cluster.machines);
  await cluster.untilWhole();
  assert.ok(hasPassword(cluster, 'first'));
});

test('data with authentication off is not served without the password file', async () => {
  const cluster = withSnapshot(closed({ names: ['a'] }));
  cluster.a.mounts.delete(PASSWORD_FILE);
  for (let start = 0; start < 2; start++) {
    cluster.a.start();
    await cluster.until(() => !cluster.a.isAlive);
    assert.match(`${cluster.a.failure}`, /--initial-root-password-file: /);
  }
  assert.doesNotMatch(cluster.plans.join(), /found/);
});
