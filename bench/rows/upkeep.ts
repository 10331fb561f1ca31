import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { Cluster, KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../../test/support/etcd-client.js';
import { callOnce } from '../call.js';
import { CostMeter, untilIdle } from '../cost.js';
import { storeMegabytes } from '../device.js';
import type { Measures } from '../measures.js';
import type { BenchServer } from '../server.js';
import { revisionOf } from './history.js';
import type { Row, RowBench } from './row.js';

const PREFIX = '/upkeep/';
const MB = 1e6;
const PATIENT = { timeoutMs: 600_000 };
const CHANGES = 20;
const WRITE_INTERVAL_MS = 200;

async function compact(bench: RowBench): Promise<void> {
  const request = { revision: await revisionOf(bench), physical: true };
  await callOnce(bench.server.clientPort, KV.methods.compact, request, PATIENT);
}

async function deleteAndCompact(bench: RowBench): Promise<void> {
  const range = { key: Buffer.from(PREFIX), rangeEnd: Buffer.from('/upkeep0') };
  await callOnce(bench.server.clientPort, KV.methods.deleteRange, range, PATIENT);
  await compact(bench);
}

async function compactFewChanges(bench: RowBench): Promise<Measures> {
  const { server } = bench;
  await bench.fill('/changed/', 1, 256, CHANGES);
  await untilIdle(server);
  const meter = await CostMeter.start(server);
  const startMs = performance.now();
  await compact(bench);
  const compactionSeconds = (performance.now() - startMs) / 1000;
  return { compactionSeconds, ...(await compactionCost(meter)) };
}

async function compactionCost(meter: CostMeter): Promise<Measures> {
  const { cpuSeconds, writtenMegabytes } = await meter.lapUntilIdle();
  return { compactionCpuSeconds: cpuSeconds, compactionWrittenMegabytes: writtenMegabytes };
}

/** From adding a learner until it has the newest revision. */
async function join(bench: RowBench): Promise<number> {
  const revision = await revisionOf(bench);
  const startMs = performance.now();
  const { clientPort } = bench.server;
  // In an idle cluster, a learner of etcd 3.7 that has got a snapshot may never begin to serve.
  const put = () => callOnce(clientPort, KV.methods.put, { key: Buffer.from('/joining') });
  const writer = setInterval(() => put().catch(() => {}), WRITE_INTERVAL_MS);
  const learner = await bench.server
    .startLearner((peerUrls) =>
      callOnce(clientPort, Cluster.methods.memberAdd, { peerUrls, isLearner: true }),
    )
    .finally(() => clearInterval(writer));
  try {
    const status = () => callOnce(learner.clientPort, Maintenance.methods.status, {}, PATIENT);
    while (((await status()).header?.revision ?? 0) < revision) await setTimeout(20);
    return (performance.now() - startMs) / 1000;
  } finally {
    await learner.kill();
    await learner.remove();
  }
}

/** The pauses of V8's full collections, as `--trace-gc` tells them. */
function fullCollectionsMs({ logPath }: BenchServer): number[] {
  const lines = readFileSync(logPath, 'utf8').matchAll(/Mark-Compact.*? MB, ([\d.]+) \//g);
  return [...lines].map(([, pauseMs]) => Number(pauseMs));
}

async function upkeep(bench: RowBench, keys: number, valueBytes: number): Promise<Measures> {
  const isNode = bench.contender.name === 'kvorum';
  const server = await bench.startServer({ nodeArguments: isNode ? ['--trace-gc'] : [] });
  await bench.fill(PREFIX, keys, valueBytes);
  const collections = isNode ? { fullCollectionMs: Math.max(0, ...fullCollectionsMs(server)) } : {};
  const compaction = await compactFewChanges(bench);
  await server.kill();
  const restartSeconds = await server.start();
  const restartResidentMegabytes = server.memory.residentMegabytes;
  await untilIdle(server);
  const joinSeconds = await join(bench);
  return { ...collections, ...compaction, restartSeconds, restartResidentMegabytes, joinSeconds };
}

/** The keys of `upkeep-large` with ten times its bytes. */
async function hugeUpkeep(bench: RowBench): Promise<Measures> {
  const server = await bench.startServer({ flags: [`--quota-backend-bytes=${20_000 * MB}`] });
  // The load generator takes no values of this size.
  const client = new EtcdClient(`127.0.0.1:${server.clientPort}`);
  const value = randomBytes(40_000);
  let keys = bench.size(250_000, 1000);
  const put = () => ({ requestPut: { key: Buffer.from(`${PREFIX}${keys--}`), value } });
  const write = async (): Promise<void> => {
    while (keys > 0) {
      const success = Array.from({ length: 25 }, put);
      await client.call(KV.methods.txn, { success }, PATIENT);
    }
  };
  await Promise.all([write(), write()]).finally(() => client.close());
  const compaction = await compactFewChanges(bench);
  await server.kill();
  const restartSeconds = await server.start();
  return {
    ...compaction,
    restartSeconds,
    restartResidentMegabytes: server.memory.residentMegabytes,
  };
}

const STEPS = `then ${CHANGES} more puts and a compaction, kill -9 and a start, and a learner that gets all of it`;

/** What a store needs over its life. */
export const UPKEEP_ROWS: Row[] = [
  {
    name: 'upkeep-large',
    title: '250,000 keys × 4,000 B: compaction, start, new member',
    description: `250,000 keys of 4,000 B are put; ${STEPS}.`,
    maxRounds: 1,
    run: (bench) => upkeep(bench, bench.size(250_000, 16_000), 4000),
  },
  {
    name: 'upkeep-many',
    title: '1,200,000 keys × 200 B: compaction, start, new member',
    description: `1,200,000 keys of 200 B are put; ${STEPS}.`,
    maxRounds: 1,
    run: (bench) => upkeep(bench, bench.size(1_200_000, 16_000), 200),
  },
  {
    name: 'upkeep-huge',
    title: '250,000 keys × 40,000 B: compaction, start',
    description: 'As upkeep-large with 10 GB, without the learner.',
    maxRounds: 1,
    only: 'kvorum',
    run: hugeUpkeep,
  },
  {
    name: 'upkeep-quota',
    title: '55 MB written, deleted and compacted three times; quota 100 MB',
    description:
      'Under a quota of 100 MB, 55 MB are written, deleted and compacted three times. A refused write fails the row.',
    maxRounds: 1,
    async run(bench) {
      const server = await bench.startServer({ flags: [`--quota-backend-bytes=${100 * MB}`] });
      const meter = await CostMeter.start(server);
      const startMs = performance.now();
      for (let round = 0; round < 3; round++) {
        await bench.fill(`${PREFIX}${round}/`, 5500, 10_000);
        await deleteAndCompact(bench);
      }
      const wallSeconds = (performance.now() - startMs) / 1000;
      return { wallSeconds, ...(await meter.lapUntilIdle()) };
    },
  },
  {
    name: 'upkeep-space',
    title: '17 MB left of 320 MB after a compaction',
    description:
      'Of 320 MB all but 17 MB are deleted and compacted; the size of the store on disk, without the log, a quarter of a minute later.',
    maxRounds: 1,
    async run(bench) {
      const server = await bench.startServer();
      await bench.fill('/kept/', 4200, 4000);
      await bench.fill(PREFIX, bench.size(75_800, 6400), 4000);
      await untilIdle(server);
      const meter = await CostMeter.start(server);
      await deleteAndCompact(bench);
      await setTimeout(bench.size(15_000, 500));
      const diskMegabytes = await storeMegabytes(server.dataPath);
      return { diskMegabytes, ...(await compactionCost(meter)) };
    },
  },
];
