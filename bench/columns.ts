/** Compares more than two servers in one run: etcd, other builds of kvorum, and this one on several versions of Node.js. */
import { execFileSync } from 'node:child_process';
import { cpSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { programAt } from '../test/support/programs.js';
import { repositoryRoot } from '../test/support/repository.js';
import type { BenchOptions } from './command-line.js';
import { runRounds } from './compare.js';
import { type Contender, etcdContender, kvorumContender } from './contenders.js';
import { benchDirectory } from './directories.js';
import { formatNumber, formatRatio } from './format.js';
import { MEASURE_NAMES, MEASURES, type Measures, medianRatio, medians } from './measures.js';
import type { Row } from './rows/row.js';

/** What the programs are bundled from, and what they need to run. */
const COPIED = ['package.json', 'bin', 'scripts', 'proto', 'dist'];

/** A copy of this build for another Node.js, which would refuse the code that this one has compiled. */
function kvorumOn(node: string): Contender {
  const directory = benchDirectory();
  for (const name of COPIED) {
    cpSync(join(repositoryRoot, name), join(directory, name), { recursive: true });
  }
  symlinkSync(join(repositoryRoot, 'node_modules'), join(directory, 'node_modules'));
  for (const step of ['bundle-programs.mjs', 'warm-client.mjs', 'warm-server.mjs']) {
    execFileSync(node, [join(directory, 'scripts', step)], { stdio: 'inherit' });
  }
  const title = `Node ${execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()}`;
  const program = {
    command: node,
    leadingArguments: [join(directory, 'bin', 'etcd')],
    label: title,
  };
  return { name: 'kvorum', title, program };
}

/** From `path` or `title=path`. */
function otherBuild(argument: string): Contender {
  const [, title = argument, path = argument] = /^([^=/]+)=(.+)$/.exec(argument) ?? [];
  return { name: 'kvorum', title, program: programAt(path) };
}

/** etcd, other builds, and then this one. */
export function contendersOf({
  alone,
  builds,
  nodes,
}: Pick<BenchOptions, 'alone' | 'builds' | 'nodes'>): Contender[] {
  const etcd = alone ? undefined : etcdContender();
  return [
    ...(etcd === undefined ? [] : [etcd]),
    ...builds.map(otherBuild),
    ...(nodes.length > 0 ? nodes.map(kvorumOn) : [kvorumContender()]),
  ];
}

export function printLine(cells: readonly string[]): void {
  console.log(`| ${cells.join(' | ')} |`);
}

/** A line for each measure, from the rounds of each server. */
export function printRow(
  row: Pick<Row, 'name'>,
  [first = [], ...others]: readonly Measures[][],
): void {
  for (const name of MEASURE_NAMES) {
    const base = medians(first)[name];
    const isMeasured = [first, ...others].flat().some((measures) => measures[name] !== undefined);
    if (!isMeasured || MEASURES[name].better === 'none') continue;
    const cells = others.map(
      (other) =>
        `${formatNumber(medians(other)[name])} (${formatRatio(medianRatio(other, first, name))})`,
    );
    printLine([row.name, MEASURES[name].title, formatNumber(base), ...cells]);
  }
}

/** Prints a table with a column for each server, and its ratio to the first one. Resolves to false if a round has failed. */
export async function compareInColumns(
  options: BenchOptions,
  progress: (text: string) => void,
): Promise<boolean> {
  const contenders = contendersOf(options);
  let isComplete = true;
  printLine(['row', 'measure', ...contenders.map(({ title }) => title)]);
  printLine(['---', '---', ...contenders.map(() => '---:')]);
  for (const row of options.rows) {
    const outcomes = await runRounds(row, contenders, options, progress);
    for (const { contender, rounds, failure } of outcomes) {
      progress(`${row.name}, ${contender.title}: ${JSON.stringify(rounds)}`);
      if (failure === undefined) continue;
      progress(`${row.name} failed on ${contender.title}: ${failure}`);
      isComplete = false;
    }
    printRow(
      row,
      outcomes.map(({ rounds }) => rounds),
    );
  }
  return isComplete;
}
