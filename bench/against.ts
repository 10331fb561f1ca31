/**
 * Compares this build with another one more precisely than rounds that follow each other can: the speed of a shared
 * machine changes by a third within seconds. Here both builds run a row at the same time, each with its own load
 * generators, but take turns: one is always stopped. So both get the same machine, and half of its time.
 *
 *   npm run build && node dist/bench/against.js <the other build's bin/etcd> [--rounds <n>] [--seconds <n>] <row> ...
 *
 * It prints this build ÷ the other one. Latencies would include the stops, so they are left out.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { programAt, serverUnderTest } from '../test/support/programs.js';
import { watchChildren } from './children.js';
import { readCommandLine } from './command-line.js';
import { runOnce } from './compare.js';
import { formatFineRatio } from './format.js';
import { MEASURES, type MeasureName, type Measures, median } from './measures.js';

/** Short beside the changes of the machine's speed, long beside the time that caches take to fill. */
const TURN_MS = 60;
const THIS_BUILD = 'this';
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
function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, signal);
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

/** One round of a row on each of the builds, which take turns. */
async function runInTurns(builds: readonly string[], args: readonly string[]): Promise<Measures[]> {
  const children = builds.map((build) =>
    fork(import.meta.filename, [build, ...args], { detached: true }),
  );
  const endAll = (): void => {
    for (const child of children) {
      signalGroup(child, 'SIGCONT');
      signalGroup(child, 'SIGTERM');
    }
  };
  process.once('exit', endAll);
  let turn = 0;
  const turns = setInterval(() => {
    const next = children[turn++ % children.length];
    for (const child of children) if (child !== next) signalGroup(child, 'SIGSTOP');
    if (next !== undefined) signalGroup(next, 'SIGCONT');
  }, TURN_MS);
  try {
    return await Promise.all(children.map(measuresFrom));
  } finally {
    clearInterval(turns);
    process.off('exit', endAll);
    endAll();
  }
}

/** Of each measure the median of the rounds' ratios, and all of them. */
function describe(rounds: readonly Measures[][]): string {
  return COMPARED.flatMap((name) => {
    const ratios = rounds.map(([other, own]) => Number(own?.[name]) / Number(other?.[name]));
    if (ratios.some(Number.isNaN)) return [];
    const all = ratios.map((ratio) => ratio.toFixed(2)).join(' ');
    return [`${MEASURES[name].title} ${formatFineRatio(median(ratios))} (${all})`];
  }).join('; ');
}

async function compare(other: string, args: readonly string[]): Promise<void> {
  const { rows, rounds: count, settings, kvorumFlags } = readCommandLine(args);
  const flagArgs = kvorumFlags.map((flag) => `--kvorum-flag=${flag}`);
  for (const { name } of rows) {
    const rowArgs = [`--seconds=${settings.durationMs / 1000}`, ...flagArgs, name];
    if (settings.quick) rowArgs.push('--quick');
    const rounds: Measures[][] = [];
    while (rounds.length < count) rounds.push(await runInTurns([other, THIS_BUILD], rowArgs));
    console.log(`${name}: ${describe(rounds)}`);
  }
}

/** What a child does: one round on one build, which has only half of the time. */
async function runRound(build: string, args: readonly string[]): Promise<void> {
  const options = readCommandLine(args);
  const { durationMs, warmupMs } = options.settings;
  const settings = { ...options.settings, durationMs: 2 * durationMs, warmupMs: 2 * warmupMs };
  const program = build === THIS_BUILD ? serverUnderTest() : programAt(build);
  for (const row of options.rows) {
    const contender = { name: 'kvorum', title: build, program } as const;
    process.send?.(await runOnce(row, contender, { ...options, settings }));
  }
}

watchChildren();
const [build, ...args] = process.argv.slice(2);
if (build === undefined || build.startsWith('-'))
  throw new Error("name the other build's bin/etcd, and some rows");
await (process.send === undefined ? compare(build, args) : runRound(build, args));
