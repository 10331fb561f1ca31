/** The command line that all benchmarks share. */
import type { parseArgs } from 'node:util';
import type { ContenderChoice } from './contenders.js';
import { SECTIONS } from './published.js';
import type { BenchmarkName } from './results.js';
import type { RowSettings } from './rows/row.js';

export interface NamedRow {
  readonly name: string;
  readonly title: string;
  /** What `--list` shows instead of the title. */
  readonly description?: string;
}

export interface Benchmark<R extends NamedRow> {
  readonly name: BenchmarkName;
  /** How it is started. */
  readonly command: string;
  /** What it measures, and its own flags. */
  readonly help: string;
  /** What its arguments are: names of rows, or directories that each have an `etcd`. */
  readonly takes: 'rows' | 'directories';
  readonly rows: readonly R[];
  readonly defaults: {
    readonly rounds: number;
    readonly seconds: number;
    readonly warmupMs?: number;
  };
}

export interface Options<R extends NamedRow = NamedRow> extends ContenderChoice {
  readonly benchmark: Benchmark<R>;
  readonly rows: readonly R[];
  readonly rounds: number;
  readonly settings: RowSettings;
  readonly kvorumFlags: readonly string[];
  /** Saved runs that are shown instead of measuring. */
  readonly render: readonly string[];
  readonly readme: boolean;
  readonly output: string | undefined;
  readonly list: boolean;
  readonly help: boolean;
}

export const FLAGS = {
  list: { type: 'boolean', default: false },
  rows: { type: 'string' },
  rounds: { type: 'string' },
  seconds: { type: 'string' },
  build: { type: 'string', multiple: true },
  'kvorum-flag': { type: 'string', multiple: true },
  alone: { type: 'boolean', default: false },
  quick: { type: 'boolean', default: false },
  output: { type: 'string' },
  render: { type: 'boolean', default: false },
  readme: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const;

type Arguments = ReturnType<typeof parseArgs<{ options: typeof FLAGS; allowPositionals: true }>>;

const QUICK = { rounds: 1, seconds: 1, warmupMs: 300 };

export function usageOf({ command, takes, help, defaults }: Benchmark<NamedRow>): string {
  return `${command} [options] [${takes === 'rows' ? 'row' : 'directory with an etcd'} ...]

${help}
  --list                    the rows
  --rows <pattern>          only the rows whose name or title matches
  --rounds <n>              rounds for each row and server (${defaults.rounds})
  --seconds <n>             measured seconds of a timed row (${defaults.seconds})
  --build [<title>=]<path>  the bin/etcd of another build of kvorum; also several times
  --kvorum-flag=<flag>      a flag for all builds of kvorum; also several times
  --alone                   without etcd, which is KVORUM_BENCH_ETCD or the one on PATH
  --quick                   small and short: shows that everything runs
  --output <file>           where the run is saved (bench/results/<benchmark>-<time>.json)
  --render                  show saved runs, whose files are the arguments
  --readme                  write the figures into the READMEs; by default it runs their rows
  --help                    this text
`;
}

/** @throws with a message for the user. */
export function optionsOf<R extends NamedRow>(
  benchmark: Benchmark<R>,
  { values, positionals }: Arguments,
): Options<R> {
  const { quick, readme, render, alone, output, list, help } = values;
  if (render && positionals.length === 0) throw new Error('--render needs the files of saved runs');
  const names = benchmark.takes === 'rows' && !render ? positionals : [];
  const isPublished = readme && names.length === 0 && values.rows === undefined;
  const chosen = isPublished ? Object.keys(SECTIONS[benchmark.name].rows) : names;
  const pattern = new RegExp(values.rows ?? '');
  const rows = chooseRows(benchmark.rows, chosen).filter(
    ({ name, title }) => pattern.test(name) || pattern.test(title),
  );
  if (rows.length === 0) throw new Error(`no row matches ${values.rows}; --list shows the rows`);
  const { rounds, seconds, warmupMs = 0 } = quick ? QUICK : benchmark.defaults;
  return {
    benchmark,
    rows,
    rounds: Math.ceil(positive(values.rounds ?? String(rounds), '--rounds')),
    settings: {
      quick,
      durationMs: positive(values.seconds ?? String(seconds), '--seconds') * 1000,
      warmupMs,
    },
    directories: benchmark.takes === 'directories' ? positionals : [],
    alone,
    builds: values.build ?? [],
    kvorumFlags: values['kvorum-flag'] ?? [],
    render: render ? positionals : [],
    readme,
    output,
    list,
    help,
  };
}

/** A word is a row's whole name, or else the beginning of names, or else any part of them. No words: all rows. */
function chooseRows<R extends NamedRow>(rows: readonly R[], words: readonly string[]): R[] {
  const chosen = words.flatMap((word) => {
    const matches = [
      rows.filter(({ name }) => name === word),
      rows.filter(({ name }) => name.startsWith(word)),
      rows.filter(({ name }) => name.includes(word)),
    ].find(({ length }) => length > 0);
    if (matches === undefined) throw new Error(`there is no row ${word}; --list shows the rows`);
    return matches;
  });
  return rows.filter((row) => words.length === 0 || chosen.includes(row));
}

function positive(text: string, flag: string): number {
  const value = Number(text);
  if (!(value > 0)) throw new Error(`${flag} must be a positive number, not ${text}`);
  return value;
}
