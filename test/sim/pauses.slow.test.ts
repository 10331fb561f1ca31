/** For how long writes stand still, in virtual time and with the default timeouts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { Cluster, KV } from '../../src/proto/generated/etcdserverpb.js';
import { sized } from '../support/size.js';
import { SimClient } from './client.js';
import type { SimMachine } from './member.js';
import { scenarioOf } from './scenario.js';
import { Simulation } from './simulation.js';

const RUNS = sized({ quick: 1, full: 20 });
const ELECTION_MS = 1000;
const CALM = {
  members: 3,
  writers: 1,
  longestPauseMs: 400,
  readers: [],
  loadMs: 0,
  server: {
    electionTicks: 10,
    preVote: true,
    strictReconfigCheck: false,
    snapshotCount: 10_000,
  },
};

interface Roles {
  readonly leader: SimMachine;
  readonly follower: SimMachine;
  /** Of the third member. */
  readonly client: SimClient;
}

/** The longest time without an acknowledged write, for a client that gives up after `timeoutMs`. */
async function longestPauseMs(seed: number, timeoutMs: number, act: (roles: Roles) => unknown) {
  const scenario = scenarioOf(seed, CALM);
  const simulation = new Simulation({ seed, scenario, loggerOf: () => silentLogger });
  await simulation.recover();
  const { machines, scheduler } = simulation;
  const leader = machines.find(({ server }) => server?.isLeader);
  const [follower, third] = machines.filter((machine) => machine !== leader);
  assert.ok(leader && follower && third);
  const client = new SimClient(third, scheduler);
  const times = [scheduler.nowMs];
  const write = (): void => {
    client
      .call(KV.methods.put, { key: Buffer.from('probe') }, { timeoutMs })
      .then(() => times.push(scheduler.nowMs))
      .catch(() => {})
      .then(() => scheduler.after(20, write));
  };
  write();
  act({ leader, follower, client });
  await scheduler.run(4 * ELECTION_MS);
  times.push(scheduler.nowMs);
  return Math.max(...times.map((atMs, index) => atMs - (times[index - 1] ?? atMs)));
}

function testPause(
  what: string,
  limitMs: number,
  timeoutMs: number,
  act: (roles: Roles) => unknown,
) {
  test(`when ${what}, writes pause for less than ${limitMs} ms`, async () => {
    for (let run = 1; run <= RUNS; run++) {
      // With these seeds, no member is preferred as the leader.
      const pauseMs = await longestPauseMs(3 * run, timeoutMs, act);
      assert.ok(pauseMs < limitMs, `${pauseMs} ms in run ${run}`);
    }
  });
}

testPause('the leader is stopped', ELECTION_MS, 60_000, ({ leader }) =>
  leader.server?.leadership.transferOnStop().then(() => leader.stop()),
);
testPause('the leader is removed', ELECTION_MS, 60_000, ({ leader, client }) =>
  client.call(Cluster.methods.memberRemove, { id: leader.server?.memberId }),
);
testPause("a follower's disk hangs", 100, 60_000, ({ follower }) => follower.disk.hang());
testPause("the leader's disk hangs", 2 * ELECTION_MS, 200, ({ leader }) => leader.disk.hang());
