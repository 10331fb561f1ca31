/** Timed calls from this process: turns are too short to start and warm up a generator for each. */
import { randomBytes, randomInt } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { Histogram } from '../load/histogram.js';
import { callOn } from '../load/single-call.js';
import type { Member } from './cluster.js';

type Call = () => Promise<unknown>;

const KEYS = 1000;
/** Values are slices of it, and do not compress. */
const NOISE = randomBytes(1 << 24);
/** Callers that begin together would stay together, as one batch. */
const STAGGER_MS = 50;

const randomKey = (): Buffer => Buffer.from(`/bench/${randomInt(KEYS)}`);

export function put({ client }: Member, valueBytes = 256): Promise<unknown> {
  const { path, request } = KV.methods.put;
  const offset = randomInt(NOISE.length - valueBytes);
  const value = NOISE.subarray(offset, offset + valueBytes);
  return callOn(client, path, request.encode({ key: randomKey(), value }));
}

/** A linearizable read of one key. */
export function read({ client }: Member): Promise<unknown> {
  const { path, request } = KV.methods.range;
  return callOn(client, path, request.encode({ key: Buffer.from('/bench/0') }));
}

export async function timeInto(latencies: Histogram, call: Call): Promise<void> {
  const startMs = performance.now();
  await call();
  latencies.add((performance.now() - startMs) * 1000);
}

/** Each caller makes its next call when the last one is answered. */
export async function closedLoad(
  callers: number,
  durationMs: number,
  call: Call,
): Promise<Histogram> {
  const latencies = new Histogram();
  const endMs = performance.now() + durationMs;
  const loops = Array.from({ length: callers }, async (_, index) => {
    await setTimeout((STAGGER_MS * index) / callers);
    do await timeInto(latencies, call);
    while (performance.now() < endMs);
  });
  await Promise.all(loops);
  return latencies;
}

/** A fixed number of calls at random moments, whether or not earlier ones were answered. */
export async function openLoad(
  callsPerSecond: number,
  durationMs: number,
  call: Call,
): Promise<Histogram> {
  const latencies = new Histogram();
  const startMs = performance.now();
  const length = Math.ceil((callsPerSecond * durationMs) / 1000);
  const momentsMs = Float64Array.from({ length }, () => startMs + Math.random() * durationMs);
  const calls: Promise<unknown>[] = [];
  const failures: unknown[] = [];
  for (const dueMs of momentsMs.sort()) {
    const waitMs = dueMs - performance.now();
    if (waitMs > 0) await setTimeout(waitMs);
    calls.push(timeInto(latencies, call).catch((error: unknown) => failures.push(error)));
  }
  await Promise.all(calls);
  if (failures.length > 0) throw failures[0];
  return latencies;
}
