/** Verifies the checksums of a database's tables, which LevelDB's binding never does. */

import { join } from 'node:path';
import { knob } from '../../../base/knob.js';
import { START_COUNT } from '../../../base/layout.js';
import { ProtoReader } from '../../../proto/wire.js';
import { type Disk, hasCode } from '../../disk.js';
import { BUCKET_PREFIXES } from '../buckets.js';
import { BackendCorruptError } from '../errors.js';
import type { StoreRange } from '../key-value-store.js';
import { HEADER_BYTES, hasChecksum, RecordChecksums } from '../record-checksum.js';
import { prefixedRange } from '../scan.js';
import { isDeletion, userKeyLength } from './internal-key.js';
import { ManifestReader, type TableFile, type TableSource } from './manifest.js';
import type { BlockEntries } from './table-block.js';
import { tableName } from './table-cursor.js';
import { bytesOfFile, type TableBytes, verifyBlocks } from './table-file.js';

/** A message names this many keys, each with at most so many bytes. */
const MAX_NAMED_KEYS = 10;
const MAX_NAME_BYTES = 200;
/** Verified at every start: it takes some ten milliseconds. */
const SMALL_BYTES = knob('table-check.SMALL_BYTES', 32 << 20, [0]);
const MAX_UNCHECKED_STARTS = 3;
/** The process cannot report the signal itself: a handler would return to the same read and get the signal again. */
const ENDED_BY_SIGNAL =
  'the last run ended without closing the store: if it got SIGBUS or SIGSEGV, ' +
  'which leave no message, then reading this file was the cause';

export interface CheckProgress {
  readonly checkedBytes: number;
  readonly totalBytes: number;
}

/**
 * Verifies each block of a table, and each record of the key bucket in it.
 * @throws BackendCorruptError, which names the keys of damaged records
 */
export async function verifyTableBytes(table: TableBytes, path: string): Promise<void> {
  const checksums = new RecordChecksums();
  const names = new Set<string>();
  const problem = await verifyBlocks(table, (entry) => {
    const { key, keyLength, source, valueStart, valueEnd } = entry;
    if (key[0] !== BUCKET_PREFIXES.key || isDeletion(key, keyLength)) return;
    if (!hasChecksum(source, valueStart, valueEnd)) return;
    const revision = entry.keyWithoutBucket(userKeyLength(keyLength));
    if (checksums.matches(BUCKET_PREFIXES.key, revision, 0, source, valueStart, valueEnd)) return;
    if (names.size < MAX_NAMED_KEYS) names.add(keyNameOf(entry));
  });
  if (problem === undefined && names.size === 0) return;
  const keys = names.size === 0 ? '' : `, with the value of ${[...names].join(', ')}`;
  throw new BackendCorruptError(
    `backend: ${path} is damaged: ${problem ?? 'a record with a wrong checksum'}${keys}`,
  );
}

/** {@link verifyTableBytes} for a file. */
export async function verifyTable(disk: Disk, path: string): Promise<void> {
  await using file = await disk.open(path, 'read');
  await verifyTableBytes(await bytesOfFile(file), path);
}

/** The key in a damaged record, where most of the bytes are the value's. */
function keyNameOf({ source, valueStart, valueEnd }: BlockEntries): string {
  try {
    const key = new ProtoReader(source, valueStart + HEADER_BYTES + 1, valueEnd).bytes();
    return JSON.stringify(Buffer.from(key.subarray(0, MAX_NAME_BYTES)).toString());
  } catch {
    return 'an unknown key';
  }
}

/**
 * Verifies the current tables, or those that reach into `range`, one in each step. It may run beside
 * LevelDB: a table that has been merged meanwhile is left out.
 * @throws BackendCorruptError if one is damaged or missing; the disk's errors
 */
export async function* checkTables(
  source: TableSource,
  range?: StoreRange,
): AsyncGenerator<CheckProgress> {
  const tables = (await tablesOf(source)).filter((table) => !range || reachesInto(table, range));
  const totalBytes = sizeOf(tables);
  let checkedBytes = 0;
  for (const table of tables) {
    await checkTable(source, table, (path) => verifyTable(source.disk, path));
    checkedBytes += table.sizeBytes;
    yield { checkedBytes, totalBytes };
  }
}

/** Compares a table's size with the manifest, and then calls `verify`. */
async function checkTable(
  source: TableSource,
  table: TableFile,
  verify?: (path: string) => Promise<void>,
): Promise<void> {
  const path = join(source.path, tableName(table));
  let problem: string;
  try {
    const sizeBytes = await source.disk.fileSizeBytes(path);
    if (sizeBytes === table.sizeBytes) return await verify?.(path);
    problem = `backend: ${path} is damaged: it has ${sizeBytes} of ${table.sizeBytes} bytes`;
  } catch (error) {
    if (error instanceof BackendCorruptError) problem = error.message;
    else if (hasCode(error, 'EIO')) problem = `backend: ${path} cannot be read (EIO)`;
    else if (!hasCode(error, 'ENOENT')) throw error;
    // LevelDB removes a table from its manifest first.
    else if ((await tablesOf(source)).every(({ number }) => number !== table.number)) return;
    else problem = `backend: ${path} is missing`;
  }
  throw new BackendCorruptError(`${problem}${revisionsText(table)}`);
}

/** A table may begin before the key bucket, and end behind it. */
function revisionsText(table: TableFile): string {
  if (!reachesInto(table, prefixedRange('key'))) return '';
  const [first, last] = [table.firstKey, table.lastKey].map((key) =>
    key[0] === BUCKET_PREFIXES.key && key.length > 16
      ? Buffer.from(key).readBigUInt64BE(1)
      : undefined,
  );
  const end = last === undefined ? 'on' : `to ${last}`;
  return `; the file may have keys of the revisions from ${first ?? 1} ${end}`;
}

async function tablesOf(source: TableSource): Promise<TableFile[]> {
  return (await source.read())?.levels.flat() ?? [];
}

const sizeOf = (tables: readonly TableFile[]): number =>
  tables.reduce((sum, table) => sum + table.sizeBytes, 0);

function reachesInto({ firstKey, lastKey }: TableFile, { gte, lt }: StoreRange): boolean {
  const userKey = (key: Uint8Array): Uint8Array => key.subarray(0, userKeyLength(key.length));
  return gte.compare(userKey(lastKey)) <= 0 && lt.compare(userKey(firstKey)) >= 0;
}

/**
 * Checks the tables before LevelDB opens them, because a signal kills the process if LevelDB reads a truncated
 * or zeroed table. The size of each table is always checked. The content is checked if the store is small, or
 * if several runs have ended without closing it.
 * @throws BackendCorruptError
 */
export async function checkBeforeOpening(source: TableSource): Promise<void> {
  const { disk, path } = source;
  const tables = await tablesOf(source);
  const starts = await disk.fileSizeBytes(join(path, START_COUNT)).catch(() => 0);
  const isThorough = starts >= MAX_UNCHECKED_STARTS || sizeOf(tables) <= SMALL_BYTES.value;
  try {
    if (isThorough) for await (const _ of checkTables(source));
    else for (const table of tables) await checkTable(source, table);
  } catch (error) {
    if (starts === 0 || !(error instanceof BackendCorruptError)) throw error;
    throw new BackendCorruptError(`${error.message}; ${ENDED_BY_SIGNAL}`, { cause: error });
  }
  await countStarts(source, isThorough ? 1 : starts + 1).catch(() => {});
}

async function countStarts({ disk, path }: TableSource, starts: number): Promise<void> {
  const file = await disk.open(join(path, START_COUNT), 'create');
  await file.truncate(starts).finally(() => file.close());
}

/** Call it when the database is closed, while its directory is still this one's. */
export function forgetStarts({ disk, path }: TableSource): Promise<void> {
  return disk.removeTree(join(path, START_COUNT)).catch(() => {});
}

/** Like {@link checkTables}, for a database that this process has not opened. */
export async function* checkDirectory(disk: Disk, path: string): AsyncGenerator<CheckProgress> {
  const manifest = new ManifestReader(disk, path);
  if ((await manifest.read()) === undefined) {
    throw new BackendCorruptError(`backend: ${join(path, 'CURRENT')} is missing`);
  }
  yield* checkTables(manifest);
}
