/** How many round trips a request takes, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { SimCluster, type SimClusterOptions } from '../start/sim-cluster.js';
import { SimClient } from './client.js';
import type { SimMachine } from './member.js';

const ROUND_TRIP_MS = 60;
const request = { key: Buffer.from('key') };
const put = (client: SimClient) => client.call(KV.methods.put, request);
const read = (client: SimClient) => client.call(KV.methods.range, request);

async function distantCluster(options: SimClusterOptions = {}) {
  const server = {
    tickMs: 1000,
    electionTicks: 10,
    batchesInFlight: 8,
    snapshotCount: 100_000,
    checkpointDueBytes: 2 ** 26,
    logMemoryBytes: 2 ** 22,
    maxUnappliedBytes: 2 ** 30,
    walSegmentBytes: 2 ** 26,
    backendBatchLimit: 10_000,
  };
  const cluster = await SimCluster.serving({ ...options, server });
  await cluster.run(5000);
  cluster.network.delayMs = () => ROUND_TRIP_MS / 2;
  const { scheduler, dice, machines } = cluster;
  const leader = machines.find((each) => each.server?.isLeader) ?? assert.fail();
  /** The most round trips that one of five calls takes. */
  const roundTrips = async (machine: SimMachine, call: (client: SimClient) => Promise<unknown>) => {
    let longestMs = 0;
    for (let count = 0; count < 5; count++) {
      await scheduler.sleep(dice.below(ROUND_TRIP_MS));
      const beganMs = scheduler.nowMs;
      await call(new SimClient(machine, scheduler));
      longestMs = Math.max(longestMs, scheduler.nowMs - beganMs);
    }
    // A quarter is allowed for disks and batches.
    return Math.ceil(longestMs / ROUND_TRIP_MS - 0.25);
  };
  const countsOf = async (clients: Promise<number>[]) => [
    ...new Set(await cluster.settle(Promise.all(clients))),
  ];
  return { machines, leader, roundTrips, countsOf };
}

for (const [kind, options] of [
  ['three members', {}],
  ['two members and a witness', { names: ['a', 'b'], hasWitness: true }],
] as const) {
  test(`among ${kind}, each answers writes and reads in one round trip`, async () => {
    const { machines, roundTrips, countsOf } = await distantCluster(options);
    const clients = machines.flatMap((each) => [roundTrips(each, put), roundTrips(each, read)]);
    assert.deepEqual(await countsOf(clients), [1]);
  });
}

test('a busy leader answers in one round trip', async () => {
  const { leader, roundTrips, countsOf } = await distantCluster();
  assert.deepEqual(await countsOf(Array.from({ length: 200 }, () => roundTrips(leader, put))), [1]);
});

test('among five members, a follower waits for the commit index', async () => {
  const { machines, leader, roundTrips, countsOf } = await distantCluster({ names: [...'abcde'] });
  const followers = machines.filter((each) => each !== leader);
  assert.deepEqual(await countsOf(followers.map((each) => roundTrips(each, put))), [2]);
});
