import { setTimeout } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { callMethod } from '../call.js';
import { ControlPlane, type Resource, type Update } from '../load/control-plane.js';
import { listOn } from '../load/list-load.js';
import { type Measures, median, medians } from '../measures.js';
import { memoryHeld } from '../memory-held.js';
import { cpuSecondsOf, idleCpuMs } from '../processes.js';
import type { BenchServer } from '../server.js';
import type { Row, RowBench } from './row.js';

/** API servers write it, and compact up to their previous write. */
const COMPACTION_KEY = Buffer.from('compact_rev_key');
const UPDATES_PER_READ = 4;
const UPDATES_PER_LEASE = 5000;
/** Short beside the spells in which a shared machine is slow, long beside a compaction and its list. */
const TURN_MS = 4000;
/** After a turn, so that the writes which a server has put off do not meet the next one. */
const REST_MS = 1000;
/** Fills caches and compiles code, without the heap of a saturated server. */
const WARMUP = { speed: 2.5, turns: 12, turnsPerCompaction: 6 };
const SETTLE_TURNS = 2;
/** 12,000 updates, as between two compactions of the warm-up. */
const PERIOD_TURNS = 15;
/** With the period's own, a median of seven. */
const MORE_COMPACTIONS = 6;
const IDLE_SECONDS = 10;

/** What API servers do beside their updates. */
export async function afterUpdate(
  plane: ControlPlane,
  { number, key, revision }: Update,
): Promise<void> {
  if (number % UPDATES_PER_READ === 0) {
    const { kvs } = await callMethod(plane.client(number + 1), KV.methods.range, { key });
    if ((kvs[0]?.modRevision ?? 0) < revision) throw new Error(`a stale read of ${key}`);
  }
  if (number % UPDATES_PER_LEASE === 0) await plane.grantLease();
}

interface Turn {
  readonly startMs: number;
  /** When the last answer and event had come. */
  readonly endMs: number;
  readonly memory: Measures;
  /** What all members had used before it. */
  readonly cpuSecondsBefore: number;
}

/** The load of one cluster, which comes in turns. */
class TurnLoad {
  readonly #bench: RowBench;
  readonly #members: readonly BenchServer[];
  readonly #plane: ControlPlane;
  readonly #pods: Resource;
  #compactions = 0;
  #lastRevision = 0;

  constructor(
    bench: RowBench,
    members: readonly BenchServer[],
    plane: ControlPlane,
    pods: Resource,
  ) {
    this.#bench = bench;
    this.#members = members;
    this.#plane = plane;
    this.#pods = pods;
  }

  take({ compacts = false, speed = 1, restMs = REST_MS } = {}): Promise<Turn> {
    const bench = this.#bench;
    const durationMs = bench.size(TURN_MS, 500);
    return bench.inTurn(async () => {
      const cpuSecondsBefore = this.#members.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
      const startMs = performance.now();
      this.#plane.speed = speed;
      this.#plane.startUpdates();
      const [memory] = await Promise.all([
        memoryHeld(this.#members, durationMs),
        compacts && setTimeout(durationMs / 4).then(() => this.#compactAndList()),
      ]);
      await this.#plane.stopUpdates();
      const endMs = performance.now();
      await setTimeout(bench.size(restMs, 0));
      return { startMs, endMs, memory, cpuSecondsBefore };
    });
  }

  async #compactAndList(): Promise<void> {
    const client = this.#plane.client(++this.#compactions);
    const revision = this.#lastRevision;
    const { header } = await callMethod(client, KV.methods.put, { key: COMPACTION_KEY });
    if (revision > 0) await callMethod(client, KV.methods.compact, { revision });
    this.#lastRevision = header?.revision ?? 0;
    await listOn(client, { ...this.#pods, limit: 500 });
  }
}

async function warmUp(bench: RowBench, load: TurnLoad): Promise<void> {
  for (let turn = 0; turn < bench.size(WARMUP.turns, 1); turn++) {
    const compacts = turn % WARMUP.turnsPerCompaction === 0;
    await load.take({ compacts, speed: WARMUP.speed, restMs: 0 });
  }
  for (let turn = 0; turn < bench.size(SETTLE_TURNS, 0); turn++) await load.take();
}

/**
 * 1. A period: one turn with a compaction, then quiet ones. It gives CPU time and memory.
 * 2. More turns with a compaction, for their p99 alone: so many compactions would distort the CPU time.
 * 3. All clusters are idle.
 */
async function measure(
  bench: RowBench,
  members: readonly BenchServer[],
  plane: ControlPlane,
  load: TurnLoad,
): Promise<Measures> {
  const first = await load.take({ compacts: true });
  const period = [first];
  while (period.length < bench.size(PERIOD_TURNS, 2)) period.push(await load.take());
  const next = await load.take({ compacts: true });
  const compacting = [first, next];
  while (compacting.length <= bench.size(MORE_COMPACTIONS, 1)) {
    compacting.push(await load.take({ compacts: true }));
  }
  // An empty turn begins when the others have had their last one.
  await bench.inTurn(async () => {});
  await setTimeout(bench.size(2000, 0));
  const idleCpuMsPerSecond = await idleCpuMs(
    members.map(({ pid }) => pid),
    bench.size(IDLE_SECONDS, 1),
  );

  const all = await plane.latenciesBetween(first.startMs, next.startMs);
  const quiet = await plane.latenciesBetween(first.endMs, next.startMs);
  const ofCompactions = await Promise.all(
    compacting.map(({ startMs, endMs }) => plane.latenciesBetween(startMs, endMs)),
  );
  // Work between the turns counts. Mere idling does not, or the figure would grow with the number of servers.
  const loadedMs = period.reduce((sum, { startMs, endMs }) => sum + endMs - startMs, 0);
  const pausedSeconds = (next.startMs - first.startMs - loadedMs) / 1000;
  const cpuMs =
    (next.cpuSecondsBefore - first.cpuSecondsBefore) * 1000 - pausedSeconds * idleCpuMsPerSecond;
  return {
    ...medians(period.map(({ memory }) => memory)),
    p50Us: quiet.quantileUs(0.5),
    p99Us: all.quantileUs(0.99),
    quietP99Us: quiet.quantileUs(0.99),
    compactionP99Us: median(ofCompactions.map((latencies) => latencies.quantileUs(0.99))),
    cpuSecondsPer1000: cpuMs / all.count,
    idleCpuMsPerSecond,
  };
}

/** Pods, leases and events, with 200 updates a second in all. */
export function smallClusterResources(bench: RowBench): [pods: Resource, ...others: Resource[]] {
  const keys = (full: number): number => bench.size(full, 100);
  const pods = {
    prefix: '/registry/pods/',
    keys: keys(3000),
    valueBytes: 4000,
    updatesPerSecond: 70,
  };
  return [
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
}

async function run(bench: RowBench): Promise<Measures> {
  const members = await bench.inTurn(() => bench.startTlsCluster());
  const resources = smallClusterResources(bench);
  const [pods] = resources;
  const ports = members.map(({ clientPort }) => clientPort);
  return ControlPlane.run(
    {
      ...bench.targetOfJobs(),
      ports,
      resources,
      fillStreams: 3,
      scheduleFill: (fill) => bench.inTurn(fill),
      afterUpdate,
    },
    async (plane) => {
      await plane.stopUpdates();
      const load = new TurnLoad(bench, members, plane, pods);
      await warmUp(bench, load);
      return measure(bench, members, plane, load);
    },
  );
}

/** What the store of a small control plane costs. */
export const SMALL_CLUSTER_ROWS: Row[] = [
  {
    name: 'small-cluster',
    title: 'three members, mutual TLS, 200 transactions a second (memory of one)',
    description:
      'Each of three members has a client that updates, reads and watches leases, pods and events: 200 transactions a second in all, at random moments. The clusters take turns of 4 s, some with a compaction and a list. CPU time is that of all members, memory that of one.',
    maxRounds: 1,
    takesTurns: true,
    run,
  },
];
