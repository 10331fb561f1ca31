import { setTimeout } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { callMethod } from '../call.js';
import type { LoadConnection } from '../load/connection.js';
import { ControlPlane, type Resource, type Update } from '../load/control-plane.js';
import { listOn } from '../load/list-load.js';
import { type Measures, median } from '../measures.js';
import { memoryHeld } from '../memory-held.js';
import { exactCpuMsOf } from '../processes.js';
import type { BenchServer } from '../server.js';
import { MeasuringWindow } from '../window.js';
import type { Row, RowBench } from './row.js';

/** API servers write it, and compact up to their previous write. */
const COMPACTION_KEY = Buffer.from('compact_rev_key');
const UPDATES_PER_READ = 4;
const UPDATES_PER_LEASE = 5000;
/** With the times below, the second compaction falls into the middle of the measured window. */
const UPDATES_PER_COMPACTION = 12_000;
/** Fills caches and compiles code, without the heap of a saturated server. */
const WARMUP_SPEED = 2.5;
const WARMUP_MS = 60_000;
const SETTLE_MS = 10_000;
const MEASURED_MS = 40_000;
const IDLE_SECONDS = 10;

/** What API servers do beside their updates. */
function chores(
  bench: RowBench,
  pods: Resource,
): (plane: ControlPlane, update: Update) => Promise<void> {
  let lastRevision = 0;
  let lastRound = Promise.resolve();
  const compactAndList = async (client: LoadConnection): Promise<void> => {
    const { header } = await callMethod(client, KV.methods.put, { key: COMPACTION_KEY });
    if (lastRevision > 0) await callMethod(client, KV.methods.compact, { revision: lastRevision });
    lastRevision = header?.revision ?? 0;
    await listOn(client, { ...pods, limit: 500 });
  };
  return async (plane, { number, key, revision }) => {
    if (number % UPDATES_PER_READ === 0) {
      const { kvs } = await callMethod(plane.client(number + 1), KV.methods.range, { key });
      if ((kvs[0]?.modRevision ?? 0) < revision) throw new Error(`a stale read of ${key}`);
    }
    if (number % UPDATES_PER_LEASE === 0) await plane.grantLease();
    const period = number / bench.size(UPDATES_PER_COMPACTION, 150);
    if (!Number.isInteger(period)) return;
    // A compaction that a later one overtakes is refused.
    lastRound = lastRound.then(() => compactAndList(plane.client(period)));
    await lastRound;
  };
}

/** Of all members in the median second, since a rare job may fall into so short a time. */
async function idleCpuMs(members: readonly BenchServer[], seconds: number): Promise<number> {
  const usedMs = (): number => members.reduce((sum, { pid }) => sum + exactCpuMsOf(pid), 0);
  const samples: number[] = [];
  while (samples.length < seconds) {
    const beforeMs = usedMs();
    await setTimeout(1000);
    samples.push(usedMs() - beforeMs);
  }
  return median(samples);
}

async function measure(
  bench: RowBench,
  members: readonly BenchServer[],
  plane: ControlPlane,
): Promise<Measures> {
  plane.speed = WARMUP_SPEED;
  await setTimeout(bench.size(WARMUP_MS, 300));
  plane.speed = 1;
  await setTimeout(bench.size(SETTLE_MS, 0));
  const otherPids = members.slice(1).map(({ pid }) => pid);
  const window = new MeasuringWindow(bench.server.pid, false, otherPids);
  const beganMs = performance.now();
  const memory = await memoryHeld(members, bench.size(MEASURED_MS, 1000));
  const { cpuSeconds } = window.close();
  const latencies = await plane.latenciesOfLast((performance.now() - beganMs) / 1000);
  await plane.stopUpdates();
  await setTimeout(bench.size(2000, 0));
  return {
    ...memory,
    p50Us: latencies.quantileUs(0.5),
    p99Us: latencies.quantileUs(0.99),
    cpuSecondsPer1000: (cpuSeconds * 1000) / latencies.count,
    idleCpuMsPerSecond: await idleCpuMs(members, bench.size(IDLE_SECONDS, 1)),
  };
}

async function run(bench: RowBench): Promise<Measures> {
  const members = await bench.startTlsCluster();
  const keys = (full: number): number => bench.size(full, 100);
  const pods = {
    prefix: '/registry/pods/',
    keys: keys(3000),
    valueBytes: 4000,
    updatesPerSecond: 70,
  };
  const resources: Resource[] = [
    pods,
    { prefix: '/registry/leases/', keys: keys(500), valueBytes: 500, updatesPerSecond: 90 },
    {
      prefix: '/registry/events/',
      keys: keys(5000),
      valueBytes: 700,
      updatesPerSecond: 40,
      isLeased: true,
    },
  ];
  const ports = members.map(({ clientPort }) => clientPort);
  return ControlPlane.run(
    { ...bench.targetOfJobs(), ports, resources, fillStreams: 3, afterUpdate: chores(bench, pods) },
    (plane) => measure(bench, members, plane),
  );
}

/** What the store of a small control plane costs. */
export const SMALL_CLUSTER_ROWS: Row[] = [
  {
    name: 'small-cluster',
    title: 'three members, mutual TLS, 200 transactions a second (memory of one)',
    description:
      'Each of three members has a client that updates, reads and watches leases, pods and events: 200 transactions a second in all, at random moments. CPU time is that of all members, memory that of one.',
    maxRounds: 1,
    run,
  },
];
