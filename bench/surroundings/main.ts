import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { repositoryRoot } from '../../test/support/repository.js';
import { contendersOf } from '../columns.js';
import type { Contender } from '../contenders.js';
import { describeMachine } from '../machine.js';
import { writeIntoReadme } from '../readme.js';
import { Checker } from './checks.js';
import { type DistantOptions, readCommandLine, USAGE } from './command-line.js';
import { compareSites } from './compare.js';
import { SlowDisk } from './disk.js';
import { runIsolated } from './isolation.js';
import { DelayedNetwork } from './network.js';
import {
  type DistantReport,
  failuresOf,
  renderHead,
  renderReport,
  renderRow,
  renderSummary,
} from './report.js';
import { FOR_ROWS } from './requirements.js';
import { Site } from './site.js';

/** Resolves to the exit code. */
async function compare(options: DistantOptions): Promise<number> {
  const contenders = contendersOf({ ...options, nodes: [] });
  const network = await DelayedNetwork.start();
  const checker = new Checker(network, await SlowDisk.mount());
  const rows = options.rows.map((row) => ({
    ...row,
    limitMs: row.load.limitMs(checker.check(row.surroundings)),
  }));
  const sites = new Map<Contender, Site>();
  for (const contender of contenders) sites.set(contender, await Site.create(network));

  const report: DistantReport = {
    startedAt: new Date().toISOString(),
    quick: options.settings.quick,
    machine: describeMachine(),
    hasEtcd: contenders.some(({ name }) => name === 'etcd'),
    titles: contenders.map(({ title }) => title),
    kvorumFlags: options.kvorumFlags,
    rounds: options.rounds,
    secondsPerRound: options.settings.durationMs / 1000,
    checks: checker.checks,
    rows: [],
  };
  const fileName = `surroundings-${report.startedAt.replaceAll(':', '-')}.json`;
  const path = options.output ?? join(repositoryRoot, 'bench', 'results', fileName);
  mkdirSync(dirname(path), { recursive: true });
  console.log(renderHead(report));
  for (const row of rows) {
    const { name, title, limitMs } = row;
    const result = { name, title, limitMs, columns: await compareSites(row, sites, options) };
    console.log([renderRow(result), ...failuresOf({ ...report, rows: [result] })].join('\n'));
    report.rows.push(result);
    // After each row: an interrupted run keeps what it has.
    writeFileSync(path, `${JSON.stringify(report, null, 2)}\n`);
  }
  console.error(`written to ${path}`);
  return failuresOf(report).length === 0 ? 0 : 1;
}

function show(path: string, intoReadme: boolean): void {
  const report = JSON.parse(readFileSync(path, 'utf8')) as DistantReport;
  console.log(renderReport(report));
  if (!intoReadme) return;
  const summaryPath = writeIntoReadme(renderSummary(report), 'surroundings', 'README.md');
  const reportPath = writeIntoReadme(renderReport(report), 'surroundings');
  console.error(`written to ${summaryPath} and ${reportPath}`);
}

function listRows({ rows }: DistantOptions): void {
  const width = Math.max(...rows.map(({ name }) => name.length)) + 2;
  for (const { name, title } of rows) console.log(name.padEnd(width) + title);
}

try {
  // Node reads all certificates in that file at its start, which would count as catching up.
  delete process.env.NODE_EXTRA_CA_CERTS;
  const options = readCommandLine(process.argv.slice(2));
  if (options.help) console.log(USAGE);
  else if (options.list) listRows(options);
  else if (options.render !== undefined) show(options.render, options.readme);
  else await runIsolated(FOR_ROWS, () => compare(options));
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error));
  process.exit(2);
}
