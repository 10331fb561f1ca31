import { setTimeout } from 'node:timers/promises';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { deviceWrittenBytes, evictFromPageCache } from '../device.js';
import { ControlPlane, type ControlPlaneOptions, type Resource } from '../load/control-plane.js';
import type { KeySet } from '../load/jobs.js';
import { runListJob } from '../load/list-load.js';
import type { Measures } from '../measures.js';
import { memoryHeld } from '../memory-held.js';
import { withMemoryPeak } from '../memory-peak.js';
import type { Row, RowBench } from './row.js';

const NODES = 5000;
const CLIENTS = 3;
const SMALL_PAGE = 500;
const LARGE_PAGE = 10_000;
/** What the fill left behind gets this long to settle. */
const SETTLE_MS = 30_000;
/** The same for a store that is filled in seconds. */
const SHORT_SETTLE_MS = 5000;
const STEADY_MS = 5000;
const AFTER_LIST_MS = 50_000;
/**
 * Quick runs share the machine with tests. There the full rate saturates the server, and the history grows so fast that
 * its snapshot takes minutes.
 */
const QUICK_SPEED = 0.1;

export function podsOf(keys: number): Resource {
  return { prefix: '/registry/pods/', keys, valueBytes: 6000, updatesPerSecond: 200 };
}

/** The objects and updates of 5,000 nodes, for the row's server. */
export function largeClusterLoad(bench: RowBench, pods: Resource): ControlPlaneOptions {
  const { clientPort: port } = bench.server;
  const keys = bench.size(NODES, 100);
  const resources: Resource[] = [
    pods,
    { prefix: '/registry/minions/', keys, valueBytes: 10_000, updatesPerSecond: 17 },
    { prefix: '/registry/leases/', keys, valueBytes: 500, updatesPerSecond: 500 },
  ];
  const ports = Array.from({ length: CLIENTS }, () => port);
  return { port, ports, resources, fillStreams: 128, speed: bench.size(1, QUICK_SPEED) };
}

async function underLoad(
  bench: RowBench,
  pods: Resource,
  settleMs: number,
  work: (plane: ControlPlane) => Promise<Measures>,
): Promise<Measures> {
  await bench.startServer();
  return ControlPlane.run(largeClusterLoad(bench, pods), async (plane) => {
    await setTimeout(bench.size(settleMs, 100));
    return work(plane);
  });
}

async function pagedLists(bench: RowBench, pods: KeySet, plane: ControlPlane): Promise<Measures> {
  const small = await bench.phase('pages of 500', { kind: 'list', ...pods, limit: SMALL_PAGE });
  const large = await bench.phase('pages of 10,000', { kind: 'list', ...pods, limit: LARGE_PAGE });
  const writes = await plane.latenciesOfLast(large.seconds);
  return {
    smallPagesSeconds: small.seconds,
    largePagesSeconds: large.seconds,
    listWritesP50Us: writes.quantileUs(0.5),
    listWritesP99Us: writes.quantileUs(0.99),
    generatorBusyPercent: (large.generatorCpuSeconds * 100) / large.seconds,
  };
}

async function streamedList(bench: RowBench, pods: KeySet): Promise<Measures> {
  const { seconds } = await bench.phase('RangeStream', { kind: 'list', ...pods, isStream: true });
  return { streamSeconds: seconds };
}

async function snapshot(bench: RowBench, pods: KeySet): Promise<Measures> {
  const { dataPath } = bench.server;
  const { path } = Maintenance.methods.snapshot;
  const beforeBytes = await deviceWrittenBytes(dataPath);
  const { seconds } = await bench.phase('snapshot', {
    kind: 'unary',
    connections: 1,
    streams: 1,
    workload: { kind: 'fixed', path, bodies: [''], minResponseBytes: pods.keys * pods.valueBytes },
    limit: { requests: 1 },
  });
  const writtenBytes = (await deviceWrittenBytes(dataPath)) - beforeBytes;
  return { snapshotSeconds: seconds, snapshotWrittenMegabytes: writtenBytes / 1e6 };
}

async function wholeList(bench: RowBench, pods: KeySet): Promise<Measures> {
  const { server } = bench;
  const [{ seconds }, peak] = await withMemoryPeak(server.pid, () =>
    bench.phase('list without a limit', { kind: 'list', ...pods }),
  );
  await setTimeout(bench.size(AFTER_LIST_MS, 100));
  return {
    wholeListSeconds: seconds,
    wholeListPeakMegabytes: peak.totalMegabytes,
    wholeListAnonymousMegabytes: peak.anonymousMegabytes,
    afterListResidentMegabytes: server.memory.residentMegabytes,
    afterListAnonymousMegabytes: server.memory.anonymousMegabytes,
  };
}

async function coldList(bench: RowBench, pods: KeySet): Promise<Measures> {
  const { server } = bench;
  await server.stop();
  await evictFromPageCache(server.dataPath);
  const beganMs = performance.now();
  await server.start();
  // In this process, so that the start of a generator is not in the time.
  await runListJob({
    kind: 'list',
    ...pods,
    limit: LARGE_PAGE,
    ...bench.targetOfJobs(),
    profile: false,
  });
  return { coldListSeconds: (performance.now() - beganMs) / 1000 };
}

/** Large reads from the store of a cluster of 5,000 nodes, which goes on writing. */
export const LARGE_CLUSTER_ROWS: Row[] = [
  {
    name: 'large-cluster',
    title: '5,000 nodes, 150,000 pods, 717 updates a second',
    description:
      '150,000 pods of 6 KB, 5,000 nodes of 10 KB and 5,000 leases of 500 B get 200, 17 and 500 updates a second, which three clients watch. Meanwhile: lists of the pods in pages and by RangeStream, a snapshot, a list without a limit. Then a start with a cold page cache.',
    maxRounds: 1,
    async run(bench) {
      const pods = podsOf(bench.size(150_000, 1500));
      const loaded = await underLoad(bench, pods, SETTLE_MS, async (plane) => ({
        ...(await memoryHeld([bench.server], bench.size(STEADY_MS, 500))),
        ...(await pagedLists(bench, pods, plane)),
        ...(await streamedList(bench, pods)),
        ...(await snapshot(bench, pods)),
        ...(await wholeList(bench, pods)),
      }));
      return { ...loaded, ...(await coldList(bench, pods)) };
    },
  },
  {
    name: 'large-cluster-15000',
    title: '5,000 nodes, 15,000 pods, 717 updates a second',
    description:
      'The paged lists of large-cluster with a tenth of the pods: a linear list takes a tenth of the time.',
    maxRounds: 1,
    run(bench) {
      const pods = podsOf(bench.size(15_000, 600));
      return underLoad(bench, pods, SETTLE_MS, (plane) => pagedLists(bench, pods, plane));
    },
  },
  {
    name: 'first-list',
    title: 'first list of 10,000 pods, 717 updates a second',
    description:
      'Under the load of large-cluster, a server that has never listed anything lists 10,000 pods in pages of 500.',
    minRounds: 5,
    run(bench) {
      const pods = podsOf(bench.size(10_000, 600));
      return underLoad(bench, pods, SHORT_SETTLE_MS, async () => {
        const list = await bench.phase('pages of 500', {
          kind: 'list',
          ...pods,
          limit: SMALL_PAGE,
        });
        return { smallPagesSeconds: list.seconds };
      });
    },
  },
];
