/** What the loads of this benchmark share: a clock with a limit, and calls from this process. */
import { setTimeout } from 'node:timers/promises';
import type { LoadConnection } from '../load/connection.js';
import { RangeCounter } from '../load/range-counter.js';
import { streamOn } from '../load/single-call.js';
import { endOfPrefix } from '../load/workloads.js';
import type { Measures } from '../measures.js';
import { exactCpuMsOf } from '../processes.js';
import type { RowBench } from '../rows/row.js';
import type { BenchServer } from '../server.js';

/** Twice what etcd needs for the longest load on a busy machine. */
const LIMIT_MS = 90_000;
/** A store has work left after it was filled. */
const SETTLE_MS = 1000;
const PUTS_PER_CALL = 100;

export interface Work {
  run(): Promise<unknown>;
  /** Says how far it has got, for the message if it does not end. */
  describeProgress(): string;
}

/** @throws if the work does not end in time. The caller then ends it by closing its connections. */
export async function withinLimit(work: Work): Promise<void> {
  const ended = new AbortController();
  const late = setTimeout(LIMIT_MS, undefined, { signal: ended.signal }).then(() => {
    throw new Error(`not done after ${LIMIT_MS / 1000} s: ${work.describeProgress()}`);
  });
  try {
    await Promise.race([work.run(), late]);
  } finally {
    ended.abort();
  }
}

/** The time that the work takes, and the CPU time of these servers meanwhile. */
export async function timeWork(servers: readonly BenchServer[], work: Work): Promise<Measures> {
  const readCpuMs = (): number => servers.reduce((sum, { pid }) => sum + exactCpuMsOf(pid), 0);
  const [cpuMs, ownCpu, startMs] = [readCpuMs(), process.cpuUsage(), performance.now()];
  await withinLimit(work);
  const tookMs = performance.now() - startMs;
  const { user, system } = process.cpuUsage(ownCpu);
  return {
    workSeconds: tookMs / 1000,
    cpuSeconds: (readCpuMs() - cpuMs) / 1000,
    generatorBusyPercent: (user + system) / 10 / tookMs,
  };
}

export function settle(bench: RowBench): Promise<void> {
  return setTimeout(bench.size(SETTLE_MS, 0));
}

/** Creates keys with tiny values, in transactions. */
export async function fillKeys(bench: RowBench, prefix: string, keys: number): Promise<void> {
  await bench.load({
    kind: 'unary',
    connections: 1,
    streams: 8,
    workload: { kind: 'bulk', prefix, keys, valueBytes: 4, putsPerCall: PUTS_PER_CALL },
    limit: { requests: keys / PUTS_PER_CALL },
  });
}

export function rangeOf(prefix: string): { key: Buffer; rangeEnd: Buffer } {
  return { key: Buffer.from(prefix), rangeEnd: Buffer.from(endOfPrefix(prefix)) };
}

/** Sends an encoded RangeRequest. Rejects unless the answer has so many keys. */
export async function list(client: LoadConnection, request: Buffer, keys: number): Promise<void> {
  const counter = new RangeCounter(false);
  await streamOn(client, '/etcdserverpb.KV/Range', request, counter.data);
  if (counter.keys !== keys) throw new Error(`a list has ${counter.keys} of ${keys} keys`);
}

/** Each client repeats the call until its connection is closed. Rejects when a call fails. */
export function keepCalling(
  clients: readonly LoadConnection[],
  call: (client: LoadConnection, index: number) => Promise<void>,
): Promise<never> {
  return Promise.race(
    clients.map(async (client, index): Promise<never> => {
      for (;;) await call(client, index);
    }),
  );
}
