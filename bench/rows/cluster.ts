import { setTimeout } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { measureFailovers } from '../../test/cluster/support/failover.js';
import { callOnce } from '../call.js';
import { hasFailed } from '../call-log.js';
import { median } from '../measures.js';
import { idleCpuMs, memoryOf, wakeUpsOf } from '../processes.js';
import { SteadyClient } from '../steady-client.js';
import { MeasuringWindow } from '../window.js';
import { measuresOf, type Row } from './row.js';
import { SHAPES, warmupOf } from './shapes.js';

const VALUE_BYTES = 256;
const KEYS = 100_000;
const KILLS = 20;
/** What a start leaves behind gets this long to settle. */
const SETTLE_MS = 5000;
const IDLE_SECONDS = 8;

/** Three members on one machine; the CPU time and the memory are those of all three. */
export const CLUSTER_ROWS: Row[] = [
  ...SHAPES.map(
    ({ name, connections, streams }): Row => ({
      name: `cluster-put-${name}`,
      title: `three members: Put through the leader, ${connections}×${streams}`,
      description: `Values of ${VALUE_BYTES} B put over ${KEYS} keys through the leader of three members.`,
      async run(bench) {
        const servers = await bench.startCluster();
        bench.aimAt(await servers.cluster.waitForLeader());
        const result = await bench.load({
          kind: 'unary',
          connections,
          streams,
          workload: { kind: 'put', prefix: '/bench/', keys: KEYS, valueBytes: VALUE_BYTES },
          limit: {
            warmupMs: warmupOf({ connections, streams }, bench.settings.warmupMs),
            durationMs: bench.settings.durationMs,
          },
        });
        return { ...measuresOf(result), peakMegabytes: servers.peakMegabytes };
      },
    }),
  ),
  {
    name: 'cluster-range-follower-64x16',
    title: 'three members: linearizable Range through a follower, 64×16',
    description: `One key of ${VALUE_BYTES} B read linearizably through a follower of three members by h2load.`,
    async run(bench) {
      const servers = await bench.startCluster();
      const follower = await servers.cluster.follower();
      bench.aimAt(follower);
      const key = Buffer.from('/bench/one');
      const value = Buffer.alloc(VALUE_BYTES, 'v');
      await callOnce(follower.clientPort, KV.methods.put, { key, value });
      const response = await callOnce(follower.clientPort, KV.methods.range, { key });
      const result = await bench.h2load({
        path: KV.methods.range.path,
        message: KV.methods.range.request.encode({ key }),
        responseBytes: KV.methods.range.response.encode(response).length + 5,
        connections: 64,
        streams: 16,
        warmupMs: bench.settings.warmupMs,
        durationMs: bench.settings.durationMs,
      });
      return { ...measuresOf(result), peakMegabytes: servers.peakMegabytes };
    },
  },
  {
    name: 'cluster-idle',
    title: 'three fresh members without requests',
    description: `CPU time and wake-ups of all three members in ${IDLE_SECONDS} s of heartbeats alone, and the memory of one.`,
    async run(bench) {
      const servers = await bench.startCluster();
      const { pid, otherPids } = servers.target(await servers.cluster.waitForLeader());
      const pids = [pid, ...otherPids];
      const total = (read: (pid: number) => number): number =>
        pids.reduce((sum, each) => sum + read(each), 0);
      await setTimeout(bench.size(SETTLE_MS, 500));
      const seconds = bench.size(IDLE_SECONDS, 1);
      const window = new MeasuringWindow(pid, bench.profile);
      const wakeUpsBefore = total(wakeUpsOf);
      const idleCpuMsPerSecond = await idleCpuMs(pids, seconds);
      const wakeUpsPerSecond = (total(wakeUpsOf) - wakeUpsBefore) / seconds;
      window.close();
      const memberMegabytes = total((each) => memoryOf(each).residentMegabytes) / pids.length;
      return { idleCpuMsPerSecond, wakeUpsPerSecond, memberMegabytes };
    },
  },
  {
    name: 'failover',
    title: 'three members: kill -9 of the leader',
    description: `${KILLS} times: the time from the kill to the next acknowledged write of a client that keeps trying all members with deadlines of 100 ms, and the failed calls of a client at each other member, with 30 writes and 30 reads a second and no retries; default timeouts.`,
    maxRounds: 1,
    async run(bench) {
      const { cluster } = await bench.startCluster();
      const timesMs: number[] = [];
      let failedCalls = 0;
      for (let kill = 0; kill < bench.size(KILLS, 2); kill++) {
        const others = cluster.others(await cluster.waitForLeader());
        const clients = others.map(({ client }) => new SteadyClient(client));
        try {
          timesMs.push(...(await measureFailovers(cluster, 1)));
        } finally {
          await Promise.all(clients.map((client) => client.stop()));
        }
        failedCalls += clients.flatMap(({ calls }) => calls).filter(hasFailed).length;
      }
      return {
        failoverMedianMs: median(timesMs),
        failoverWorstMs: Math.max(...timesMs),
        failedCalls,
      };
    },
  },
];
