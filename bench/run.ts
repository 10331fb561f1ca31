/** The life of a benchmark program: its command line, its rows one by one, and what becomes of their results. */
import { join } from 'node:path';
import { watchChildren } from './children.js';
import { type NamedRow, type Options, usageOf } from './command-line.js';
import { describeMachine } from './machine.js';
import { checkPublishable } from './published.js';
import { publish } from './readme.js';
import {
  type Check,
  failuresOf,
  RESULTS_DIRECTORY,
  type Run,
  readJson,
  writeJson,
} from './results.js';
import type { Column, RoundPlan } from './rounds.js';
import { renderRun } from './table.js';

/** Does what the options ask for. `measure` resolves to the exit code. */
export async function main<O extends Options>(
  readOptions: () => O,
  measure: (options: O) => Promise<number>,
): Promise<void> {
  watchChildren();
  // Node reads all certificates in that file at its start, which takes longer than the rest of the start.
  delete process.env.NODE_EXTRA_CA_CERTS;
  try {
    const options = readOptions();
    if (options.help) console.log(usageOf(options.benchmark));
    else if (options.list) listRows(options.rows);
    else if (options.render.length === 0) process.exitCode = await measure(options);
    else for (const path of options.render) show(readJson<Run>(path), options);
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    process.exit(2);
  }
}

interface Comparison<R extends NamedRow> {
  readonly contenders: readonly { readonly title: string }[];
  /** Runs before the first row, and may measure the benchmark's tools. */
  prepare?(): Promise<readonly Check[]>;
  /** The row's title in the table, if `prepare` adds to it. */
  titleOf?(row: R): string;
  compare(row: R, plan: RoundPlan): Promise<Column[]>;
}

/** Compares the contenders in each row, saves the run and shows it. Resolves to the exit code. */
export async function record<R extends NamedRow>(
  options: Options<R>,
  comparison: Comparison<R>,
): Promise<number> {
  const { benchmark, rounds, settings } = options;
  const head = {
    benchmark: benchmark.name,
    command: [benchmark.command, ...process.argv.slice(2).map(describeArgument)].join(' '),
    startedAt: new Date().toISOString(),
    machine: describeMachine(),
    quick: settings.quick,
    rounds,
    titles: comparison.contenders.map(({ title }) => title),
  };
  if (options.readme) checkPublishable(head);
  const run: Run = { ...head, checks: (await comparison.prepare?.()) ?? [], rows: [] };
  const fileName = `${benchmark.name}-${run.startedAt.replaceAll(':', '-')}.json`;
  const path = options.output ?? join(RESULTS_DIRECTORY, fileName);
  for (const [rowIndex, row] of options.rows.entries()) {
    console.error(row.name);
    const title = comparison.titleOf?.(row) ?? row.title;
    const columns = await comparison.compare(row, { rounds, rowIndex });
    const result = { name: row.name, title, columns };
    for (const failure of failuresOf({ ...run, rows: [result] })) console.error(failure);
    run.rows.push(result);
    // After each row: an interrupted run keeps what it has.
    writeJson(path, run);
  }
  console.error(`saved as ${path}`);
  show(run, options);
  return failuresOf(run).length === 0 ? 0 : 1;
}

/** Quoted for a shell, and without the directories of this machine. */
function describeArgument(argument: string): string {
  const text = argument.replace(/(?<=^|=)\/.*\//, '…/');
  return /[\s|*?()$]/.test(text) ? `'${text}'` : text;
}

function show(run: Run, { readme }: Options): void {
  console.log(renderRun(run));
  if (readme) for (const line of publish(run)) console.error(line);
}

function listRows(rows: readonly NamedRow[]): void {
  const width = Math.max(...rows.map(({ name }) => name.length)) + 2;
  for (const { name, title, description = title } of rows) {
    console.log(name.padEnd(width) + description);
  }
}
