/** The stored timeline, and what members do when two of them meet, in virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { layoutOf } from '../../src/base/layout.js';
import { positionOf } from '../../src/findings/quorum.js';
import { DATA_DIR, type SimMachine } from '../sim/member.js';
import { Operator } from '../sim/operator.js';
import type { SimCluster } from './sim-cluster.js';
import {
  alone,
  assertStayOut,
  force,
  LISTENS,
  replace,
  restore,
  SAVE_MS,
  SHORT_LOG,
  serving,
  start,
  upgraded,
  writeMany,
} from './steps.js';

const timelineAt = ({ server }: SimMachine) =>
  server?.cluster.timeline ?? assert.fail('no timeline');

/** The peer URLs that `status` gets as those of another timeline. */
const othersAt = ({ server }: SimMachine): string[] =>
  positionOf(server ?? assert.fail('it does not run'), {})
    .others.flatMap(({ peerUrls }) => peerUrls)
    .sort();

const assertHas = (actual: object, fields: object) =>
  assert.deepEqual(actual, { ...actual, ...fields });

async function saved(cluster: SimCluster): Promise<SimCluster> {
  await cluster.run(SAVE_MS);
  cluster.isSplit = true;
  return cluster;
}

async function restoreAlone(cluster: SimCluster, machine: SimMachine): Promise<void> {
  await restore(cluster, [machine], alone(machine));
  await start(cluster, machine);
}

async function failPower(cluster: SimCluster, ...machines: SimMachine[]): Promise<void> {
  for (const machine of machines) machine.losePower();
  await start(cluster, ...machines);
}

function cut(cluster: SimCluster, one: SimMachine, ...others: SimMachine[]): void {
  for (const { name } of others) cluster.network.cut(one.name, name);
}

test('a bootstrap, a forced start and a restore each begin a timeline, and a restart does not', async () => {
  const cluster = await saved(
    await serving({ backup: 'saves', server: { initialClusterToken: 'masters' } }),
  );
  const { a, b, c } = cluster;
  const first = timelineAt(a);
  assertHas(first, { kind: 'bootstrap', token: 'masters', revision: 1 });
  await failPower(cluster, a, b, c);
  assert.deepEqual([a, b, c].map(timelineAt), [first, first, first]);

  await cluster.run(1000);
  for (const machine of [b, c]) machine.kill();
  const { index } = a.server?.logEnd ?? {};
  await force(cluster, a);
  await cluster.put('later');
  const forced = timelineAt(a);
  assertHas(forced, { kind: 'force', token: 'masters', forkIndex: index });
  assert.deepEqual(forced.ancestors, [first.id]);

  await cluster.run(SAVE_MS);
  await restoreAlone(cluster, a);
  const { revision } = a.server?.store ?? {};
  assertHas(timelineAt(a), { kind: 'restore', token: 'masters', revision });
  assert.deepEqual(timelineAt(a).ancestors, [forced.id, first.id]);
});

test('a forgotten member with a truncated WAL and a high term does not overwrite a new cluster', async () => {
  const cluster = await serving({ server: SHORT_LOG });
  const { a, b, c, machines } = cluster;
  for (let elections = 0; elections < 5; elections++) await failPower(cluster, ...machines);
  for (const prefix of ['k', 'l', 'm']) await writeMany(cluster, prefix);
  await cluster.run(1000);
  cluster.isSplit = true;
  c.kill();
  for (const machine of [a, b]) machine.loseDisk();
  await start(cluster, a, b);
  await cluster.put('new');
  await assertStayOut(cluster, c);
  await failPower(cluster, a, b);
  assert.deepEqual(await cluster.keysAt(a), ['new']);
  assert.deepEqual(othersAt(a), [c.peerUrl]);
  assert.deepEqual(othersAt(c), [a.peerUrl, b.peerUrl]);
});

for (const hasWrites of [true, false]) {
  test(`a restore beside a running cluster stops nobody, also after a power failure; that has writes: ${hasWrites}`, async () => {
    const cluster = await saved(await serving({ backup: 'saves' }));
    const { a, b, c } = cluster;
    await restoreAlone(cluster, c);
    await cluster.put('at the copy', c);
    await cluster.run(5000);
    if (hasWrites) await cluster.put('today');
    await failPower(cluster, a, b, c);
    await cluster.run(5000);
    assert.deepEqual(await cluster.keysAt(a), hasWrites ? ['kept', 'today'] : ['kept']);
    assert.deepEqual(othersAt(a), [c.peerUrl]);
    assert.deepEqual(othersAt(c), [a.peerUrl, b.peerUrl]);
  });
}

for (const skewMs of [0, 3_600_000]) {
  test(`a paused majority goes on beside its restore, whose clock differs by ${skewMs} ms`, async () => {
    const cluster = await saved(await upgraded({ backup: 'saves', ...LISTENS }));
    const { a, b, c } = cluster;
    for (const machine of [b, c]) machine.process?.hold();
    Object.assign(a.clock, { unixOriginMs: a.clock.unixOriginMs + skewMs });
    await restore(cluster, [a], alone(a));
    await start(cluster, a);
    await cluster.put('later');
    for (const machine of [b, c]) machine.process?.goOn();
    await cluster.run(5000);
    assert.deepEqual(await cluster.keysAt(b), ['kept']);
    assert.deepEqual([a, b].map(othersAt), [[b.peerUrl, c.peerUrl], [a.peerUrl]]);
    assert.deepEqual(await cluster.keysAt(a), ['kept', 'later']);
  });
}

for (const skewMs of [0, 3_600_000, -3_600_000]) {
  test(`a majority that has written since goes on beside its restore, whose clock differs by ${skewMs} ms`, async () => {
    const cluster = await saved(await upgraded({ backup: 'saves', ...LISTENS }));
    const { a, b, c } = cluster;
    cut(cluster, a, b, c);
    Object.assign(a.clock, { unixOriginMs: a.clock.unixOriginMs + skewMs });
    await restore(cluster, [a], alone(a));
    await start(cluster, a);
    await cluster.put('there');
    await cluster.run(20_000);
    await cluster.put('here', b);
    cluster.network.healAll();
    await failPower(cluster, b, c);
    await cluster.run(5000);
    assert.deepEqual(await cluster.keysAt(a), ['kept', 'there']);
    assert.deepEqual(await cluster.keysAt(b), ['here', 'kept']);
  });
}

test('one member of five that has missed the writes does not yield by itself', async () => {
  const cluster = await saved(await serving({ names: [...'abcde'], backup: 'saves' }));
  const [a, b, c, d, e] = [...'abcde'].map((name) => cluster.machine(name));
  assert.ok(a && b && c && d && e);
  d.kill();
  await restoreAlone(cluster, e);
  await cluster.run(5000);
  await cluster.put('today');
  for (const machine of [a, b, c]) machine.kill();
  await assertStayOut(cluster, d);
  await start(cluster, a, b, d);
  assert.deepEqual(await cluster.keysAt(d), ['kept', 'today']);
});

test('a member of the first restore stays out of a second one that has begun without it', async () => {
  const cluster = await saved(await serving({ backup: 'saves', server: SHORT_LOG }));
  const { a, b, c } = cluster;
  await restore(cluster, [a, b, c]);
  const copies = [a, b].map((machine) => ({ machine, disk: machine.disk.copy() }));
  await start(cluster, a, b, c);
  await writeMany(cluster, 'accident');
  for (const { machine, disk } of copies) {
    machine.kill();
    machine.disk = disk;
  }
  cut(cluster, c, a, b);
  await start(cluster, a, b);
  await cluster.run(1000);
  cluster.network.healAll();
  await cluster.run(5000);
  assert.equal(c.server?.leaderId, 0n);
  assert.deepEqual(othersAt(a), [c.peerUrl]);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});

test('a force token that was refused does not act after a power failure, but the printed one does', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await cluster.run(1000);
  a.configure({ forceNewClusterOnce: a.server?.logEnd.occasion });
  await cluster.settle(a.stop());
  await cluster.run(5000);
  await cluster.put('new', b);
  cluster.network.loses = ({ to }) => to === a.server?.memberId;
  await assertStayOut(cluster, a);
  for (const machine of cluster.machines) machine.losePower();
  cluster.network.healAll();
  await assertStayOut(cluster, a);
  const [, token] =
    /set --force-new-cluster-once=(\S+)/.exec(cluster.log.join('\n')) ?? assert.fail();
  assert.equal(token, a.server?.logEnd.occasion);
  const older = a.disk.copy();
  await start(cluster, a, b, c);
  assert.deepEqual(await cluster.keysAt(a), ['kept', 'new']);

  cluster.isSplit = true;
  for (const machine of cluster.machines) machine.kill();
  a.disk = older;
  a.configure({ forceNewClusterOnce: token });
  await start(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), ['kept']);
});

test('a learner that is ahead of its only voter is named, and can be forced', async () => {
  const cluster = await serving({ names: ['a', 'b'] });
  const { a, b } = cluster;
  const operator = new Operator(() => cluster.machines, cluster.scheduler);
  await cluster.run(6000);
  await cluster.settle(operator.remove(b).then(() => operator.add(b)));
  await start(cluster, b);
  await cluster.run(1000);
  const older = a.disk.copy();
  await cluster.put('new');
  await cluster.run(1000);
  cluster.isSplit = true;
  a.kill();
  a.disk = older;
  await assertStayOut(cluster, a);
  const [voter, learner] = [a, b].map(({ server }) => positionOf(server ?? assert.fail(), {}));
  assert.equal(voter?.lacksEntriesOf, learner?.memberId);
  assert.equal(learner?.leaderId, '');
  b.configure({ forceNewClusterOnce: learner?.logEnd?.occasion });
  b.kill();
  await cluster.run(5000);
  await start(cluster, b);
  assert.deepEqual(await cluster.keysAt(b), ['kept', 'new']);
  await assertStayOut(cluster, a);
});

for (const [what, names] of Object.entries({
  short: 'ac',
  long: 'abcd',
  'of lost machines': 'cd',
})) {
  test(`a replaced member joins with a list that is ${what}`, async () => {
    const cluster = await serving({ server: { strictReconfigCheck: false } });
    const { c } = cluster;
    c.loseDisk();
    const initialMembers = [...names].map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));
    c.configure({ initialClusterState: 'existing', initialMembers });
    await assertStayOut(cluster, c);
    await replace(cluster, c);
    await cluster.run(1000);
    c.kill();
    await cluster.settle(new Operator(() => cluster.machines, cluster.scheduler).promote(c));
    await cluster.untilWhole();
    assert.deepEqual(await cluster.keysAt(c), ['kept']);
  });
}

test('a token of its own does not hide a cluster whose initial members have all been replaced', async () => {
  const cluster = await serving({
    server: { ...LISTENS.server, initialClusterToken: 'masters', strictReconfigCheck: false },
  });
  const operator = new Operator(() => cluster.machines, cluster.scheduler);
  for (const machine of cluster.machines) await cluster.settle(operator.replace(machine));
  const { a } = cluster;
  a.renew(alone(a));
  await assertStayOut(cluster, a);
  const file = a.disk.file(layoutOf(DATA_DIR).knownClusterFile);
  const bytes = Buffer.alloc(file.sizeBytes);
  file.read(bytes, 0, bytes.length, 0);
  assert.equal(JSON.parse(bytes.toString()).timeline, timelineAt(cluster.b).id);
});

test('a leftover --initial-cluster-state=existing is named by all who wait for a restore', async () => {
  const cluster = await saved(await serving({ backup: 'restores', server: { autoReplace: true } }));
  const { a, b, c } = cluster;
  for (const machine of [a, b, c]) machine.loseDisk();
  c.configure({ initialClusterState: 'existing' });
  await assertStayOut(cluster, a, b, c);
  assert.match(cluster.log.join('\n'), /^a: .*remove --initial-cluster-state=existing on c/m);
  assert.match(cluster.log.join('\n'), /^c: .*--initial-cluster-state=existing takes no part/m);
  c.kill();
  c.configure({ initialClusterState: 'new' });
  await start(cluster, a, b, c);
  assert.deepEqual(await cluster.keysAt(c), ['kept']);
});

test('members that have skipped the record get the same id, whoever leads', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await cluster.run(1000);
  const { id } = timelineAt(a);
  for (const machine of [b, c]) {
    machine.server?.cluster.setTimeline(undefined);
    await cluster.put(machine.name);
    await cluster.run(1000);
  }
  await cluster.settle(Promise.all(cluster.machines.map((machine) => machine.stop())));
  Object.assign(a.clock, { rate: 0.2 });
  await start(cluster, a, b, c);
  await cluster.run(10_000);
  assert.deepEqual(
    [a, b, c].map((machine) => timelineAt(machine).id),
    [id, id, id],
  );
});

test('a leader commits its record again for one follower that has skipped it', async () => {
  const cluster = await serving();
  await cluster.run(1000);
  const leader = cluster.machines.find(({ server }) => server?.isLeader) ?? assert.fail();
  const follower = cluster.machines.find((machine) => machine !== leader) ?? assert.fail();
  const term = leader.server?.term;
  follower.server?.cluster.setTimeline(undefined);
  await cluster.put('skipped');
  await cluster.run(1000);
  await cluster.settle(follower.stop());
  await start(cluster, follower);
  await cluster.run(10_000);
  assert.deepEqual(timelineAt(follower), timelineAt(leader));
  assert.equal(leader.server?.term, term);
});

test('a cluster without a record gets one, and a member that has slept through that catches up', async () => {
  const cluster = await serving({ server: SHORT_LOG });
  const { a, b, c } = cluster;
  await writeMany(cluster, 'k');
  await cluster.run(1000);
  for (const { server } of cluster.machines) {
    server?.cluster.setTimeline(undefined);
    server?.backend.closeGroup();
  }
  await cluster.settle(Promise.all(cluster.machines.map((machine) => machine.stop())));
  await start(cluster, a, b);
  await writeMany(cluster, 'l');
  await start(cluster, c);
  assert.equal(timelineAt(a).kind, 'upgrade');
  assert.deepEqual(timelineAt(c), timelineAt(a));
});

for (const isAlive of [false, true]) {
  test(`a restore on one machine takes the witness from its partner, unless that is alive: ${isAlive}`, async () => {
    const cluster = await saved(
      await serving({ names: ['a', 'b'], backup: 'saves', hasWitness: true }),
    );
    const { a, b } = cluster;
    await cluster.run(SAVE_MS);
    cut(cluster, a, b);
    if (!isAlive) b.kill();
    await restoreAlone(cluster, a);
    await cluster.run(30_000);
    b.kill();
    if (isAlive) await start(cluster, b);
    else await assertStayOut(cluster, b);
    assert.equal(cluster.witness?.record?.members.length, Number(isAlive));
  });
}

test('a member that starts on other data during a corruption check raises no alarm', async () => {
  const cluster = await serving({ server: { corruptCheckTimeMs: 20, preVote: true } });
  const old = cluster.c.disk;
  await writeMany(cluster, 'k');
  cluster.isSplit = true;
  for (const machine of cluster.machines) machine.loseDisk();
  const { a, b, c } = cluster;
  await start(cluster, a, b);
  c.disk = old;
  c.start();
  await cluster.run(2000);
  assert.deepEqual(othersAt(a), [c.peerUrl]);
  await cluster.put('later');
});

test('control planes that only join are no consent to begin empty', async () => {
  const cluster = await upgraded({ backup: 'saves', ...LISTENS });
  const { a, b, c, machines } = cluster;
  const initialMembers = machines.flatMap((machine) => alone(machine).initialMembers);
  b.configure({ initialClusterState: 'existing', initialMembers: initialMembers.slice(0, 2) });
  c.configure({ initialClusterState: 'existing', initialMembers });
  for (const machine of machines) machine.loseDisk();
  for (let restarts = 0; restarts < 60; restarts++) {
    cluster.startAll();
    await cluster.run(500);
  }
  assert.ok(a.server === undefined, 'it has bootstrapped');
});

for (const [name, stepMs] of [
  ['c', -3_600_000],
  ['c', -25_000],
  ['a', 3_600_000],
] as const) {
  for (const hasMet of [true, false]) {
    test(`a step of ${stepMs} ms of ${name}'s clock stops no cluster that has written since; it has met the restore: ${hasMet}`, async () => {
      const cluster = await saved(await serving({ backup: 'saves' }));
      const { a, b, c } = cluster;
      if (!hasMet) cut(cluster, c, a, b);
      await restoreAlone(cluster, c);
      await cluster.put('there', c);
      await cluster.run(20_000);
      await cluster.put('here');
      await cluster.run(10_000);
      for (const machine of [a, b]) machine.losePower();
      const { clock } = cluster.machine(name);
      Object.assign(clock, { unixOriginMs: clock.unixOriginMs + stepMs });
      cluster.network.healAll();
      await assertStayOut(cluster, a);
      await start(cluster, a, b);
      assert.deepEqual(await cluster.keysAt(a), ['here', 'kept']);
    });
  }
}

test('a member that has slept through a forced start stops with the rest of its cluster', async () => {
  const cluster = await serving({ names: [...'abcde'] });
  const [a, b, c, d, e] = [...'abcde'].map((name) => cluster.machine(name));
  assert.ok(a && b && c && d && e);
  await cluster.run(1000);
  await cluster.settle(d.stop());
  await cluster.run(5000);
  await cluster.put('missed');
  cluster.isSplit = true;
  cut(cluster, e, a, b, c);
  await cluster.run(5000);
  await force(cluster, e);
  await cluster.put('here');
  cluster.network.healAll();
  await assertStayOut(cluster, a, b, c, d);
  assert.match(String(d.failure), /permanently removed/);
});

test('a member that was down does not stop for a restore while its partner is down', async () => {
  const cluster = await saved(await serving({ backup: 'saves' }));
  const { a, b, c } = cluster;
  a.kill();
  await restoreAlone(cluster, c);
  await cluster.run(5000);
  b.kill();
  await assertStayOut(cluster, a);
  await start(cluster, a, b);
});

test('a restore does not stop the partner that is about to go on with the witness', async () => {
  const cluster = await saved(
    await serving({ names: ['a', 'b'], backup: 'saves', hasWitness: true }),
  );
  await cluster.run(SAVE_MS);
  const [leader, partner] = cluster.a.server?.isLeader
    ? cluster.machines
    : cluster.machines.toReversed();
  assert.ok(leader && partner);
  await restoreAlone(cluster, leader);
  await cluster.run(20_000);
  await cluster.put('here', partner);
});

test('a forgotten restore that gets its first leader after a power failure stops nobody', async () => {
  const cluster = await saved(await upgraded({ backup: 'saves', ...LISTENS }));
  const { a, b, c } = cluster;
  await restore(cluster, [a], alone(a));
  await cluster.run(5000);
  await assertStayOut(cluster, a);
  await cluster.put('today', b);
  for (const machine of [a, b, c]) machine.losePower();
  await start(cluster, a);
  await cluster.put('there');
  await start(cluster, b, c);
  await cluster.run(5000);
  assert.deepEqual(await cluster.keysAt(b), ['kept', 'today']);
});

for (const trouble of ['a power failure', 'an outage of the witness']) {
  test(`a partner that has gone on alone beside a restore keeps the witness through ${trouble}`, async () => {
    const cluster = await saved(
      await serving({ names: ['a', 'b'], backup: 'saves', hasWitness: true }),
    );
    const { a, b, witness } = cluster;
    await cluster.run(SAVE_MS);
    a.kill();
    await cluster.run(5000);
    if (trouble !== 'a power failure') witness?.cutOff.add(b.name);
    await restoreAlone(cluster, a);
    await cluster.run(12_000);
    await cluster.put('here', b);
    if (trouble === 'a power failure') {
      b.losePower();
      await failPower(cluster, a);
    }
    await cluster.run(40_000);
    witness?.heal();
    await failPower(cluster, b);
    assert.deepEqual(await cluster.keysAt(b), ['here', 'kept']);
  });
}

test('--force-new-cluster that was refused beside an idle cluster waits for it after a power failure', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await cluster.run(1000);
  a.configure({ forceNewCluster: true });
  await cluster.settle(a.stop());
  await assertStayOut(cluster, a);
  await cluster.put('new', b);
  for (const machine of [a, b, c]) machine.losePower();
  await assertStayOut(cluster, a);
  await start(cluster, b, c);
  await assertStayOut(cluster, a);
  assert.deepEqual(await cluster.keysAt(b), ['kept', 'new']);
});

for (const hasWrites of [false, true]) {
  test(`a control plane that has begun anew stops for its old cluster, unless it has writes: ${hasWrites}`, async () => {
    const cluster = await upgraded();
    const { a, b, c } = cluster;
    for (const machine of [b, c]) machine.kill();
    a.loseDisk();
    await start(cluster, a);
    if (hasWrites) await cluster.put('anew');
    await start(cluster, b, c);
    await cluster.run(5000);
    assert.deepEqual(await cluster.keysAt(b), ['kept']);
    if (!hasWrites) return assert.match(String(a.failure), /takes it for one of its cluster/);
    assert.deepEqual(await cluster.keysAt(a), ['anew']);
    assert.deepEqual([a, b].map(othersAt), [[b.peerUrl, c.peerUrl], [a.peerUrl]]);
  });
}

test("the comparison of keys raises no alarm for another cluster at a member's address", async () => {
  const cluster = await serving({ names: ['a', 'b'], server: { stateCheckIntervalMs: 1000 } });
  const { a, b } = cluster;
  const operator = new Operator(() => cluster.machines, cluster.scheduler);
  await cluster.run(6000);
  await cluster.settle(operator.remove(b).then(() => operator.add(b)));
  cluster.isSplit = true;
  b.renew({ ...alone(b), initialClusterToken: 'another' });
  await start(cluster, b);
  await writeMany(cluster, 'k', b);
  await cluster.run(20_000);
  await cluster.put('later', a);
});
