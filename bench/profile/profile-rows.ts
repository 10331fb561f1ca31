import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { Options } from '../command-line.js';
import { type Contender, contendersOf } from '../contenders.js';
import { benchDirectory } from '../directories.js';
import { formatNumber } from '../format.js';
import type { JobResult } from '../load/jobs.js';
import { type Row, RowBench } from '../rows/row.js';
import { renderProfile } from './render.js';
import { type CpuProfile, summarise } from './summary.js';

const WRITE_TIMEOUT_MS = 30_000;
/** Threads that used less than this are left out. */
const MIN_THREAD_SECONDS = 0.05;

/** Runs the chosen rows on each build of kvorum under the profiler, and prints where its main thread was. */
export async function profileRows(options: Options<Row>): Promise<void> {
  const builds = contendersOf({ ...options, alone: true });
  for (const row of options.rows) for (const build of builds) await profileRow(row, build, options);
}

async function profileRow(row: Row, build: Contender, options: Options): Promise<void> {
  const profilePath = join(benchDirectory(), 'profile');
  const preload = new URL('./preload.js', import.meta.url);
  preload.searchParams.set('path', profilePath);
  const leadingArguments = ['--import', preload.href, ...build.program.leadingArguments];
  const program = { ...build.program, leadingArguments };
  const bench = new RowBench({ ...build, program }, options, true);
  try {
    const measures = await row.run(bench);
    console.log(`## ${row.title}: ${build.title}\n`);
    const numbers = Object.entries(measures).map(
      ([name, value]) => `${name} ${formatNumber(value)}`,
    );
    console.log(`Under the profiler: ${numbers.join(', ')}.\n`);
    for (let index = 0; index < Math.max(1, bench.phases.length); index++) {
      const phase = bench.phases[index];
      const profile = await readProfile(`${profilePath}-${index + 1}.cpuprofile`);
      if (phase !== undefined) console.log(`### ${phase.title}\n`);
      const result = phase?.result ?? bench.lastResult;
      if (result !== undefined) console.log(renderThreads(result));
      console.log(renderProfile(summarise(profile)));
    }
  } finally {
    await bench.remove();
  }
}

async function readProfile(path: string): Promise<CpuProfile> {
  const deadlineMs = performance.now() + WRITE_TIMEOUT_MS;
  while (!existsSync(path)) {
    if (performance.now() > deadlineMs) throw new Error('the server wrote no profile');
    await setTimeout(50);
  }
  return JSON.parse(readFileSync(path, 'utf8')) as CpuProfile;
}

function renderThreads(result: JobResult): string {
  const threads = result.server.threads
    .filter(({ cpuSeconds }) => cpuSeconds >= MIN_THREAD_SECONDS)
    .sort((a, b) => b.cpuSeconds - a.cpuSeconds)
    .map(({ name, cpuSeconds }) => `| ${name} | ${formatNumber(cpuSeconds)} |`);
  const seconds = formatNumber(result.seconds);
  return [`| thread | CPU s of ${seconds} |`, '|---|---:|', ...threads, ''].join('\n');
}
