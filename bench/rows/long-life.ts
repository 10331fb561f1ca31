import { setTimeout } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { callMethod } from '../call.js';
import { type Cost, CostMeter } from '../cost.js';
import { storeMegabytes } from '../device.js';
import { formatNumber } from '../format.js';
import { ControlPlane } from '../load/control-plane.js';
import { type Measures, median, medians } from '../measures.js';
import { revisionOf } from './history.js';
import { largeClusterLoad, podsOf } from './large-cluster.js';
import type { Row, RowBench } from './row.js';

/** Changes as many pods as a cluster of 250 nodes does in the five minutes between two compactions. */
const PERIOD_MS = 15_000;
const SAMPLES_PER_PERIOD = 15;
/** The first compaction of etcd can stall writes for longer than its request timeout of 7 s. */
const RETRY_FOR_MS = 60_000;

/** The updates before a physical compaction, and those that are measured with it. */
const PHYSICAL = { historyMs: 30_000, periodMs: 20_000 };

interface Period extends Cost {
  p50Us: number;
  p99Us: number;
  maxUs: number;
  /** The largest sample. */
  diskMegabytes: number;
  memory: Measures;
}

async function compact(bench: RowBench, plane: ControlPlane, physical = false): Promise<void> {
  const revision = await revisionOf(bench);
  await plane.untilWatched();
  await callMethod(plane.client(0), KV.methods.compact, { revision, physical });
}

/** Samples the server's disk space and memory until `endMs`. */
async function sample(
  bench: RowBench,
  endMs: number,
): Promise<Pick<Period, 'diskMegabytes' | 'memory'>> {
  const { server } = bench;
  const memories: Measures[] = [];
  let diskMegabytes = 0;
  for (let left = bench.size(SAMPLES_PER_PERIOD, 2); left > 0; left--) {
    diskMegabytes = Math.max(diskMegabytes, await storeMegabytes(server.dataPath));
    const { residentMegabytes, anonymousMegabytes } = server.memory;
    memories.push({ residentMegabytes, anonymousMegabytes });
    await setTimeout(Math.max(0, (endMs - performance.now()) / left));
  }
  return { diskMegabytes, memory: medians(memories) };
}

/** The periods follow a fixed schedule, so that both servers get the same number of updates. */
async function runPeriods(
  bench: RowBench,
  plane: ControlPlane,
  meter: CostMeter,
  count: number,
): Promise<Period[]> {
  const periodMs = bench.size(PERIOD_MS, 500);
  const periods: Period[] = [];
  let startMs = performance.now();
  // Period 0 is not counted: it makes the history that the first compaction removes.
  for (let number = 0; number <= count; number++, startMs += periodMs) {
    const [samples] = await Promise.all([
      sample(bench, startMs + periodMs),
      number > 0 && compact(bench, plane),
    ]);
    const [writes, cost] = await Promise.all([
      plane.latenciesOfLast((performance.now() - startMs) / 1000),
      meter.lap(),
    ]);
    const period = {
      ...samples,
      ...cost,
      p50Us: writes.quantileUs(0.5),
      p99Us: writes.quantileUs(0.99),
      maxUs: writes.maxUs,
    };
    report(number > 0 ? `period ${number}` : 'without a compaction', period);
    if (number > 0) periods.push(period);
  }
  return periods;
}

/** Means hide whether the server has reached a steady state. */
function report(title: string, figures: Cost | Period): void {
  const parts = [
    `${formatNumber(figures.writtenMegabytes)} MB written`,
    `${formatNumber(figures.cpuSeconds)} s of CPU`,
  ];
  if ('p99Us' in figures) {
    const { residentMegabytes, anonymousMegabytes } = figures.memory;
    parts.push(
      `p99 ${formatNumber(figures.p99Us / 1000)} ms`,
      `longest ${formatNumber(figures.maxUs / 1000)} ms`,
      `${formatNumber(figures.diskMegabytes)} MB on disk`,
      `${formatNumber(residentMegabytes)} MB of memory (${formatNumber(anonymousMegabytes)} anonymous)`,
    );
  }
  console.error(`  ${title}: ${parts.join(', ')}`);
}

/** The work that follows the last period belongs to the periods. */
function summarize(periods: readonly Period[], rest: Cost): Measures {
  const perPeriod = (name: keyof Cost): number =>
    periods.reduce((sum, period) => sum + period[name], rest[name]) / periods.length;
  return {
    ...medians(periods.map(({ memory }) => memory)),
    periodWrittenMegabytes: perPeriod('writtenMegabytes'),
    periodCpuSeconds: perPeriod('cpuSeconds'),
    periodP50Us: median(periods.map(({ p50Us }) => p50Us)),
    periodP99Us: median(periods.map(({ p99Us }) => p99Us)),
    longestWriteUs: Math.max(...periods.map(({ maxUs }) => maxUs)),
    largestDiskMegabytes: Math.max(...periods.map(({ diskMegabytes }) => diskMegabytes)),
  };
}

async function longLife(bench: RowBench, pods: number, periodCount: number): Promise<Measures> {
  const meter = await CostMeter.start(await bench.startServer());
  const fill: Measures = {};
  const afterFill = async (): Promise<void> => {
    const cost = await meter.lapUntilIdle();
    report('the fill', cost);
    fill.fillWrittenMegabytes = cost.writtenMegabytes;
    fill.fillCpuSeconds = cost.cpuSeconds;
  };
  const load = largeClusterLoad(bench, podsOf(bench.size(pods, 600)));
  return ControlPlane.run({ ...load, afterFill, retryForMs: RETRY_FOR_MS }, async (plane) => {
    const periods = await runPeriods(bench, plane, meter, bench.size(periodCount, 2));
    await plane.stopUpdates();
    const rest = await meter.lapUntilIdle();
    report('until idle', rest);
    return { ...fill, ...summarize(periods, rest), retriedWrites: plane.retriedWrites };
  });
}

async function physicalCompaction(bench: RowBench): Promise<Measures> {
  const meter = await CostMeter.start(await bench.startServer());
  const load = largeClusterLoad(bench, podsOf(bench.size(150_000, 600)));
  const afterFill = async (): Promise<void> => void (await meter.lapUntilIdle());
  return ControlPlane.run({ ...load, afterFill, retryForMs: RETRY_FOR_MS }, async (plane) => {
    await setTimeout(bench.size(PHYSICAL.historyMs, 500));
    await meter.lap();
    const startMs = performance.now();
    const elapsedSeconds = (): number => (performance.now() - startMs) / 1000;
    await compact(bench, plane, true);
    const compactionSeconds = elapsedSeconds();
    const during = await plane.latenciesOfLast(Math.max(1, compactionSeconds));
    await setTimeout(Math.max(0, startMs + bench.size(PHYSICAL.periodMs, 500) - performance.now()));
    const writes = await plane.latenciesOfLast(elapsedSeconds());
    await plane.stopUpdates();
    const { writtenMegabytes, cpuSeconds } = await meter.lapUntilIdle();
    return {
      compactionSeconds,
      duringP99Us: during.quantileUs(0.99),
      periodP99Us: writes.quantileUs(0.99),
      periodWrittenMegabytes: writtenMegabytes,
      periodCpuSeconds: cpuSeconds,
    };
  });
}

/** What Kubernetes' writes and compactions cost in the long run, with all freeing of space. */
export const LONG_LIFE_ROWS: Row[] = [
  {
    name: 'long-life',
    title: '100,000 pods, 717 updates a second, a compaction every 15 s',
    description:
      'The load of large-cluster with 100,000 pods: the fill, then 16 periods of 15 s that each begin with a compaction. Bytes and CPU time count until the server is idle.',
    maxRounds: 1,
    run: (bench) => longLife(bench, 100_000, 16),
  },
  {
    name: 'long-life-25000',
    title: '25,000 pods, 717 updates a second, a compaction every 15 s',
    description:
      'As long-life with a quarter of the pods and 8 periods: if a compaction costs what it removes, a period costs the same.',
    maxRounds: 1,
    only: 'kvorum',
    run: (bench) => longLife(bench, 25_000, 8),
  },
  {
    name: 'physical-compaction',
    title: '150,000 pods, 717 updates a second, one physical compaction',
    description:
      'The load of large-cluster: the fill, 30 s of updates, and a period of 20 s that begins with a physical compaction. Bytes and CPU time count until the server is idle.',
    maxRounds: 1,
    run: physicalCompaction,
  },
];
