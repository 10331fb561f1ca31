/** Compares versions of Node.js: etcd and kvorum on each of them take turns in one run. */
import { execFileSync } from 'node:child_process';
import { cpSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../test/support/repository.js';
import type { BenchOptions } from './command-line.js';
import { runOnce } from './compare.js';
import { type Contender, etcdContender } from './contenders.js';
import { benchDirectory } from './directories.js';
import { formatNumber, formatRatio } from './format.js';
import { MEASURE_NAMES, MEASURES, type Measures, medians } from './measures.js';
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

/** The medians of a row, in the order of the contenders. */
async function measureRow(
  row: Row,
  contenders: readonly Contender[],
  options: BenchOptions,
): Promise<Measures[]> {
  const results = contenders.map((contender) => ({ contender, rounds: [] as Measures[] }));
  for (let round = 1; round <= options.rounds; round++) {
    for (const { contender, rounds } of round % 2 === 1 ? results : results.toReversed()) {
      const measures = await runOnce(row, contender, options);
      console.error(`${row.name}: round ${round}, ${contender.title}: ${JSON.stringify(measures)}`);
      rounds.push(measures);
    }
  }
  return results.map(({ rounds }) => medians(rounds));
}

function printLine(cells: readonly string[]): void {
  console.log(`| ${cells.join(' | ')} |`);
}

function printRow(row: Row, [first = {}, ...others]: readonly Measures[]): void {
  for (const name of MEASURE_NAMES) {
    const base = first[name];
    if (base === undefined || MEASURES[name].better === 'none') continue;
    const cells = others.map(
      (other) => `${formatNumber(other[name])} (${formatRatio(Number(other[name]) / base)})`,
    );
    printLine([row.name, MEASURES[name].title, formatNumber(base), ...cells]);
  }
}

/** Prints a table with a column for each server, and its ratio to the first one. Rejects if a round fails. */
export async function compareRuntimes(options: BenchOptions): Promise<void> {
  const etcd = etcdContender();
  const contenders = [...(etcd === undefined ? [] : [etcd]), ...options.nodes.map(kvorumOn)];
  printLine(['row', 'measure', ...contenders.map(({ title }) => title)]);
  printLine(['---', '---', ...contenders.map(() => '---:')]);
  for (const row of options.rows) printRow(row, await measureRow(row, contenders, options));
}
