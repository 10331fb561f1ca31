import { setTimeout } from 'node:timers/promises';
import { Inspect } from '../../src/proto/generated/kvorumpb.js';
import type { Row } from './row.js';

const PREFIX = '/bench/';
const KEYS = 1_000_000;
const VALUE_BYTES = 256;
/** What runs behind the last answer (flushes, merges of files) gets this long to settle. */
const SETTLE_MS = 3000;

interface UsageShape {
  readonly name: string;
  readonly title: string;
  readonly load: string;
  readonly pauseMs?: number;
}

const USAGE_SHAPES: readonly UsageShape[] = [
  {
    name: 'usage-calm',
    title: 'about 1,000 puts/s while 1,000,000 keys are counted by prefix',
    load: 'puts by 64 clients, each 60 ms after the answer to its last one, which is what large Kubernetes clusters write',
    pauseMs: 60,
  },
  {
    name: 'usage',
    title: 'Put, 16×4 with pauses, while 1,000,000 keys are counted by prefix',
    load: 'puts by 64 clients, each 10 ms after the answer to its last one, which is five times what large Kubernetes clusters write',
    pauseMs: 10,
  },
  {
    name: 'usage-saturated',
    title: 'Put, 16×4, while 1,000,000 keys are counted by prefix',
    load: 'puts on 16×4 without a pause',
  },
];

/** What a count of everything in the store does to those who write meanwhile. */
export const USAGE_ROWS: Row[] = USAGE_SHAPES.map(({ name, title, load, ...pace }) => ({
  name,
  title,
  description: `1,000,000 keys of 256 B, all right below one prefix; then ${load}: for a time, until Inspect.Usage has answered, and for a time after it.`,
  only: 'kvorum',
  maxRounds: 3,
  async run(bench) {
    const server = await bench.startServer();
    const keys = bench.size(KEYS, 50_000);
    await bench.fill(PREFIX, keys, VALUE_BYTES);
    await setTimeout(bench.size(SETTLE_MS, 200));
    const { path, request } = Inspect.methods.usage;
    const { before, during } = await bench.loadAroundCall({
      kind: 'around-call',
      connections: 16,
      streams: 4,
      ...pace,
      workload: { kind: 'put', prefix: PREFIX, keys, valueBytes: VALUE_BYTES },
      call: { path, body: request.encode({ descend: true }).toString('base64') },
      warmupMs: bench.settings.warmupMs,
      besideMs: bench.settings.durationMs,
    });
    const beforePerSecond = before.count / before.seconds;
    const duringPerSecond = during.count / during.seconds;
    return {
      beforePerSecond,
      duringPerSecond,
      throughputShare: duringPerSecond / beforePerSecond,
      beforeP99Us: before.p99Us,
      duringP99Us: during.p99Us,
      beforeMaxUs: before.maxUs,
      duringMaxUs: during.maxUs,
      usageSeconds: during.seconds,
      peakMegabytes: server.memory.peakMegabytes,
    };
  },
}));
