/**
 * Put through the leader of two healthy members, with a witness and without. Both clusters run all
 * the time and get the load in turns (A B B A), so that slow spells of the machine meet both.
 *
 *   npm run build && node dist/bench/witness-puts.js [--rounds <n>] [--seconds <n>] [--url <url>]
 *
 * Without --url the witness is a directory. It prints with ÷ without: the median, and all rounds.
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { Cluster } from '../test/cluster/support/cluster.js';
import { CleanupList } from '../test/support/cleanup.js';
import { directoryUrl, metricOf, pairAt, untilReady } from '../test/witness/pair.js';
import { formatFineRatio } from './format.js';
import { runJob } from './load/run-job.js';
import { MEASURES, type Measures, median } from './measures.js';
import { measuresOf } from './rows/row.js';

const SHAPES = [
  { connections: 64, streams: 16 },
  { connections: 1, streams: 1 },
] as const;
const COMPARED = ['requestsPerSecond', 'p99Us', 'cpuSecondsPer1000'] as const;
const FLAGS = ['--warning-unary-request-duration=1h', '--warning-apply-duration=1h'];
const WARMUP_MS = 500;
const TIMEOUT_MARGIN_MS = 120_000;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    seconds: { type: 'string', default: '2' },
    url: { type: 'string' },
  },
});
const durationMs = Number(values.seconds) * 1000;
assert.ok(durationMs > 0 && Number(values.rounds) >= 1, '--rounds and --seconds take numbers');

async function turn(cluster: Cluster, shape: (typeof SHAPES)[number]): Promise<Measures> {
  const leader = await cluster.waitForLeader();
  const result = await runJob(
    {
      ...{ kind: 'unary', port: leader.clientPort, serverPid: leader.pid ?? 0, profile: false },
      ...{ ...shape, limit: { warmupMs: WARMUP_MS, durationMs } },
      otherServerPids: cluster.others(leader).map(({ pid = 0 }) => pid),
      workload: { kind: 'put', prefix: '/bench/', keys: 100_000, valueBytes: 256 },
    },
    durationMs + TIMEOUT_MARGIN_MS,
  );
  assert.equal(result.failures, 0, 'some puts have failed');
  return measuresOf(result);
}

async function recordWrites({ members }: Cluster): Promise<number> {
  const counts = members.map((member) => metricOf(member, 'kvorum_witness_writes_total'));
  return (await Promise.all(counts)).reduce((sum, count) => sum + count);
}

async function run(cleanup: CleanupList): Promise<void> {
  const plain = await Cluster.start(cleanup, { size: 2, flags: FLAGS });
  const witnessed = await Cluster.start(
    cleanup,
    pairAt(values.url ?? directoryUrl(cleanup), ...FLAGS),
  );
  await untilReady(witnessed);
  const writesBefore = await recordWrites(witnessed);
  for (const shape of SHAPES) {
    const rounds: Map<Cluster, Measures>[] = [];
    // The first round is not counted: V8 still compiles.
    while (rounds.length <= Number(values.rounds)) {
      const round = new Map<Cluster, Measures>();
      const order = rounds.length % 2 === 0 ? [plain, witnessed] : [witnessed, plain];
      for (const cluster of order) round.set(cluster, await turn(cluster, shape));
      rounds.push(round);
    }
    console.log(`Put, ${shape.connections}×${shape.streams}`);
    for (const name of COMPARED) {
      const ratios = rounds
        .slice(1)
        .map((round) => Number(round.get(witnessed)?.[name]) / Number(round.get(plain)?.[name]));
      const all = ratios.map((ratio) => ratio.toFixed(2)).join(' ');
      console.log(`  ${MEASURES[name].title} ${formatFineRatio(median(ratios))} (${all})`);
    }
  }
  // Otherwise a member has run alone for a while, which is faster.
  console.log(`writes to the witness meanwhile: ${(await recordWrites(witnessed)) - writesBefore}`);
}

const cleanup = new CleanupList();
try {
  await run(cleanup);
} finally {
  await cleanup.run();
}
