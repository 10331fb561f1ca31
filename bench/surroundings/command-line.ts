import { parseArgs } from 'node:util';
import { type BenchOptions, positive } from '../command-line.js';
import type { RoundOptions } from '../compare.js';
import { DISTANT_ROWS, type DistantRow } from './rows.js';

export interface DistantOptions
  extends RoundOptions,
    Pick<BenchOptions, 'builds' | 'alone' | 'list' | 'help' | 'readme' | 'output'> {
  rows: readonly DistantRow[];
  /** The results of an earlier run, which are shown instead of running anything. */
  render: string | undefined;
}

export const USAGE = `npm run bench:surroundings -- [options] [row ...]

Compares three members of kvorum and of etcd (KVORUM_BENCH_ETCD, or etcd on PATH) on imitated networks and disks.
Rows are chosen by any part of their names, such as plane or 30ms; without any, all are run. Needs root.

  --list                    the rows
  --rounds <n>              rounds per row and server (5; quick: 1)
  --seconds <n>             measured seconds of a round (2.5; quick: 0.3)
  --build [<title>=]<path>  the bin/etcd of another build of kvorum; also several times
  --kvorum-flag=<f>         a flag for all builds of kvorum
  --alone                   without etcd
  --quick                   small and without a warm-up: shows that everything runs
  --output <file>           where the results go as JSON (default: bench/results/surroundings-<time>.json)
  --render <file>           show the results of an earlier run
  --readme                  with --render: write them into README.md and bench/README.md
  --help                    this text
`;

/** @throws with a message for people. */
export function readCommandLine(argv: readonly string[]): DistantOptions {
  const { values, positionals } = parseArgs({
    args: [...argv],
    allowPositionals: true,
    options: {
      list: { type: 'boolean', default: false },
      rounds: { type: 'string' },
      seconds: { type: 'string' },
      build: { type: 'string', multiple: true, default: [] },
      'kvorum-flag': { type: 'string', multiple: true, default: [] },
      alone: { type: 'boolean', default: false },
      quick: { type: 'boolean', default: false },
      output: { type: 'string' },
      render: { type: 'string' },
      readme: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  const { quick, alone, list, help, output, render, readme } = values;
  if (readme && render === undefined) throw new Error('--readme needs --render <file>');
  const seconds = positive(values.seconds ?? (quick ? '0.3' : '2.5'), '--seconds');
  return {
    rows: chooseRows(positionals),
    rounds: Math.ceil(positive(values.rounds ?? (quick ? '1' : '5'), '--rounds')),
    settings: { quick, durationMs: seconds * 1000, warmupMs: quick ? 50 : 2000 },
    builds: values.build,
    kvorumFlags: values['kvorum-flag'],
    alone,
    list,
    help,
    output,
    render,
    readme,
  };
}

function chooseRows(parts: readonly string[]): readonly DistantRow[] {
  if (parts.length === 0) return DISTANT_ROWS;
  const unknown = parts.find((part) => !DISTANT_ROWS.some(({ name }) => name.includes(part)));
  if (unknown !== undefined) throw new Error(`there is no row ${unknown}; --list shows the rows`);
  return DISTANT_ROWS.filter(({ name }) => parts.some((part) => name.includes(part)));
}
