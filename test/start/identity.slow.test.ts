/** Members that meet another cluster or timeline under their own ids, in virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { METADATA_DIRECTORY } from '../../src/base/layout.js';
import { Cluster } from '../../src/proto/generated/etcdserverpb.js';
import type { ServerOptions } from '../../src/server/index.js';
import { SimClient } from '../sim/client.js';
import { Operator } from '../sim/operator.js';
import { damageStore } from '../sim/store-changes.js';
import { Dice } from '../support/dice.js';
import {
  alone,
  assertStayOut,
  force,
  LISTENS,
  LONG_LOG,
  replace,
  restore,
  SAVE_MS,
  SHORT_LOG,
  serving,
  start,
  upgraded,
  writeMany,
} from './steps.js';

for (const [source, options] of [
  ['calls', LISTENS],
  ['the backup', { backup: 'saves' }],
  ['the backup that it would restore', { backup: 'restores' }],
] as const) {
  for (const name of ['a', 'b']) {
    test(`the upgraded control plane ${name} learns of its cluster from ${source}, and joins when it is replaced`, async () => {
      const cluster = await upgraded(options);
      const lost = cluster.machine(name);
      lost.loseDisk();
      await assertStayOut(cluster, lost);
      assert.match(String(lost.failure), /its data is gone/);
      const operator = new Operator(() => cluster.machines, cluster.scheduler);
      await cluster.settle(operator.remove(lost));
      await assertStayOut(cluster, lost);
      const request = { peerUrls: [lost.peerUrl], isLearner: false };
      await cluster.settle(
        new SimClient(cluster.c, cluster.scheduler).call(Cluster.methods.memberAdd, request),
      );
      await start(cluster, lost);
      assert.deepEqual(await cluster.keysAt(lost), ['kept']);
    });
  }
}

test('a control plane remembers a call while the others are silent, until it gets a new token', async () => {
  const cluster = await upgraded(LISTENS);
  const { a, b, c } = cluster;
  b.loseDisk();
  await assertStayOut(cluster, b);
  assert.match(String(b.failure), /set a new --initial-cluster-token/);
  for (const machine of [a, b, c]) machine.kill();
  await assertStayOut(cluster, b);
  assert.match(
    cluster.log.join('\n'),
    /^b: .* waits for .*\(in the data directory: .* a new --initial-cluster-token/m,
  );
  await start(cluster, a, c);
  b.kill();
  b.configure({ initialClusterToken: 'new' });
  await start(cluster, b);
  assert.deepEqual(await cluster.keysAt(b), []);
  assert.match(cluster.log.join('\n'), /^b: another cluster dials this member/m);
});

test('a token of its own does not hide the cluster that was bootstrapped with it', async () => {
  const cluster = await upgraded({ server: { ...LISTENS.server, initialClusterToken: 'masters' } });
  cluster.b.loseDisk();
  await assertStayOut(cluster, cluster.b);
});

test('a control plane finds its cluster in the backup after a survivor has gone on without it', async () => {
  const cluster = await upgraded({ backup: 'saves' });
  const { a, b, c } = cluster;
  for (const machine of [b, c]) machine.loseDisk();
  await cluster.run(5000);
  await force(cluster, a);
  await cluster.put('later');
  await cluster.run(SAVE_MS);
  await assertStayOut(cluster, b, c);
  assert.match(String(b.failure), /b is not in the cluster: add this member/);
});

test('control planes that have all lost their disks do not restore three clusters', async () => {
  const cluster = await upgraded({ backup: 'restores' });
  for (const machine of cluster.machines) machine.loseDisk();
  await assertStayOut(cluster, ...cluster.machines);
  assert.match(
    cluster.log.join('\n'),
    /only one of them may bootstrap the cluster.* on this one alone run/,
  );
});

test('two initial members that have heard that they have served bootstrap nothing while the survivor is stopped', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  for (const machine of [b, c]) machine.loseDisk();
  await assertStayOut(cluster, b, c);
  a.configure({ forceNewClusterOnce: a.server?.logEnd.occasion });
  for (const machine of cluster.machines) machine.kill();
  await assertStayOut(cluster, b, c);
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
  await assertStayOut(cluster, b, c);
});

test('initial members that have all lost their disks begin anew, whatever they have heard', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  for (const machine of [b, c]) machine.loseDisk();
  await assertStayOut(cluster, b, c);
  a.loseDisk();
  cluster.forgetHistory();
  await start(cluster, a, b, c);
});

for (const [logs, server] of Object.entries({ long: LONG_LOG, short: SHORT_LOG })) {
  test(`a survivor is forced beside an empty cluster with its ids, which then ends; ${logs} logs`, async () => {
    const cluster = await serving({ server });
    const { a, b, c } = cluster;
    await writeMany(cluster, 'k');
    const keys = await cluster.keysAt(a);
    cluster.isSplit = true;
    a.kill();
    for (const machine of [b, c]) machine.loseDisk();
    await start(cluster, b, c);
    await assertStayOut(cluster, a);
    assert.ok(a.server?.timelineGuard.others.length);
    await force(cluster, a);
    assert.deepEqual(await cluster.keysAt(a), keys);
    await assertStayOut(cluster, b, c);
  });

  for (const restores of [1, 2]) {
    test(`an old member stays out of restore ${restores} with its token; ${logs} logs`, async () => {
      const cluster = await serving({ backup: 'saves', server });
      const { a, b, c, machines } = cluster;
      await cluster.run(SAVE_MS);
      if (restores === 2) {
        await restore(cluster, [a, b, c]);
        await start(cluster, a, b, c);
        await cluster.run(SAVE_MS);
      }
      const bucket = cluster.bucket ?? assert.fail();
      bucket.isAway = true;
      await writeMany(cluster, 'accident');
      for (const machine of machines) machine.kill();
      bucket.isAway = false;
      await restore(cluster, [a, b]);
      // It is there before the restored members have had a leader.
      c.start();
      await start(cluster, a, b);
      await cluster.put('later');
      await assertStayOut(cluster, c);
      for (const machine of [a, b])
        assert.deepEqual(await cluster.keysAt(machine), ['kept', 'later']);
      assert.equal(c.server?.timelineGuard.others.length, 2);
    });
  }

  test(`two older copies do not outvote the member that has more; ${logs} logs`, async () => {
    const cluster = await serving({ server });
    const { a, b, c } = cluster;
    const copies = [b, c].map((machine) => ({ machine, disk: machine.disk.copy() }));
    await writeMany(cluster, 'k');
    const keys = await cluster.keysAt(a);
    cluster.isSplit = true;
    for (const machine of cluster.machines) machine.kill();
    for (const { machine, disk } of copies) machine.disk = disk;
    // Its clock is too slow to win any race.
    Object.assign(a.clock, { rate: 0.2 });
    await start(cluster, a, b, c);
    assert.deepEqual(await cluster.keysAt(b), keys);
  });
}

test('a restored member that starts late joins without an election', async () => {
  const cluster = await serving({ backup: 'saves', server: SHORT_LOG });
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  await restore(cluster, [a, b, c]);
  await start(cluster, a, b);
  await writeMany(cluster, 'k');
  const term = a.server?.term;
  await start(cluster, c);
  assert.deepEqual(await cluster.keysAt(c), await cluster.keysAt(a));
  assert.equal(c.server?.term, term);
});

test('an old member that has removed an initial member does not end the restored one', async () => {
  const cluster = await serving({ backup: 'saves', server: { autoReplace: true } });
  const { a, b, c } = cluster;
  cluster.wipe(a);
  await cluster.untilWhole();
  await cluster.run(SAVE_MS);
  c.kill();
  await restore(cluster, [a, b]);
  c.start();
  await start(cluster, a, b);
  await assertStayOut(cluster, c);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});

for (const name of ['a', 'b']) {
  test(`an old majority serves beside ${name}, restored as a cluster of one, and both report it`, async () => {
    const cluster = await upgraded({ backup: 'saves', ...LISTENS });
    const restored = cluster.machine(name);
    const old = cluster.machines.filter((each) => each !== restored);
    for (const machine of old) machine.kill();
    await restore(cluster, [restored]);
    await start(cluster, restored);
    await start(cluster, ...old);
    restored.kill();
    await start(cluster, restored);
    await cluster.run(5000);
    const counts = [restored, ...old].map(({ server }) => server?.timelineGuard.others.length);
    assert.deepEqual(counts, [2, 1, 1]);
  });
}

test('old members whose stores lag behind their logs ask the forced one, too', async () => {
  const cluster = await upgraded({ backup: 'saves', server: LONG_LOG });
  const { a, b, c } = cluster;
  for (const machine of [a, b]) {
    machine.kill();
    for (const path of [machine.backendPath, `${machine.backendPath}/${METADATA_DIRECTORY}`]) {
      const records = machine.disk.databaseOf(path) ?? assert.fail(`no database in ${path}`);
      records.losePower(Object.assign(new Dice(0), { below: () => 0 }));
    }
  }
  await cluster.run(5000);
  await force(cluster, c);
  await assertStayOut(cluster, a, b);
});

test('a member that is restored alone by mistake does not serve beside its cluster', async () => {
  const cluster = await upgraded({ backup: 'saves', ...LISTENS });
  await restore(cluster, [cluster.a]);
  await assertStayOut(cluster, cluster.a);
  assert.match(String(cluster.a.failure), /takes it for one of its cluster/);
  await cluster.put('later', cluster.b);
});

test('removed members remember that while the survivor reboots, and can still be forced', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await cluster.run(1000);
  const { occasion } = b.server?.logEnd ?? {};
  for (const machine of [b, c]) machine.kill();
  await cluster.run(5000);
  cluster.isSplit = true;
  await force(cluster, a);
  await assertStayOut(cluster, b, c);
  a.kill();
  await assertStayOut(cluster, b, c);
  assert.match(String(b.failure), /permanently removed/);
  b.configure({ forceNewClusterOnce: occasion });
  await start(cluster, a);
  await assertStayOut(cluster, b);
  a.kill();
  await start(cluster, b);
  b.kill();
  await start(cluster, b);
  assert.deepEqual(await cluster.keysAt(b), ['kept']);
});

for (const hasHeard of [true, false]) {
  test(`a start between the replacement of a member and its new settings joins; it has heard before: ${hasHeard}`, async () => {
    const cluster = await serving({ server: { strictReconfigCheck: false } });
    const { c } = cluster;
    c.loseDisk();
    if (hasHeard) await assertStayOut(cluster, c);
    await replace(cluster, c);
    c.start();
    await cluster.run(5000);
    c.kill();
    c.configure({ initialClusterState: 'existing' });
    await start(cluster, c);
    assert.equal(c.server?.isLearner, true);
  });
}

test('a single member that was restored without its flags comes back with its last state', async () => {
  const server: Partial<ServerOptions> = { advertiseClientUrls: ['http://a:2379'] };
  const cluster = await serving({ names: ['a'], backup: 'restores', server });
  const { a } = cluster;
  await cluster.run(SAVE_MS);
  const initialMembers = [{ name: 'default', peerUrls: ['http://localhost:2380'] }];
  await restore(cluster, [a], { name: 'default', initialMembers });
  for (const key of ['later', 'last']) {
    await start(cluster, a);
    await cluster.put(key);
    await cluster.run(SAVE_MS);
    a.loseDisk();
  }
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept', 'last', 'later']);
});

test('a slow write does not let empty initial members campaign beside a restored one', async () => {
  const cluster = await serving({ backup: 'saves' });
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  for (const machine of [b, c]) machine.loseDisk();
  await restore(cluster, [a]);
  cluster.bucket?.empty();
  cluster.network.loses = ({ from, to }) => [from, to].includes(a.server?.memberId ?? 0n);
  a.start();
  await cluster.until(() => a.server !== undefined);
  cluster.onLine = (machine, message) => {
    if (/waits for a restored member/.test(message)) machine.disk.hang();
    if (/the disk hangs/.test(message)) machine.disk.unhang();
  };
  await assertStayOut(cluster, b, c);
  assert.match(cluster.log.join('\n'), /the disk accepts writes to the WAL again/);
  cluster.network.healAll();
  await start(cluster, a, b, c);
  assert.deepEqual(await cluster.keysAt(b), ['kept']);
});

test('a setting to force that was left behind does not act after the removal', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await cluster.run(1000);
  b.configure({ forceNewClusterOnce: b.server?.logEnd.occasion });
  for (const machine of [b, c]) machine.kill();
  await cluster.run(5000);
  cluster.isSplit = true;
  await force(cluster, a);
  await assertStayOut(cluster, b);
  a.kill();
  await assertStayOut(cluster, b);
  const [, mark = ''] =
    /stopped for good, run: rm ([^;]+)/.exec(String(b.failure)) ?? assert.fail();
  b.disk.lose(mark);
  await start(cluster, b);
});

for (const restores of [1, 2]) {
  test(`a member of restore ${restores} does not repair itself from an old member`, async () => {
    const cluster = await serving({ backup: 'saves', server: SHORT_LOG });
    const { a, b, c } = cluster;
    await cluster.run(SAVE_MS);
    if (restores === 2) {
      await restore(cluster, [a, b, c]);
      await start(cluster, a, b, c);
      await cluster.run(SAVE_MS);
    }
    const bucket = cluster.bucket ?? assert.fail();
    bucket.isAway = true;
    await writeMany(cluster, 'accident');
    for (const machine of cluster.machines) machine.kill();
    bucket.isAway = false;
    await restore(cluster, [a, b]);
    await start(cluster, a, b);
    await cluster.put('later');
    await cluster.run(1000);
    bucket.isAway = true;
    for (const machine of [a, b]) machine.kill();
    damageStore(a, 'file', cluster.dice);
    await assertStayOut(cluster, a, c);
    await start(cluster, a, b);
    assert.deepEqual(await cluster.keysAt(a), ['kept', 'later']);
  });
}

test('a copy that is restored at the address of a member, with its own token, ends nobody', async () => {
  const cluster = await serving({ backup: 'saves' });
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  await restore(cluster, [c], { ...alone(c), initialClusterToken: 'drill' });
  await start(cluster, c);
  for (const machine of [a, b]) machine.kill();
  await start(cluster, a, b);
});

test('a member does not restore another cluster that has its URLs, and has saved later', async () => {
  const cluster = await serving({ names: ['a'], backup: 'restores' });
  const { a } = cluster;
  cluster.isSplit = true;
  await cluster.run(SAVE_MS);
  // The same address on another machine, which begins while the backup is out of reach.
  const other = await serving({ names: ['a'], server: { initialClusterToken: 'staging' } });
  await other.put('of staging');
  other.a.kill();
  a.kill();
  a.disk = other.a.disk;
  await start(cluster, a);
  await cluster.put('more');
  await cluster.run(SAVE_MS);
  a.loseDisk();
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});

test('a member that gives way to a newer log says so', async () => {
  const cluster = await serving({ names: ['a', 'b'] });
  const { a, b } = cluster;
  const older = a.disk.copy();
  await writeMany(cluster, 'k');
  for (const machine of [a, b]) machine.kill();
  a.disk = older;
  cluster.isSplit = true;
  cluster.network.loses = () => true;
  await assertStayOut(cluster, a, b);
  assert.match(
    cluster.log.join('\n'),
    /^a: this member does not campaign, because another has committed/m,
  );
});

test('a member that is restored by another program, and keeps the revision of an earlier restore, belongs', async () => {
  const cluster = await serving({ backup: 'saves' });
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  await restore(cluster, [a, b, c]);
  await start(cluster, a, b, c);
  await cluster.put('later');
  Object.assign(c.server?.cluster ?? assert.fail(), { restoredRevision: 77 });
  for (const machine of [a, b]) machine.kill();
  await start(cluster, a, b);
  await cluster.put('last', c);
  assert.deepEqual(a.server?.timelineGuard.others, []);
});

test('an older copy does not vote for another one that cannot reach the member with more', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  const copies = [b, c].map((machine) => ({ machine, disk: machine.disk.copy() }));
  await writeMany(cluster, 'k');
  const keys = await cluster.keysAt(a);
  cluster.isSplit = true;
  for (const machine of cluster.machines) machine.kill();
  for (const { machine, disk } of copies) machine.disk = disk;
  Object.assign(a.clock, { rate: 0.2 });
  cluster.network.cut('a', 'b');
  cluster.startAll();
  await start(cluster, c);
  assert.deepEqual(await cluster.keysAt(c), keys);
});

test('an empty cluster that has overtaken the survivor, and truncated its log, does not overwrite it', async () => {
  const cluster = await serving({ server: SHORT_LOG });
  const { a, b, c } = cluster;
  await cluster.run(1000);
  cluster.isSplit = true;
  a.kill();
  for (const machine of [b, c]) machine.loseDisk();
  await start(cluster, b, c);
  await writeMany(cluster, 'of the empty one', b);
  await assertStayOut(cluster, a);
  await force(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});
