/** Three simulated members, and a steady load that times its calls. */
import assert from 'node:assert/strict';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../sim/client.js';
import type { SimMachine } from '../sim/member.js';
import type { SimOptions } from '../sim/server-options.js';
import { SimCluster, type SimClusterOptions } from '../start/sim-cluster.js';

export const MIB = 2 ** 20;
/** Upkeep at the usual pace, so that long scenes are quick. */
const SELDOM = {
  snapshotCount: 500,
  checkpointDueBytes: MIB,
  walSegmentBytes: MIB,
  scrubIntervalMs: 0,
};
/** A member that misses a second of writes needs a snapshot. */
export const SHORT_LOG = {
  snapshotCount: 20,
  snapshotCatchupEntries: 1,
  walSegmentBytes: 2048,
  maxWals: 1,
};
export const key = Buffer.from('key');
export const serverOf = (machine: SimMachine) => machine.server ?? assert.fail(machine.name);

export async function start(server: Partial<SimOptions> = {}, rest: SimClusterOptions = {}) {
  const usual = { electionTicks: 10, preVote: true, maxUnappliedBytes: 8 * MIB, ...SELDOM };
  const cluster = await SimCluster.serving({ ...rest, server: { ...usual, ...server } });
  await cluster.run(2000);
  const { machines, scheduler } = cluster;
  const [leader, follower, third] = machines.toSorted(
    (a, b) => Number(b.server?.isLeader) - Number(a.server?.isLeader),
  ) as [SimMachine, SimMachine, SimMachine];
  const at = (machine: SimMachine) => new SimClient(machine, scheduler);
  /** Writes and reads every 20 ms, at the members that `targets` names then. Resolves to the times that the calls took. */
  async function load(durationMs: number, targets: () => SimMachine[], sizeBytes = 10) {
    const calls: Promise<number>[] = [];
    for (let passedMs = 0; passedMs < durationMs; passedMs += 20) {
      const startMs = scheduler.nowMs;
      for (const client of targets().map(at)) {
        const put = client.call(KV.methods.put, { key, value: Buffer.alloc(sizeBytes) });
        for (const call of [put, client.call(KV.methods.range, { key, keysOnly: true })]) {
          calls.push(call.then(() => scheduler.nowMs - startMs).catch(() => Infinity));
        }
      }
      await cluster.run(20);
    }
    const tookMs = (await cluster.settle(Promise.all(calls))).sort((a, b) => a - b);
    return { medianMs: tookMs[tookMs.length >> 1] ?? 0, longestMs: tookMs.at(-1) ?? 0 };
  }
  const serving = () => machines.filter(({ server }) => server?.isOutOfService === false);
  return { cluster, leader, follower, third, at, load, serving };
}
