import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { formatRatio } from '../../bench/format.js';
import { readCommandLine } from '../../bench/loopback.js';
import {
  checkPublishable,
  renderHeadline,
  renderSection,
  SECTIONS,
} from '../../bench/published.js';
import { publish } from '../../bench/readme.js';
import type { BenchmarkName, Run } from '../../bench/results.js';
import type { Column } from '../../bench/rounds.js';
import { medianRatio, renderRun, renderTable } from '../../bench/table.js';
import { temporaryDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';

const BENCHMARKS = Object.keys(SECTIONS) as BenchmarkName[];
const IN_HEADLINE = ['surroundings', 'sick-member', 'consistent-lists', 'loopback'] as const;

/** A run of all published rows, in which no two figures are equal. */
function runOf(benchmark: BenchmarkName, changes: Partial<Run> = {}): Run {
  let figure = 1000 * (BENCHMARKS.indexOf(benchmark) + 1);
  const rows = Object.entries(SECTIONS[benchmark].rows).map(([name, measures]) => {
    const column = (): Column => {
      const round = Object.fromEntries(measures.map((measure) => [measure, figure++]));
      return { rounds: Array.from({ length: 5 }, () => round) };
    };
    return { name, title: name, columns: [column(), column()] };
  });
  return {
    benchmark,
    command: `run ${benchmark}`,
    startedAt: '2027-01-04T10:00:00.000Z',
    machine: {
      cores: 2,
      cpu: 'Xeon',
      memoryGigabytes: 8,
      kernel: '6.1',
      disk: 'ext4',
      commit: 'abc',
      node: 'v26',
    },
    quick: false,
    rounds: 5,
    titles: ['etcd 3.7.1', 'kvorum'],
    checks: [],
    rows,
    ...changes,
  };
}

function sectionOf(benchmark: BenchmarkName, ...runs: Run[]): string {
  const block = renderSection(runs, benchmark);
  assert.ok('markdown' in block);
  return block.markdown;
}

/** A repository with this one's bench/README.md, and a README.md with empty markers. */
function repository(context: TestContext): { root: string; read(file: string): string } {
  const root = temporaryDirectory(context);
  mkdirSync(join(root, 'bench'));
  writeFileSync(
    join(root, 'bench/README.md'),
    readFileSync(join(repositoryRoot, 'bench/README.md')),
  );
  writeFileSync(
    join(root, 'README.md'),
    'above\n<!-- headline: begin -->\n<!-- headline: end -->\nbelow\n',
  );
  return { root, read: (file) => readFileSync(join(root, file), 'utf8') };
}

/** The two figures of each line of the headline table, as `| 1 | 2 |`. */
function headlineFigures(page: string): string[] {
  const block = /<!-- headline: begin -->(.*)<!-- headline: end -->/s.exec(page)?.[1] ?? '';
  return block.match(/\| [\d.,]+ \| [\d.,]+ \|/g) ?? [];
}

test('a ratio has two digits', () => {
  const texts = [0.0408, 0.5, 0.996, 1.04, 15.2, 123, undefined].map((ratio) => formatRatio(ratio));
  assert.equal(texts.join(' '), '×0.041 ×0.50 ×1.0 ×1.0 ×15 ×120 –');
});

test('a ratio of fewer than five rounds says so', () => {
  assert.equal(medianRatio([1, 2, 3, 4, 9]), '×3.0');
  assert.equal(medianRatio([1, 2, 9]), '×2.0 (3 rounds)');
  assert.equal(medianRatio([2]), '×2.0 (1 round)');
});

test('a table has medians, the medians of the rounds’ own ratios, and the sums of counts', () => {
  const column = (mediansMs: number[], failures: number[]): Column => ({
    rounds: mediansMs.map((p50Ms, round) => ({ p50Ms, failures: failures[round] ?? 0 })),
  });
  const columns = [
    column([10, 10, 20, 40, 40], [3, 4]),
    column([10, 10, 10, 10, 10], []),
    column([5, 5, 19, 20, 20], [1]),
  ];
  const run = { titles: ['etcd', 'old', 'kvorum'], rows: [{ name: 'put', title: 'Put', columns }] };
  assert.deepEqual(renderTable(run, { describeRatios: medianRatio }).split('\n'), [
    '| row | measure | etcd | old | kvorum | old ÷ etcd | kvorum ÷ etcd | kvorum ÷ old |',
    '|---|---|---:|---:|---:|---:|---:|---:|',
    '| Put | p50, ms | 20 | 10 | 19 | ×0.50 | ×0.50 | ×1.9 |',
    '|  | failed calls | 7 | 0 | 1 |  |  |  |',
  ]);
});

test('a run is shown with its checks, the range of its ratios, and its failures', () => {
  const columns = [
    { rounds: [{ p50Ms: 10 }, { p50Ms: 10 }] },
    { rounds: [{ p50Ms: 9 }, { p50Ms: 12 }], failure: 'it broke' },
  ];
  const checks = [{ title: 'ping', wanted: 2, measured: 2.18 }];
  const lines = renderRun(
    runOf('loopback', { checks, rows: [{ name: 'put', title: 'Put', columns }] }),
  ).split('\n');
  assert.ok(lines.includes('| ping | 2 | 2.18 |'));
  assert.ok(lines.includes('| Put | p50, ms | 10 | 10.5 | ×1.05 (0.9–1.2) |'));
  assert.equal(lines.at(-1), 'put FAILED on kvorum: it broke');
});

test('a section names its machine, version, command and rounds', () => {
  assert.deepEqual(sectionOf('loopback', runOf('loopback')).split('\n').slice(-3), [
    'Machine: 2 × Xeon, 8 GB; Linux 6.1; `TMPDIR` on ext4.',
    'Version: kvorum abc on Node.js v26.',
    'Run: `run loopback` on 2027-01-04, 5 rounds.',
  ]);
});

test('the README shows p50 and both p99 of small-cluster', () => {
  assert.match(
    sectionOf('loopback', runOf('loopback')),
    /small-cluster \| p50 latency.*\n.*p99 without a compaction.*\n.*p99 of 4 s with a compaction/,
  );
});

test('a load with two sizes is one line, and three rounds publish it', () => {
  const column = (workSeconds: number, tenfoldSeconds: number, cpuGrowth: number): Column => ({
    rounds: [{ workSeconds, tenfoldSeconds, cpuGrowth }],
  });
  const columns = [column(2, 40, 15), column(1, 10, 9.5)];
  const rows = runOf('bursts').rows.map((row) => ({ ...row, columns }));
  const run = runOf('bursts', { rows, rounds: 3 });
  checkPublishable(run);
  assert.equal(
    sectionOf('bursts', run).split('\n')[2],
    '| deletion | 2 | 1 | ×0.50 | 40 | 10 | ×0.25 | ×15 | ×9.5 |',
  );
});

test('--readme runs the rows that are published', () => {
  const names = readCommandLine(['--readme']).rows.map(({ name }) => name);
  assert.deepEqual(names, Object.keys(SECTIONS.loopback.rows));
});

test('the READMEs refuse a run that is short, lacks etcd or has another build', () => {
  const check = (changes: Partial<Run>) => () => checkPublishable(runOf('surroundings', changes));
  assert.throws(check({ rounds: 4 }), /at least 5 rounds/);
  assert.throws(check({ quick: true }), /only full runs/);
  assert.throws(check({ titles: ['kvorum'] }), /with etcd/);
  assert.throws(check({ titles: ['etcd 3.7.1', 'old', 'kvorum'] }), /no other/);
});

test('a row that has failed is not published, and can be repeated alone', () => {
  const [row, ...others] = runOf('surroundings').rows;
  assert.ok(row !== undefined);
  const failed = { ...row, columns: [{ rounds: [], failure: 'it broke' }] };
  const first = runOf('surroundings', { rows: [failed, ...others] });
  assert.deepEqual(renderSection([first], 'surroundings'), { missing: ['surroundings plane-2ms'] });
  const second = runOf('surroundings', { rows: [row], command: 'again' });
  assert.match(sectionOf('surroundings', first, second), /plane-2ms.*`again`.*`run surroundings`/s);
});

test('the headline table does not mix runs against different versions of etcd', () => {
  const runs = IN_HEADLINE.map((name) =>
    runOf(name, name === 'sick-member' ? { titles: ['etcd 3.4.23', 'kvorum'] } : {}),
  );
  assert.deepEqual(renderHeadline(runs), {
    missing: ['sick-member follower-300ms', 'sick-member leader-killed'],
  });
});

test('the headline table comes with its last run, and repeats eight lines of bench/README.md', (context) => {
  const { root, read } = repository(context);
  for (const benchmark of IN_HEADLINE) {
    assert.deepEqual(headlineFigures(read('README.md')), []);
    publish(runOf(benchmark), root);
  }
  const page = read('README.md');
  assert.match(page, /^above\n.*\| {2}\| etcd 3\.7\.1 \| kvorum \|\n.*\nbelow\n$/s);
  assert.doesNotMatch(page, /[×*]/);
  assert.equal(new Set(headlineFigures(page)).size, 8);
  for (const figures of headlineFigures(page))
    assert.ok(read('bench/README.md').includes(figures), figures);
});

test('bench/README.md has a place for each benchmark', (context) => {
  const { root, read } = repository(context);
  for (const benchmark of BENCHMARKS) {
    publish(runOf(benchmark, { titles: [SECTIONS[benchmark].base ?? 'etcd', 'kvorum'] }), root);
    assert.ok(read('bench/README.md').includes(`\`run ${benchmark}\``), benchmark);
  }
});

test('the figures of README.md are those of bench/README.md', () => {
  const read = (file: string): string => readFileSync(join(repositoryRoot, file), 'utf8');
  for (const figures of headlineFigures(read('README.md')))
    assert.ok(read('bench/README.md').includes(figures), figures);
});
