import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { contendersOf, printLine, printRow } from '../columns.js';
import { positive } from '../command-line.js';
import type { Contender } from '../contenders.js';
import { formatNumber } from '../format.js';
import type { Measures } from '../measures.js';
import { longLife } from '../rows/long-life.js';
import { RowBench } from '../rows/row.js';
import { SlowDisk } from './disk.js';
import { runIsolated } from './isolation.js';
import {
  KINDS,
  type QueueSummary,
  type QueueTrace,
  readTransfers,
  summarizeQueue,
  type Transfer,
} from './queue-trace.js';
import { FOR_ROWS } from './requirements.js';
import { NETWORK_DISK } from './surroundings.js';

const USAGE = `node dist/bench/surroundings/long-life.js [options]

Runs long-life on an imitated network disk, and shows what the WAL waited for in the disk's queue. It compares
etcd (KVORUM_BENCH_ETCD, or etcd on PATH), other builds and this one. Needs root.

  --pods <n>                the size of the store (25000)
  --periods <n>             periods of 15 s (8)
  --build [<title>=]<path>  the bin/etcd of another build of kvorum; also several times
  --alone                   without etcd
  --quick                   small: shows that everything runs
  --traces <directory>      write each column's transfers there, as lines of JSON
  --help                    this text
`;

interface Outcome {
  readonly measures: Measures;
  readonly queue: QueueSummary;
}

function readOptions() {
  const { values } = parseArgs({
    options: {
      pods: { type: 'string', default: '25000' },
      periods: { type: 'string', default: '8' },
      build: { type: 'string', multiple: true, default: [] },
      alone: { type: 'boolean', default: false },
      quick: { type: 'boolean', default: false },
      traces: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  return {
    ...values,
    pods: Math.ceil(positive(values.pods, '--pods')),
    periods: Math.ceil(positive(values.periods, '--periods')),
  };
}

type Options = ReturnType<typeof readOptions>;

async function measure(
  contender: Contender,
  column: number,
  { quick, pods, periods, traces }: Options,
): Promise<Outcome> {
  const disk = await SlowDisk.mount();
  disk.imitate(NETWORK_DISK);
  const settings = { quick, durationMs: 0, warmupMs: 0 };
  const bench = new RowBench(contender, settings, { parentDirectory: disk.directory }, false);
  try {
    let trace: QueueTrace = { transfers: '', extents: '' };
    const measures = await longLife(bench, pods, periods, async (run) => {
      trace = await disk.trace(run);
    });
    const logPath = join(bench.server.dataPath, 'member', 'backend', 'LOG');
    const transfers = readTransfers(
      trace,
      existsSync(logPath) ? readFileSync(logPath, 'utf8') : '',
    );
    if (traces !== undefined) writeTransfers(join(traces, `${column}.jsonl`), transfers);
    return { measures, queue: summarizeQueue(transfers) };
  } finally {
    await bench.remove();
  }
}

function writeTransfers(path: string, transfers: readonly Transfer[]): void {
  const lines = transfers.map((each) =>
    JSON.stringify({ ...each, bytes: Object.fromEntries(each.bytes) }),
  );
  writeFileSync(path, `${lines.join('\n')}\n`);
}

function printQueues(queues: readonly QueueSummary[]): void {
  const print = (row: string, title: string, figureOf: (queue: QueueSummary) => number): void =>
    printLine([row, title, ...queues.map((queue) => formatNumber(figureOf(queue)))]);
  print('queue', 'p99 of its length over time, ms', (queue) => queue.queueP99Ms);
  print('queue', 'longest wait of the WAL, ms', (queue) => queue.longestWalWaitMs);
  for (const kind of KINDS) {
    print('ahead of the slowest 1 %', `${kind}, ms`, ({ waitedMs }) => waitedMs.get(kind) ?? 0);
  }
  for (const kind of KINDS) {
    print('transferred', `${kind}, MB`, ({ bytes }) => (bytes.get(kind) ?? 0) / 1e6);
  }
}

async function compare(options: Options): Promise<number> {
  const contenders = contendersOf({ alone: options.alone, builds: options.build, nodes: [] });
  if (options.traces !== undefined) mkdirSync(options.traces, { recursive: true });
  const outcomes: Outcome[] = [];
  for (const [at, contender] of contenders.entries()) {
    console.error(contender.title);
    outcomes.push(await measure(contender, at + 1, options));
  }
  printLine(['row', 'measure', ...contenders.map(({ title }) => title)]);
  printLine(['---', '---', ...contenders.map(() => '---:')]);
  printRow(
    { name: 'long-life' },
    outcomes.map(({ measures }) => [measures]),
  );
  printQueues(outcomes.map(({ queue }) => queue));
  return 0;
}

try {
  const options = readOptions();
  if (options.help) console.log(USAGE);
  else await runIsolated(FOR_ROWS, () => compare(options));
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error));
  process.exit(2);
}
