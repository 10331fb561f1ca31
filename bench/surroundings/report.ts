import { formatNumber, formatRatio } from '../format.js';
import type { Machine } from '../machine.js';
import {
  MEASURE_NAMES,
  MEASURES,
  type MeasureName,
  type Measures,
  medianRatio,
  medians,
} from '../measures.js';
import type { Check } from './checks.js';

/** The rounds of one server, up to its first failure. */
export interface Column {
  readonly rounds: readonly Measures[];
  readonly failure?: string | undefined;
}

export interface DistantResult {
  readonly name: string;
  readonly title: string;
  readonly limitMs: number;
  /** In the order of the report's titles. */
  readonly columns: readonly Column[];
}

/** All of a run, as it is kept in JSON. */
export interface DistantReport {
  readonly startedAt: string;
  readonly quick: boolean;
  readonly machine: Machine;
  readonly hasEtcd: boolean;
  /** Of the servers: etcd, other builds, and this build last. */
  readonly titles: readonly string[];
  readonly kvorumFlags: readonly string[];
  readonly rounds: number;
  readonly secondsPerRound: number;
  readonly checks: readonly Check[];
  readonly rows: DistantResult[];
}

const MIN_PUBLISHED_ROUNDS = 5;

const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

function tableHead(texts: readonly string[], figures: readonly string[]): string[] {
  return [
    line([...texts, ...figures]),
    `|${'---|'.repeat(texts.length)}${'---:|'.repeat(figures.length)}`,
  ];
}

/** Every server is compared with the first one, and this build also with the other builds. */
function pairsOf<T>([first, ...others]: readonly T[]): [T, T][] {
  const last = others.at(-1);
  if (first === undefined || last === undefined) return [];
  return [
    ...others.map((other): [T, T] => [other, first]),
    ...others.slice(0, -1).map((other): [T, T] => [last, other]),
  ];
}

/** All that comes before the first row. */
export function renderHead(report: DistantReport): string {
  const { machine, titles } = report;
  const ratios = pairsOf(titles).map((pair) => pair.join(' ÷ '));
  return [
    `Machine: ${machine.cores} × ${machine.cpu}, ${machine.memoryGigabytes} GB; Linux ${machine.kernel}.`,
    `Version: kvorum ${[machine.commit, ...report.kvorumFlags].join(' ')} on Node ${machine.node}.`,
    `Run: ${report.startedAt}, \`npm run bench:surroundings -- --rounds ${report.rounds} --seconds ${report.secondsPerRound}\`.`,
    '',
    ...tableHead(['check'], ['set', 'measured']),
    ...report.checks
      .map(({ title, wanted, measured }) =>
        line([title, formatNumber(wanted), formatNumber(measured)]),
      )
      .sort(),
    '',
    ...tableHead(['row', 'measure'], ['limit', ...titles, ...ratios]),
  ].join('\n');
}

export function renderRow({ title, limitMs, columns }: DistantResult): string {
  const figures = columns.map(({ rounds }) => medians(rounds));
  const names = MEASURE_NAMES.filter((name) => figures.some((each) => name in each));
  const lines = names.map((name, index) =>
    line([
      index === 0 ? title : '',
      MEASURES[name].title,
      name === 'cpuPerWriteMs' || name === 'failedCalls' ? '' : formatNumber(limitMs),
      ...figures.map((each) => formatNumber(each[name])),
      ...pairsOf(columns).map(([one, base]) =>
        formatRatio(medianRatio(one.rounds, base.rounds, name)),
      ),
    ]),
  );
  return lines.join('\n');
}

export function failuresOf({ titles, rows }: Pick<DistantReport, 'titles' | 'rows'>): string[] {
  return rows.flatMap(({ name, columns }) =>
    columns.flatMap(({ failure }, index) =>
      failure === undefined ? [] : `${name} FAILED on ${titles[index]}: ${failure}`,
    ),
  );
}

export function renderReport(report: DistantReport): string {
  return [renderHead(report), ...report.rows.map(renderRow), ...failuresOf(report)].join('\n');
}

/**
 * This build against etcd, with a line for each row, for the project's README.
 *
 * @throws if the run is not fit to be published.
 */
export function renderSummary(report: DistantReport): string {
  if (report.quick || report.rounds < MIN_PUBLISHED_ROUNDS) {
    throw new Error(`the README takes only full runs of at least ${MIN_PUBLISHED_ROUNDS} rounds`);
  }
  if (!report.hasEtcd) throw new Error('the README takes only runs with etcd');
  if (failuresOf(report).length > 0) throw new Error('the README takes no run with a failure');
  return [
    'Three members with mutual TLS, in [**imitated** surroundings](bench/README.md#networks-and-disks): a round trip of 2 or 30 ms and',
    'network disks, or local disks with a slow sync of 10 ms. The limit is what the network and the disks alone take.',
    `Ratios are kvorum ÷ ${report.titles[0]}, as medians of ${report.rounds} rounds.`,
    '',
    ...tableHead([''], ['limit, ms', 'etcd, ms', 'kvorum, ms', 'median', 'p99', 'CPU per write']),
    ...report.rows.map(summaryLine),
  ].join('\n');
}

function summaryLine({ title, limitMs, columns }: DistantResult): string {
  const etcd = columns[0]?.rounds ?? [];
  const kvorum = columns.at(-1)?.rounds ?? [];
  const ratioCell = (name: MeasureName): string => {
    const ratio = medianRatio(kvorum, etcd, name);
    if (ratio === undefined) return '';
    return ratio > 1 ? `**${formatRatio(ratio)}**` : formatRatio(ratio);
  };
  const time = 'p50Ms' in medians(kvorum) ? 'p50Ms' : 'recoveryMs';
  return line([
    title,
    ...[limitMs, medians(etcd)[time], medians(kvorum)[time]].map(formatNumber),
    ...([time, 'p99Ms', 'cpuPerWriteMs'] as const).map(ratioCell),
  ]);
}
