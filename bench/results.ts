import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { repositoryRoot } from '../test/support/repository.js';
import type { Machine } from './machine.js';
import type { Column } from './rounds.js';

/** Git ignores it. */
export const RESULTS_DIRECTORY = join(repositoryRoot, 'bench', 'results');

export type BenchmarkName =
  | 'surroundings'
  | 'loopback'
  | 'bursts'
  | 'consistent-lists'
  | 'sick-member'
  | 'hung-disk'
  | 'full-disk'
  | 'transports';

/** A measurement of the benchmark's own tools: an imitated disk, or a load generator. */
export interface Check {
  readonly title: string;
  readonly wanted?: number;
  readonly measured: number;
}

export interface RowResult {
  readonly name: string;
  readonly title: string;
  /** In the order of the run's titles. */
  readonly columns: readonly Column[];
}

/** One run of a benchmark, as it is saved. */
export interface Run {
  readonly benchmark: BenchmarkName;
  readonly command: string;
  readonly startedAt: string;
  readonly machine: Machine;
  readonly quick: boolean;
  /** As asked for; a row may have its own limit. */
  readonly rounds: number;
  /** Of the contenders. */
  readonly titles: readonly string[];
  readonly checks: readonly Check[];
  readonly rows: RowResult[];
}

export function readJson<T>(path: string): T {
  return JSON.parse(readFileSync(path, 'utf8')) as T;
}

export function writeJson(path: string, value: unknown): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${JSON.stringify(value, null, 2)}\n`);
}

export function failuresOf({ titles, rows }: Pick<Run, 'titles' | 'rows'>): string[] {
  return rows.flatMap(({ name, columns }) =>
    columns.flatMap(({ failure }, index) =>
      failure === undefined ? [] : `${name} FAILED on ${titles[index]}: ${failure}`,
    ),
  );
}
