import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { repositoryRoot } from '../test/support/repository.js';
import { type Ceiling, measureCeilings } from './ceiling.js';
import { watchChildren } from './children.js';
import { compareInColumns } from './columns.js';
import { type BenchOptions, readCommandLine, USAGE } from './command-line.js';
import { compareRow, type RowResult } from './compare.js';
import { etcdContender, kvorumContender } from './contenders.js';
import { describeMachine } from './machine.js';
import { profileCore } from './profile/core.js';
import { profileRows } from './profile/profile-rows.js';
import { writeIntoReadme } from './readme.js';
import { type BenchReport, renderReport, renderSummary } from './report.js';
import { SERVER_FLAGS } from './server.js';

/** Enough to see what a generator reaches, however long the rows take. */
const CEILING_MS = 4000;

const progress = (text: string): void => console.error(text);

function listRows({ rows }: BenchOptions): void {
  const width = Math.max(...rows.map(({ name }) => name.length)) + 2;
  for (const { name, description } of rows) console.log(name.padEnd(width) + description);
}

/** A report and the file it is kept in. */
interface KeptReport {
  path: string;
  report: BenchReport;
}

/** Prints the tables, and puts them into the README if that is asked for. */
function show(kept: readonly KeptReport[], intoReadme: boolean): void {
  if (intoReadme && kept.some(({ report }) => report.quick)) {
    throw new Error('quick runs do not go into the README');
  }
  const markdown = kept.map(({ report }) => renderReport(report)).join('\n');
  console.log(markdown);
  const readme = intoReadme
    ? [writeIntoReadme(kept.map(({ report }) => renderSummary(report)).join('\n'))]
    : [];
  for (const written of readme) progress(`written to ${written}`);
}

function readReport(path: string): KeptReport {
  return { path, report: JSON.parse(readFileSync(path, 'utf8')) as BenchReport };
}

async function ceilings(options: BenchOptions): Promise<Ceiling[]> {
  progress('the load generators alone');
  try {
    return await measureCeilings(Math.min(options.settings.durationMs, CEILING_MS));
  } catch (error) {
    progress(`the ceilings were not measured: ${String(error)}`);
    return [];
  }
}

async function compare(options: BenchOptions, argv: readonly string[]): Promise<boolean> {
  const startedAt = new Date().toISOString();
  const etcd = options.alone ? undefined : etcdContender();
  if (etcd === undefined && !options.alone) {
    progress('no etcd on PATH and no KVORUM_BENCH_ETCD: kvorum alone');
  }
  const kvorum = kvorumContender();
  const contenders = etcd === undefined ? [kvorum] : [etcd, kvorum];
  const report: BenchReport = {
    startedAt,
    quick: options.settings.quick,
    command: ['npm run bench', ...(argv.length > 0 ? ['--', ...argv] : [])].join(' '),
    machine: describeMachine(),
    titles: { etcd: etcd?.title, kvorum: kvorum.title },
    serverFlags: SERVER_FLAGS,
    rounds: options.rounds,
    secondsPerRound: options.settings.durationMs / 1000,
    ceilings: await ceilings(options),
    rows: [],
  };
  const path =
    options.output ??
    join(repositoryRoot, 'bench', 'results', `${startedAt.replaceAll(':', '-')}.json`);
  mkdirSync(dirname(path), { recursive: true });
  for (const row of options.rows) {
    const result: RowResult = await compareRow(row, contenders, options, progress);
    report.rows.push(result);
    for (const [name, failure] of Object.entries(result.failures)) {
      progress(`${row.name} failed on ${name}: ${failure}`);
    }
    // After each row: an interrupted run keeps what it has.
    writeFileSync(path, `${JSON.stringify(report, null, 2)}\n`);
  }
  progress(`written to ${path}`);
  show([{ path, report }], options.readme);
  return report.rows.every(({ failures }) => Object.keys(failures).length === 0);
}

async function main(argv: readonly string[]): Promise<void> {
  watchChildren();
  // Node reads all certificates in that file at its start, which takes longer than the rest of the start.
  delete process.env.NODE_EXTRA_CA_CERTS;
  let options: BenchOptions;
  try {
    options = readCommandLine(argv);
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}`);
    process.exitCode = 2;
    return;
  }
  if (options.help) console.log(USAGE);
  else if (options.list) listRows(options);
  else if (options.render.length > 0) show(options.render.map(readReport), options.readme);
  else if (options.core) await profileCore(options);
  else if (options.cpuProfile) await profileRows(options);
  else {
    const hasColumns = options.nodes.length + options.builds.length > 0;
    const isComplete = await (hasColumns
      ? compareInColumns(options, progress)
      : compare(options, argv));
    if (!isComplete) process.exitCode = 1;
  }
}

await main(process.argv.slice(2));
