/** The measurements of a soak: their table, and whether they stay level. */
import { MANIFESTS_AND_LOGS_BYTES, MIB } from './limits.js';
import type { Peaks } from './machine.js';
import type { StartCost } from './supervisor.js';
import type { StoreFiles } from './volume.js';

/** Taken after a compaction of all history, always with the same keys. */
export interface Row {
  readonly minute: number;
  readonly writtenBytes: number;
  readonly tablesMade: number;
  readonly kills: number;
  readonly memoryBytes: number;
  readonly inUseBytes: number;
  readonly files: StoreFiles;
  /** Since the row before. */
  readonly peaks: Peaks;
  /** There is none within the long run. */
  readonly start: StartCost | undefined;
}

/** With the usual memtables, 240 MB of updates of pods, with compactions, make 75 tables. */
const USUAL_BYTES_PER_TABLE = 3.2e6;
const USUAL_BYTES_PER_DAY = 300e3 * 86_400;

const mib = (sizeBytes: number | undefined, digits = 0): string =>
  sizeBytes === undefined ? '' : (sizeBytes / MIB).toFixed(digits);

const COLUMNS: Readonly<Record<string, (row: Row) => string | number>> = {
  minute: (row) => row.minute.toFixed(1),
  written: (row) => mib(row.writtenBytes),
  'tables made': (row) => row.tablesMade,
  kills: (row) => row.kills,
  memory: (row) => mib(row.memoryBytes),
  'peak memory': (row) => mib(row.peaks.memoryBytes),
  'in use': (row) => mib(row.inUseBytes),
  'disk beyond': (row) => mib(row.files.sizeBytes - row.inUseBytes),
  'peak disk': (row) => mib(row.peaks.storeBytes),
  files: (row) => row.files.count,
  'manifests, LOG': (row) => mib(row.files.manifestsAndLogsBytes, 2),
  'start CPU s': ({ start }) => (start === undefined ? '' : (start.cpuMs / 1000).toFixed(2)),
  'start memory': (row) => mib(row.start?.memoryBytes),
};

/**
 * These have no documented bound below the container's. So no later value may exceed the highest of the first
 * third by more than its noise: a garbage collection that is still due, or a start without a recent checkpoint.
 * The memory at rest is not among them, because it depends on which shapes have run since the last start.
 */
const LEVEL: Readonly<Record<string, { of(row: Row): number | undefined; noise: number }>> = {
  'the peak memory in MiB': { of: (row) => row.peaks.memoryBytes / MIB, noise: 48 },
  'the memory of a start in MiB': {
    of: ({ start }) => start && start.memoryBytes / MIB,
    noise: 32,
  },
  'the CPU time of a start in ms': { of: ({ start }) => start?.cpuMs, noise: 1500 },
};

const lineOf = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

/** In Markdown. Sizes are in MiB. */
export const HEAD = [
  lineOf(Object.keys(COLUMNS)),
  lineOf(Object.keys(COLUMNS).map((name) => `${'-'.repeat(name.length - 1)}:`)),
].join('\n');

export function format(row: Row): string {
  return lineOf(Object.entries(COLUMNS).map(([name, of]) => `${of(row)}`.padStart(name.length)));
}

export function daysOf(tables: number): string {
  return ((tables * USUAL_BYTES_PER_TABLE) / USUAL_BYTES_PER_DAY).toFixed(1);
}

/** One sentence for each curve that does not stay level. */
export function risesOf(rows: readonly Row[]): string[] {
  const third = Math.ceil(rows.length / 3);
  const rises: string[] = [];
  for (const [name, { of, noise }] of Object.entries(LEVEL)) {
    const highest = (some: readonly Row[]): number =>
      Math.round(Math.max(...some.map((row) => of(row) ?? 0)));
    const [early, late] = [highest(rows.slice(0, third)), highest(rows.slice(third))];
    if (late > early + noise) rises.push(`${name} has risen from ${early} to ${late}`);
  }
  if (rows.some(({ files }) => files.manifestsAndLogsBytes > MANIFESTS_AND_LOGS_BYTES)) {
    rises.push(`manifests and LOG files have exceeded ${mib(MANIFESTS_AND_LOGS_BYTES)} MiB`);
  }
  return rises;
}
