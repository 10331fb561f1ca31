import { measureCeilings } from './ceiling.js';
import { contendersOf } from './contenders.js';
import { type LoopbackOptions, readCommandLine } from './loopback.js';
import { profileCore } from './profile/core.js';
import { profileRows } from './profile/profile-rows.js';
import type { Check } from './results.js';
import { compareRow } from './rows/run-row.js';
import { main, record } from './run.js';

/** Enough to see what a generator reaches, however long the rows take. */
const CEILING_MS = 4000;

async function ceilings({ settings }: LoopbackOptions): Promise<Check[]> {
  console.error('the load generators alone');
  try {
    return await measureCeilings(Math.min(settings.durationMs, CEILING_MS));
  } catch (error) {
    console.error(`the ceilings were not measured: ${String(error)}`);
    return [];
  }
}

async function measure(options: LoopbackOptions): Promise<number> {
  if (options.core || options.cpuProfile) {
    await (options.core ? profileCore(options) : profileRows(options));
    return 0;
  }
  const contenders = contendersOf(options, options.nodes);
  return record(options, {
    contenders,
    prepare: () => ceilings(options),
    compare: (row, plan) => compareRow(row, contenders, { ...options, ...plan }),
  });
}

await main(() => readCommandLine(process.argv.slice(2)), measure);
