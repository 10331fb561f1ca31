/** Bad links and slow disks in virtual time: who leads, who serves, and what operators see. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { Findings } from '../../../src/findings/index.js';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { type Message, MessageType } from '../../../src/raft/index.js';
import { Health } from '../../../src/server/leadership/health.js';
import type { SimMachine } from '../../sim/member.js';
import { key, SHORT_LOG, serverOf, start } from '../sick-scene.js';

const LARGE_BYTES = 4000;
const OF_LINKS = ['link_broken', 'no_commits', 'out_of_service'];

async function startWatched() {
  const scene = await start();
  const { cluster } = scene;
  const all = new Map(
    cluster.machines.map((machine) => {
      const findings = new Findings({ server: serverOf(machine), logger: silentLogger });
      findings.start();
      return [machine, findings];
    }),
  );
  const reportOf = (machine: SimMachine) => all.get(machine)?.report() ?? assert.fail();
  return {
    ...scene,
    reportOf,
    findingsOf: (machine: SimMachine) =>
      reportOf(machine).findings.flatMap(({ name, detail }) =>
        OF_LINKS.includes(name) ? `${name}: ${detail}` : [],
      ),
    wrongMtu(one: SimMachine, ...others: SimMachine[]): void {
      for (const { name } of others) {
        cluster.network.loseLarge(one.name, name);
        cluster.network.loseLarge(name, one.name);
      }
    },
  };
}

test('all members name the link of one that gets no entries, and why that is out of service', async () => {
  const { cluster, leader, follower, third, load, wrongMtu, findingsOf, reportOf } =
    await startWatched();
  wrongMtu(follower, leader, third);
  await load(20_000, () => [third], LARGE_BYTES);
  const link = `link_broken: between ${leader.name} and ${follower.name}, only small messages pass`;
  assert.deepEqual([leader, third, follower].map(findingsOf), [
    [link],
    [link],
    ['out_of_service: its link to the leader does not work', link],
  ]);
  for (const machine of [leader, third])
    assert.match(
      JSON.stringify(reportOf(machine).findings),
      /out of service: its link to the leader/,
    );
  cluster.network.healAll();
  await cluster.run(12_000);
  assert.deepEqual(cluster.machines.flatMap(findingsOf), []);
});

test('both ends of a cut link name it, also after the leadership has moved', async () => {
  const { cluster, leader, follower, third, findingsOf } = await startWatched();
  cluster.network.cutSilently(leader.name, follower.name);
  await cluster.run(20_000);
  assert.ok(serverOf(third).isLeader);
  assert.deepEqual([leader, follower].flatMap(findingsOf), [
    `link_broken: ${leader.name} cannot connect to ${follower.name}`,
    `link_broken: ${follower.name} cannot connect to ${leader.name}`,
  ]);
});

test('a member that has stopped, or whose disk hangs, has no broken link', async () => {
  const { leader, follower, third, load, findingsOf } = await startWatched();
  follower.disk.hang();
  await load(12_000, () => [leader]);
  assert.deepEqual([leader, follower].flatMap(findingsOf), []);
  follower.disk.heal();
  third.kill();
  await load(12_000, () => [leader]);
  assert.deepEqual([leader, follower].flatMap(findingsOf), []);
});

test('all members report a cluster that commits nothing', async () => {
  const { cluster, leader, follower, third, load, wrongMtu, findingsOf, reportOf } =
    await startWatched();
  wrongMtu(leader, follower, third);
  wrongMtu(follower, third);
  await load(15_000, () => [leader], LARGE_BYTES);
  for (const machine of cluster.machines) {
    assert.match(findingsOf(machine).join(), /^no_commits: for \d+ s,link_broken: between/);
    assert.equal(reportOf(machine).verdict, '3 of 3 members; nothing is committed, so writes fail');
  }
  cluster.network.healAll();
  await cluster.run(12_000);
  assert.deepEqual(cluster.machines.flatMap(findingsOf), []);
});

test('a member that is out of service returns when the others are gone', async () => {
  const { cluster, leader, follower, third, at, load, wrongMtu } = await startWatched();
  await load(20, () => [leader]);
  wrongMtu(follower, leader, third);
  await load(10_000, () => [third], LARGE_BYTES);
  for (const machine of [leader, third]) machine.kill();
  await cluster.run(6000);
  assert.ok(serverOf(follower).isOutOfService);
  await cluster.run(3000);
  assert.ok(!serverOf(follower).isOutOfService);
  const range = at(follower).call(KV.methods.range, { key, serializable: true });
  assert.equal((await cluster.settle(range)).count, 1);
});

test('a leader that stops passes over a member whose idle disk hangs', async () => {
  for (const role of ['follower', 'third'] as const) {
    const { cluster, leader, [role]: hung } = await start();
    hung.disk.hang();
    await cluster.settle(serverOf(leader).leadership.transferOnStop());
    const leaders = cluster.machines.filter(({ server }) => server?.isLeader);
    assert.ok(leaders.length === 1 && !leaders.includes(leader) && !leaders.includes(hung));
    assert.ok(!cluster.log.some((line) => line.includes('transfer failed')));
  }
});

for (const flushMs of [600, 800]) {
  test(`a leader that stops is followed after one vote, if all flushes take ${flushMs} ms`, async () => {
    const { cluster, leader, load } = await start();
    for (const { disk } of cluster.machines) disk.flushMs = flushMs;
    await load(3000, () => [leader]);
    const { term } = serverOf(leader);
    await cluster.settle(serverOf(leader).leadership.transferOnStop());
    const successor = cluster.machines.find(({ server }) => server?.isLeader) ?? assert.fail();
    assert.deepEqual([successor === leader, serverOf(successor).term], [false, term + 1]);
  });
}

test('a leader with a wrong MTU hands over to members that send no reports', async (context) => {
  const { sending } = Health.prototype;
  context.mock.method(Health.prototype, 'sending', function (this: Health, message: Message) {
    return message.type === MessageType.heartbeat ? sending.call(this, message) : message;
  });
  const { leader, follower, third, load, wrongMtu } = await startWatched();
  wrongMtu(leader, follower, third);
  await load(9000, () => [leader], LARGE_BYTES);
  assert.ok(!serverOf(leader).isLeader);
  assert.ok((await load(1000, () => [follower, third], LARGE_BYTES)).longestMs < 50);
});

test('a member that the leader does not hear leaves service, but not while its log advances', async () => {
  const { cluster, leader, follower, third, load } = await start();
  for (const { name } of [leader, third]) cluster.network.silence(follower.name, name);
  await load(8000, () => [leader]);
  assert.equal(serverOf(follower).raft.driver.lastIndex, serverOf(leader).raft.driver.lastIndex);
  assert.ok(!serverOf(follower).isOutOfService);
  await cluster.run(8000);
  assert.ok(serverOf(follower).isOutOfService);
  await load(20, () => [leader]);
  await cluster.run(1000);
  assert.ok(serverOf(follower).isOutOfService, 'it returns only when it is heard');
});

test('a snapshot that a wrong MTU has kept back for minutes follows soon after the repair', async () => {
  const { cluster, leader, follower, third, load } = await start(SHORT_LOG);
  for (const { name } of [leader, third]) cluster.network.loseLarge(name, follower.name);
  await load(3000, () => [leader], LARGE_BYTES);
  const failureCount = () => cluster.log.filter((line) => line.includes('failed to send a')).length;
  // The next pause would be more than a minute.
  for (let seconds = 0; failureCount() < 7; seconds++) {
    assert.ok(seconds < 600, 'no snapshot fails');
    await cluster.run(1000);
  }
  cluster.network.healAll();
  await cluster.run(15_000);
  assert.equal(serverOf(follower).appliedIndex, serverOf(leader).appliedIndex);
});

test('a long interval between batches of the store does not keep a member with a hung disk in service', async () => {
  const { follower, third, load } = await start({
    backendBatchIntervalMs: 60_000,
    backendBatchLimit: 10_000,
    maxUnappliedBytes: 100_000,
  });
  follower.disk.hang();
  await load(8000, () => [third], 1000);
  assert.ok(serverOf(follower).isOutOfService);
});

test('a member whose link was bad, and then cut, stays in service when all is repaired', async () => {
  for (const seed of [1, 2, 3]) {
    const { cluster, leader, follower, third, load } = await start({}, { seed });
    for (const { name } of [leader, third]) cluster.network.silence(follower.name, name);
    await cluster.run(10_000);
    for (const { name } of [leader, third]) cluster.network.cutSilently(follower.name, name);
    await load(12_000, () => [leader]);
    cluster.network.healAll();
    await load(5000, () => [leader]);
    assert.equal(cluster.log.filter((line) => line.includes('is out of service')).length, 1);
  }
});

test('the last report of a member does not outlast its return to etcd', async (context) => {
  const { cluster, leader, follower, third, load, wrongMtu, serving } = await startWatched();
  const { memberId } = serverOf(follower);
  wrongMtu(follower, leader, third);
  await load(10_000, () => [third], LARGE_BYTES);
  assert.ok(serverOf(leader).raft.isOutOfService(memberId));
  const { sending } = Health.prototype;
  context.mock.method(Health.prototype, 'sending', function (this: Health, message: Message) {
    return message.from === memberId ? message : sending.call(this, message);
  });
  cluster.network.healAll();
  await cluster.until(() => serving().includes(follower));
  await cluster.run(2000);
  assert.ok(!serverOf(leader).raft.isOutOfService(memberId));
});

test('under a leader that sends no reports, the others do not blame the disk for a bad link', async (context) => {
  context.mock.method(Health.prototype, 'sending', (message: Message) => message);
  const { leader, follower, third, load, wrongMtu } = await startWatched();
  wrongMtu(follower, leader, third);
  await load(12_000, () => [third], LARGE_BYTES);
  assert.equal(serverOf(third).raft.outOfServiceCause(serverOf(follower).memberId), 'link');
});

test('a vote that waits long for its disk starts no further election', async () => {
  for (const seed of [1, 2, 3]) {
    const { cluster, leader, follower } = await start({}, { seed });
    const { term } = serverOf(leader);
    for (const { disk } of cluster.machines) disk.flushMs = 900;
    // The votes wait behind a test of the WAL.
    for (const machine of cluster.machines) serverOf(machine).raft.tests.ask();
    serverOf(leader).raft.driver.transferLeader(serverOf(follower).memberId);
    await cluster.run(6000);
    assert.deepEqual([serverOf(follower).isLeader, serverOf(follower).term], [true, term + 1]);
  }
});

test('a killed leader is followed after one vote, if all flushes take 300 ms', async () => {
  for (const seed of [1, 2, 3]) {
    const { cluster, leader, follower, third } = await start({}, { seed });
    const { term } = serverOf(leader);
    for (const { disk } of cluster.machines) disk.flushMs = 300;
    leader.kill();
    await cluster.run(1000);
    const successor = [follower, third].map(serverOf).find(({ isLeader }) => isLeader);
    assert.equal(successor?.term, term + 1);
  }
});
