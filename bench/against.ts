/**
 * Compares this build with another one more precisely than rounds that follow each other can: the speed of a shared
 * machine changes by a third within seconds. Here both builds run a row at the same time, each with its own load
 * generators, but take turns: one is always stopped. So both get the same machine, and half of its time.
 *
 *   npm run build && node dist/bench/against.js <the other build's bin/etcd> [--rounds <n>] [--seconds <n>] <row> ...
 *
 * Only the ratios mean something: rates are halved, and latencies would include the stops, so they are left out.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { watchChildren } from './children.js';
import { type Contender, kvorumContender, otherBuild } from './contenders.js';
import { readCommandLine } from './loopback.js';
import type { MeasureName, Measures } from './measures.js';
import { failuresOf, type RowResult } from './results.js';
import { runRounds } from './rounds.js';
import { runOnce } from './rows/run-row.js';
import { ratioWithRange, renderTable } from './table.js';

/** Short beside the changes of the machine's speed, long beside the time that caches take to fill. */
const TURN_MS = 60;
const THIS_BUILD = 'kvorum';
const COMPARED: readonly MeasureName[] = [
  'requestsPerSecond',
  'eventsPerSecond',
  'pagesPerSecond',
  'duringPerSecond',
  'cpuSecondsPer1000',
  'cpuSeconds',
  'peakMegabytes',
];

/** Signals a child and all that it has started. */
function signalGroup(child: ChildProcess | undefined, signal: NodeJS.Signals): void {
  try {
    if (child?.pid !== undefined) process.kill(-child.pid, signal);
  } catch {
    // They have all ended.
  }
}

function measuresFrom(child: ChildProcess): Promise<Measures> {
  return new Promise((resolve, reject) => {
    child.once('message', (measures: Measures) => resolve(measures));
    child.once('exit', (code) => code === 0 || reject(new Error('a round has failed')));
  });
}

/** The child that measures each build at present. */
const children = new Map<string, ChildProcess>();

function end(child: ChildProcess | undefined): void {
  signalGroup(child, 'SIGCONT');
  signalGroup(child, 'SIGTERM');
}

/** From now on, one build runs at a time. A build keeps its turns when it has finished, or the other would gain. */
function takeTurns(builds: readonly string[]): void {
  let turn = 0;
  setInterval(() => {
    const next = builds[turn++ % builds.length] ?? '';
    for (const [build, child] of children) if (build !== next) signalGroup(child, 'SIGSTOP');
    signalGroup(children.get(next), 'SIGCONT');
  }, TURN_MS).unref();
  process.once('exit', () => children.forEach(end));
}

async function measureInChild(build: string, args: readonly string[]): Promise<Measures> {
  const child = fork(import.meta.filename, [build, ...args], { detached: true });
  children.set(build, child);
  return measuresFrom(child).finally(() => {
    children.delete(build);
    end(child);
  });
}

async function compare(other: string, args: readonly string[]): Promise<void> {
  const { rows, rounds, settings, kvorumFlags } = readCommandLine(args);
  const flags = [
    `--seconds=${settings.durationMs / 1000}`,
    ...kvorumFlags.map((flag) => `--kvorum-flag=${flag}`),
    ...(settings.quick ? ['--quick'] : []),
  ];
  const titles = [other, THIS_BUILD];
  const builds = titles.map((title) => ({ title }));
  takeTurns(titles);
  const run = { titles, rows: [] as RowResult[] };
  for (const [rowIndex, { name, title }] of rows.entries()) {
    const columns = await runRounds(builds, { rounds, rowIndex, atOnce: true }, (build) =>
      measureInChild(build.title, [...flags, name]),
    );
    run.rows.push({ name, title, columns });
  }
  const table = renderTable(run, { measuresOf: () => COMPARED, describeRatios: ratioWithRange });
  console.log([table, ...failuresOf(run)].join('\n\n'));
  if (failuresOf(run).length > 0) process.exitCode = 1;
}

/** What a child does: one round on one build, which has only half of the time. */
async function runRound(build: Contender, args: readonly string[]): Promise<void> {
  const options = readCommandLine(args);
  const { durationMs, warmupMs } = options.settings;
  const settings = { ...options.settings, durationMs: 2 * durationMs, warmupMs: 2 * warmupMs };
  for (const row of options.rows)
    process.send?.(await runOnce(row, build, { ...options, settings }));
}

watchChildren();
const [build, ...args] = process.argv.slice(2);
if (build === undefined || build.startsWith('-'))
  throw new Error("name the other build's bin/etcd, and some rows");
if (process.send === undefined) await compare(build, args);
else await runRound(build === THIS_BUILD ? kvorumContender() : otherBuild(build), args);
