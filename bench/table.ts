/** Runs as Markdown. */
import { formatNumber, formatRatio } from './format.js';
import {
  figureOf,
  isCount,
  MEASURE_NAMES,
  MEASURES,
  type MeasureName,
  median,
  ratiosOf,
} from './measures.js';
import { failuresOf, type RowResult, type Run } from './results.js';

/** A ratio of fewer rounds says so. */
export const FULL_ROUNDS = 5;

interface TableStyle {
  /** Default: all that were measured. */
  measuresOf?(row: RowResult): readonly MeasureName[];
  /** Writes the rounds' own ratios into a cell. Without it, there are no such columns. */
  describeRatios?: ((ratios: readonly number[]) => string) | undefined;
}

export const plural = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? '' : 's'}`;

export function medianRatio(ratios: readonly number[]): string {
  const text = formatRatio(median(ratios));
  return ratios.length < FULL_ROUNDS ? `${text} (${plural(ratios.length, 'round')})` : text;
}

/** The median with a third digit, and the rounds' extremes, which say how far to trust it. */
export function ratioWithRange(ratios: readonly number[]): string {
  const text = `×${formatNumber(median(ratios))}`;
  if (ratios.length === 1) return `${text} (1 round)`;
  return `${text} (${formatNumber(Math.min(...ratios))}–${formatNumber(Math.max(...ratios))})`;
}

/** The first columns, `texts`, are aligned left. */
export function markdownTable(
  texts: readonly string[],
  figures: readonly string[],
  lines: readonly (readonly string[])[],
): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  const rule = `|${'---|'.repeat(texts.length)}${'---:|'.repeat(figures.length)}`;
  return [line([...texts, ...figures]), rule, ...lines.map(line)].join('\n');
}

/** Every contender is compared with the first one, and the last also with those between. */
function pairsOf<T>([first, ...others]: readonly T[]): [T, T][] {
  const last = others.at(-1);
  if (first === undefined || last === undefined) return [];
  return [
    ...others.map((other): [T, T] => [other, first]),
    ...others.slice(0, -1).map((other): [T, T] => [last, other]),
  ];
}

/** A line for each measure of each row, and a column for each contender. */
export function renderTable(
  { titles, rows }: Pick<Run, 'titles' | 'rows'>,
  { measuresOf = () => MEASURE_NAMES, describeRatios }: TableStyle,
): string {
  const ratioCells = ({ columns }: RowResult, name: MeasureName): string[] => {
    if (describeRatios === undefined) return [];
    return pairsOf(columns).map(([one, base]) => {
      if (isCount(name) || MEASURES[name].better === 'none') return '';
      const ratios = ratiosOf(one.rounds, base.rounds, name);
      return ratios.length === 0 ? '–' : describeRatios(ratios);
    });
  };
  const lines = rows.flatMap((row) =>
    measuresOf(row)
      .filter((name) => row.columns.some(({ rounds }) => figureOf(rounds, name) !== undefined))
      .map((name, index) => [
        index === 0 ? row.title : '',
        MEASURES[name].title,
        ...row.columns.map(({ rounds }) => formatNumber(figureOf(rounds, name))),
        ...ratioCells(row, name),
      ]),
  );
  const pairs = describeRatios === undefined ? [] : pairsOf(titles);
  return markdownTable(
    ['row', 'measure'],
    [...titles, ...pairs.map((pair) => pair.join(' ÷ '))],
    lines,
  );
}

/** A line for each row of two contenders: its times at both sizes with their ratios, and how its CPU time grows. */
export function renderScaledTable({ titles, rows }: Pick<Run, 'titles' | 'rows'>): string {
  const lines = rows.map(({ title, columns }) => {
    const [base = [], other = []] = columns.map(({ rounds }) => rounds);
    const times = (name: MeasureName): string[] => [
      ...[base, other].map((rounds) => formatNumber(figureOf(rounds, name))),
      formatRatio(median(ratiosOf(other, base, name))),
    ];
    const growths = [base, other].map(
      (rounds) => `×${formatNumber(figureOf(rounds, 'cpuGrowth'))}`,
    );
    return [title, ...times('workSeconds'), ...times('tenfoldSeconds'), ...growths];
  });
  const timeTitles = (size: string): string[] => [
    ...titles.map((title) => `${size}: ${title}, s`),
    'ratio',
  ];
  const growthTitles = titles.map((title) => `CPU growth: ${title}`);
  return markdownTable(
    ['load'],
    [...timeTitles('1×'), ...timeTitles('10×'), ...growthTitles],
    lines,
  );
}

/** Where, of what and how a run was made. */
export function describeRun({ machine, command, startedAt, rounds }: Run): string {
  return [
    `Machine: ${machine.cores} × ${machine.cpu}, ${machine.memoryGigabytes} GB; Linux ${machine.kernel}; \`TMPDIR\` on ${machine.disk}.`,
    `Version: kvorum ${machine.commit} on Node.js ${machine.node}.`,
    `Run: \`${command}\` on ${startedAt.slice(0, 10)}, ${plural(rounds, 'round')}.`,
  ].join('\n');
}

/** All that a run has measured. */
export function renderRun(run: Run): string {
  const checks = run.checks.map(({ title, wanted, measured }) => [
    title,
    formatNumber(wanted),
    formatNumber(measured),
  ]);
  return [
    describeRun(run),
    ...(checks.length === 0 ? [] : [markdownTable(['check'], ['set', 'measured'], checks)]),
    renderTable(run, { describeRatios: ratioWithRange }),
    ...failuresOf(run),
  ].join('\n\n');
}
