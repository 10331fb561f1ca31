import type { MigrationCheck } from '../../recovery/migration/index.js';
import { encodeGoJson } from '../etcdctl/output/go-json.js';
import { formatBytes } from '../etcdctl/output/rows.js';
import { draw } from '../etcdctl/output/table.js';
import { CommandError, EXIT } from '../framework/exit.js';

/** One value of the output, with its name in each format. */
interface Cell {
  readonly json: string;
  readonly field: string;
  readonly column: string;
  readonly value: string | number;
  /** The value as `simple` and `table` show it. */
  readonly shown: string;
}

/** Output that consists of one row of values. */
export type Row = readonly Cell[];

/** `snapshot status`. */
export function statusRow(status: {
  readonly hash: number;
  readonly revision: number;
  readonly totalKey: number;
  readonly totalSizeBytes: number;
  readonly version: string;
}): Row {
  const { hash, revision, totalKey, totalSizeBytes, version } = status;
  const cell = (
    [json, field, column]: readonly [string, string, string],
    value: string | number,
    shown = String(value),
  ): Cell => ({ json, field, column, value, shown });
  return [
    cell(['hash', 'Hash', 'hash'], hash, hash.toString(16)),
    cell(['revision', 'Revision', 'revision'], revision),
    cell(['totalKey', 'Keys', 'total keys'], totalKey),
    cell(['totalSize', 'Size', 'total size'], totalSizeBytes, formatBytes(totalSizeBytes)),
    cell(['version', 'Version', 'version'], version),
  ];
}

/** `hashkv`. */
export function hashRow(hash: {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
}): Row {
  const cell = (json: string, field: string, value: number): Cell => ({
    json,
    field,
    value,
    column: field.toLowerCase(),
    shown: String(value),
  });
  return [
    cell('hash', 'Hash', hash.hash),
    cell('hashRevision', 'Hash revision', hash.hashRevision),
    cell('compactRevision', 'Compact revision', hash.compactRevision),
  ];
}

/** One line per value, for rows that are too long for one line. */
export function migrationCheckRow({ hash, members, ...found }: MigrationCheck): Row {
  const version = found.clusterVersion ?? '';
  const cell = (json: string, field: string, value: string | number, shown?: string): Cell => ({
    json,
    field,
    value,
    column: field.toLowerCase(),
    shown: shown ?? String(value),
  });
  const bytes = (json: string, field: string, value: number): Cell =>
    cell(json, field, Math.round(value), formatBytes(value));
  const seconds = Math.ceil(found.startSeconds);
  return [
    cell('database', 'Database', found.path),
    bytes('databaseSize', 'Size', found.sizeBytes),
    cell('clusterVersion', 'Cluster version', version, version || 'not decided'),
    cell('members', 'Members', members.join(',')),
    cell('keys', 'Keys', found.keys),
    cell('hash', 'Hash', hash.hash),
    cell('hashRevision', 'Hash revision', hash.hashRevision),
    cell('compactRevision', 'Compact revision', hash.compactRevision),
    cell('startSeconds', 'First start', seconds, `about ${seconds} s`),
    bytes('startMemory', 'Memory', found.memoryBytes),
  ];
}

/** A line for each value, for rows that are too long for one. */
export function linesOf(row: Row): string {
  const width = Math.max(...row.map(({ field }) => field.length)) + 2;
  return row.map(({ field, shown }) => `${`${field}:`.padEnd(width)}${shown}\n`).join('');
}

/** Formats a row as text. */
export type RowPrinter = (row: Row) => string;

const PRINTERS: Readonly<Record<string, RowPrinter>> = {
  simple: (row) => `${row.map(({ shown }) => shown).join(', ')}\n`,
  json: (row) =>
    `${encodeGoJson(Object.fromEntries(row.map(({ json, value }) => [json, value])))}\n`,
  fields: (row) => row.map(({ field, value }) => `"${field}" : ${value}\n`).join(''),
  table: (row) =>
    draw({
      header: row.map(({ column }) => column),
      rows: [row.map(({ shown }) => shown)],
    }),
  protobuf: () => {
    throw new CommandError(EXIT.badFeature, 'protobuf not supported as output format');
  },
};

/**
 * The printer for the format of `--write-out`.
 * @throws CommandError for an unknown format
 */
export function rowPrinter(format: string): RowPrinter {
  const printer = Object.hasOwn(PRINTERS, format) ? PRINTERS[format] : undefined;
  if (printer === undefined) throw new CommandError(EXIT.badFeature, 'unsupported output format');
  return printer;
}
