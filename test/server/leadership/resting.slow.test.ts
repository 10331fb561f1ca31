/** The leadership stays where it is, and an idle cluster says little. In virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Message, MessageType, reportOf } from '../../../src/raft/index.js';
import type { SimMachine } from '../../sim/member.js';
import { serverOf, start } from '../sick-scene.js';

type Scene = Awaited<ReturnType<typeof start>>;

const HEARTBEATS: MessageType[] = [MessageType.heartbeat, MessageType.heartbeatResponse];
const transferCount = ({ cluster }: Scene): number =>
  cluster.log.filter((line) => line.includes('transferring the leadership')).length;

async function stutter({ cluster }: Scene, machine: SimMachine, stopsMs: number, runsMs: number) {
  for (let passedMs = 0; passedMs < 80_000; passedMs += stopsMs + runsMs) {
    machine.pause();
    await cluster.run(stopsMs);
    machine.resume();
    await cluster.run(runsMs);
  }
}

for (const [stopsMs, runsMs] of [
  [700, 20],
  [2000, 300],
  [4000, 3000],
] as const) {
  test(`a follower that stops for ${stopsMs} ms and runs for ${runsMs} moves nobody, and stays in service`, async () => {
    const scene = await start();
    await stutter(scene, scene.follower, stopsMs, runsMs);
    assert.equal(transferCount(scene), 0);
    assert.ok(!scene.cluster.log.some((line) => line.includes('out of service')));
  });
}

test('a member with a priority that stutters does not take over', async () => {
  const scene = await start();
  const { follower } = scene;
  follower.configure({ leaderPriority: 5 });
  follower.kill();
  await scene.cluster.run(1000);
  follower.start();
  await scene.cluster.run(1000);
  await stutter(scene, follower, 2000, 8000);
  assert.equal(transferCount(scene), 0);
});

test('a cut that follows the leadership moves it once, and again when the member has been well', async () => {
  const scene = await start();
  const { cluster, leader, follower, third } = scene;
  cluster.network.cutSilently(leader.name, follower.name);
  await cluster.until(() => serverOf(third).isLeader);
  cluster.network.healAll();
  cluster.network.cutSilently(third.name, follower.name);
  await cluster.run(90_000);
  assert.equal(transferCount(scene), 1);
  cluster.network.healAll();
  await cluster.run(30_000);
  cluster.network.cutSilently(third.name, follower.name);
  await cluster.run(3000);
  assert.ok(serverOf(leader).isLeader);
});

test('a transfer for a link that an operator undoes is made again', async () => {
  const { cluster, leader, follower, third } = await start();
  cluster.network.cutSilently(leader.name, follower.name);
  await cluster.until(() => serverOf(third).isLeader);
  await cluster.run(3000);
  await cluster.lead(leader);
  await cluster.run(12_000);
  assert.ok(serverOf(third).isLeader);
});

test('a member that is cut off link by link moves nobody', async () => {
  const scene = await start();
  const { cluster, leader, follower, third } = scene;
  cluster.network.cutSilently(leader.name, follower.name);
  await cluster.run(1100);
  cluster.network.cutSilently(third.name, follower.name);
  await cluster.run(20_000);
  assert.equal(transferCount(scene), 0);
});

test('an idle cluster reports once in an election timeout, and in each tick while a member is silent', async () => {
  const { cluster, leader, follower, third } = await start();
  const [leaderId, thirdId] = [leader, third].map((machine) => serverOf(machine).memberId);
  const reports: Message[] = [];
  cluster.network.loses = (message) => {
    if (HEARTBEATS.includes(message.type) && reportOf(message)) reports.push(message);
    return false;
  };
  const counts = (): number[] => {
    const all = reports.splice(0);
    return [all.filter(({ to }) => to === thirdId), all.filter(({ from }) => from === thirdId)].map(
      ({ length }) => length,
    );
  };
  await cluster.run(10_000);
  assert.deepEqual(counts(), [10, 10]);
  follower.pause();
  await cluster.run(1000);
  assert.equal(serverOf(third).raft.health.of(serverOf(follower).memberId)?.isHeard, false);
  counts();
  await cluster.run(1000);
  assert.deepEqual(counts(), [10, 10]);
  assert.equal(serverOf(third).leaderId, leaderId);
});
