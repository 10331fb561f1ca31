/** Without faults, no request depends on a heartbeat or on a retry. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { SimCluster } from '../start/sim-cluster.js';
import { sized } from '../support/size.js';
import { SimClient } from './client.js';
import type { SimMachine } from './member.js';

const RUNS = sized({ quick: 1, full: 10 });
const REQUESTS = sized({ quick: 60, full: 300 });
/** Rare heartbeats, so that a request that needs one stands out. Reads are repeated after 500 ms. */
const TICK_MS = 1000;
/** A message takes up to 2 ms of virtual time, and a write to the disk 1 ms. */
const LIMIT_MS = 30;

/** Writes and reads at one member, with pauses both shorter and longer than a round trip. */
async function longestWaitMs(cluster: SimCluster, machine: SimMachine, longestPauseMs: number) {
  const { scheduler, dice } = cluster;
  const client = new SimClient(machine, scheduler);
  const request = { key: Buffer.from('key') };
  let longestMs = 0;
  for (let count = 0; count < REQUESTS; count++) {
    await scheduler.sleep(dice.exponential([0.1, longestPauseMs]));
    const beganMs = scheduler.nowMs;
    if (dice.chance(50)) await client.call(KV.methods.put, request);
    else await client.call(KV.methods.range, request);
    longestMs = Math.max(longestMs, scheduler.nowMs - beganMs);
  }
  return longestMs;
}

for (const [kind, options] of [
  ['three members', { names: ['a', 'b', 'c'] }],
  ['two members and a witness', { names: ['a', 'b'], hasWitness: true }],
  ['five members', { names: ['a', 'b', 'c', 'd', 'e'] }],
] as const) {
  test(`among ${kind}, no write or read waits for a timer`, async () => {
    for (let seed = 1; seed <= RUNS; seed++) {
      const server = {
        fewerMessages: true,
        tickMs: TICK_MS,
        electionTicks: 10,
        snapshotCount: 100_000,
        checkpointDueBytes: 2 ** 26,
        logMemoryBytes: 2 ** 22,
      };
      const cluster = await SimCluster.serving({ ...options, seed, server });
      for (const longestPauseMs of [5, 300]) {
        const clients = cluster.machines.map((each) =>
          longestWaitMs(cluster, each, longestPauseMs),
        );
        const waitMs = Math.max(...(await cluster.settle(Promise.all(clients))));
        assert.ok(waitMs < LIMIT_MS, `${waitMs} ms with seed ${seed}`);
      }
    }
  });
}
