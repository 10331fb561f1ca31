import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { callOnce } from '../call.js';
import { benchDirectory, remoteDirectory } from '../directories.js';
import { revisionOf } from './history.js';
import { measuresOf, type Row, type RowBench } from './row.js';

/** What Kubernetes' own load test of etcd writes: three writers, 200 pods a second each. */
const WRITERS = 3;
const INTERVAL_MS = 5;
const PREFIX = '/registry/pods/';
const PREFIX_END = Buffer.from('/registry/pods0');
const PODS = 5000;
const POD_BYTES = 3000;
/**
 * A run has so many periods: 150 s each in ten minutes, as in that test. Between two of them, a compaction removes
 * what is older than one.
 */
const PERIODS = 4;

/** What is at work beside the writers; it goes on until `isOver`, and resolves to the answers or events it got. */
type Company = (bench: RowBench, isOver: () => boolean) => Promise<number>;

interface PodsShape {
  readonly name: string;
  readonly beside: string;
  readonly flags?: () => string[];
  readonly company?: Company;
}

/**
 * The same calls again and again, on connections that are opened anew for each so many. These clients would run on
 * other machines, so they take no core from the server and the writers.
 */
async function repeat(
  bench: RowBench,
  isOver: () => boolean,
  job: { connections: number; path: string; bodies: Buffer[]; requests: number },
): Promise<number> {
  const { connections, path, requests } = job;
  const bodies = job.bodies.map((body) => body.toString('base64'));
  let served = 0;
  while (!isOver()) {
    const { count } = await bench.load(
      {
        kind: 'unary',
        givesWay: true,
        connections,
        streams: 1,
        limit: { requests },
        workload: { kind: 'fixed', path, bodies, minResponseBytes: 1 },
      },
      false,
    );
    served += count;
  }
  return served;
}

const range = (request: Parameters<typeof KV.methods.range.request.encode>[0]) => ({
  path: KV.methods.range.path,
  bodies: [KV.methods.range.request.encode(request)],
});

const listsEverything: Company = (bench, isOver) =>
  repeat(bench, isOver, {
    ...range({ key: Buffer.from(PREFIX), rangeEnd: PREFIX_END }),
    connections: 4,
    requests: 100,
  });

const connectsAtOnce: Company = (bench, isOver) =>
  repeat(bench, isOver, {
    ...range({ key: Buffer.from(PREFIX) }),
    connections: 1000,
    requests: 1000,
  });

const keepsAlive: Company = async (bench, isOver) => {
  const { leaseGrant, leaseKeepAlive } = Lease.methods;
  const id = 7n;
  await callOnce(bench.server.clientPort, leaseGrant, { id, ttl: 3600 });
  return repeat(bench, isOver, {
    path: leaseKeepAlive.path,
    bodies: [leaseKeepAlive.request.encode({ id })],
    connections: 50,
    requests: 20_000,
  });
};

const watchesThePast: Company = async (bench, isOver) => {
  const events = bench.size(500_000, 5000);
  let served = 0;
  while (!isOver()) {
    const { count } = await bench.load(
      {
        kind: 'resume',
        givesWay: true,
        connections: 1,
        streamsPerConnection: 1,
        watchersPerStream: 1,
        prefix: '/past/',
        prefixEnd: '/past0',
        startRevision: 2,
        eventsPerWatcher: events,
      },
      false,
    );
    served += count;
  }
  return served;
};

const SHAPES: readonly PodsShape[] = [
  { name: 'pods', beside: 'alone' },
  {
    name: 'pods-backup',
    beside: 'with a continuous backup to another disk',
    flags: () => [`--backup-url=file://${remoteDirectory()}`],
  },
  {
    name: 'pods-audit',
    beside: 'with an audit log',
    flags: () => [`--audit-log=${join(benchDirectory(), 'audit.log')}`],
  },
  {
    name: 'pods-lists',
    beside: 'while 4 clients list all pods again and again',
    company: listsEverything,
  },
  {
    name: 'pods-connections',
    beside: 'while 1,000 connections are opened at once, again and again',
    company: connectsAtOnce,
  },
  { name: 'pods-keep-alives', beside: 'beside a flood of keep-alives', company: keepsAlive },
  {
    name: 'pods-past',
    beside: 'while a watcher gets 500,000 old events, again and again',
    company: watchesThePast,
  },
];

const until = (momentMs: number): Promise<void> => setTimeout(Math.max(0, momentMs - Date.now()));

/** Compacts what is older than a part of the measured time, as an API server does. */
async function compactRegularly(bench: RowBench, isOver: () => boolean): Promise<void> {
  const { warmupMs, durationMs } = bench.settings;
  const beganMs = Date.now();
  const periodMs = (warmupMs + durationMs) / PERIODS;
  let revision = await revisionOf(bench);
  let compacted = 0;
  for (let elapsed = 1; elapsed < PERIODS && !isOver(); elapsed++) {
    await until(beganMs + elapsed * periodMs);
    // An API server keeps the last period's history; the past is what one of the rows watches. In a short run,
    // nothing may have been written since the last time.
    if (revision > compacted) {
      await callOnce(bench.server.clientPort, KV.methods.compact, { revision });
      compacted = revision;
    }
    revision = await revisionOf(bench);
  }
}

function podsRow({ name, beside, flags, company }: PodsShape): Row {
  return {
    name,
    title: `pods written 600 times a second, ${beside}`,
    description: `${WRITERS} clients put pods of ${POD_BYTES} B, one every ${INTERVAL_MS} ms each, over ${PODS} keys, with ${company === watchesThePast ? 'no' : PERIODS - 1} compactions meanwhile; ${beside}.`,
    ...(flags !== undefined && { only: 'kvorum' as const }),
    async run(bench) {
      const server = await bench.startServer({ flags: flags?.() ?? [] });
      if (company === watchesThePast)
        await bench.fill('/past/', 1000, 100, bench.size(500_000, 5000));
      await bench.fill(PREFIX, PODS, POD_BYTES);
      let isDone = false;
      const isOver = (): boolean => isDone;
      const others = Promise.all([
        company === watchesThePast ? undefined : compactRegularly(bench, isOver),
        company?.(bench, isOver),
      ]);
      const { warmupMs, durationMs } = bench.settings;
      const result = await bench.load({
        kind: 'unary',
        connections: WRITERS,
        streams: 1,
        intervalMs: INTERVAL_MS,
        workload: { kind: 'put', prefix: PREFIX, keys: PODS, valueBytes: POD_BYTES },
        limit: { warmupMs, durationMs },
      });
      isDone = true;
      const [, greedyServed] = await others;
      return {
        ...measuresOf(result),
        maxUs: result.maxUs,
        ...(greedyServed !== undefined && { greedyServed }),
        peakMegabytes: server.memory.peakMegabytes,
      };
    },
  };
}

/** What the writers of a Kubernetes cluster notice of backups, of the audit log, and of greedy clients. */
export const PODS_ROWS: Row[] = SHAPES.map(podsRow);
