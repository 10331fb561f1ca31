/** Merges LevelDB's table files into a single iteration over all entries. */

import { WireError } from '../../../proto/wire.js';
import { hasCode } from '../../disk.js';
import { BackendCorruptError } from '../errors.js';
import { compareInternalKeys, compareKeys, userKeyLength } from './internal-key.js';
import type { TableFile, TableSource } from './manifest.js';
import type { BlockEntries } from './table-block.js';
import { TableCursor } from './table-cursor.js';
import type { KeyBounds } from './table-file.js';

/** Receives the entries of an iteration. */
export interface EntrySink {
  /** Receives one put or deletion; the newest one of a key comes first. Valid only during the call. */
  take(entry: BlockEntries): void;
  /**
   * The key from which the iteration can continue after an interruption, inclusive; empty if there is none
   * yet. Entries after this key have not been processed. The sink must handle entries that it receives twice.
   */
  readonly position: Uint8Array;
}

/** How often an iteration restarts at the same key because LevelDB removed a table before it was opened. */
const MAX_RESTARTS = 100;

/**
 * Passes the entries within `bounds` of all tables to the sink, in ascending order. Each step
 * of the iteration processes a quarter of a megabyte. LevelDB may compact meanwhile. Throws {@link
 * BackendCorruptError}, and the errors of the sink.
 */
export async function* walkTables(
  source: TableSource,
  bounds: KeyBounds,
  sink: EntrySink,
): AsyncGenerator<void> {
  let position = Buffer.from(sink.position);
  for (let restarts = 0; ; restarts++) {
    const from = position.length === 0 ? bounds.from : position;
    try {
      yield* mergeTables(source, { from, below: bounds.below }, sink);
      return;
    } catch (error) {
      if (!position.equals(sink.position)) restarts = 0;
      position = Buffer.from(sink.position);
      const isGone = hasCode(error, 'ENOENT');
      // LevelDB removes a table when others contain its data. Continue with those after the last key.
      if (isGone && restarts < MAX_RESTARTS) continue;
      if (!isGone && !(error instanceof WireError)) throw error;
      const text = `backend: a table in ${source.path} is damaged or missing: ${String(error)}`;
      throw new BackendCorruptError(text, { cause: error });
    }
  }
}

/** One iteration over the current tables. */
async function* mergeTables(
  source: TableSource,
  bounds: KeyBounds,
  sink: EntrySink,
): AsyncGenerator<void> {
  const files = await source.read();
  const cursors = sources(files?.levels ?? [], bounds).map(
    (tables) => new TableCursor(source, tables, bounds),
  );
  try {
    const open: TableCursor[] = [];
    for (const cursor of cursors) if (await isAtEntry(cursor)) open.push(cursor);
    while (open.length > 0) {
      open.sort(compareCursors);
      const [first, second] = open as [TableCursor, TableCursor | undefined];
      if (takeRun(first, second, sink)) {
        if (first.isOutOfBounds) open.shift();
        continue;
      }
      yield;
      if (!(await isAtEntry(first))) open.shift();
    }
  } finally {
    for (const cursor of cursors) await cursor.close();
  }
}

/**
 * Passes on entries of the cursor with the lowest key, until another cursor has a lower one. Returns false if
 * the cursor must read more data first.
 */
function takeRun(first: TableCursor, second: TableCursor | undefined, sink: EntrySink): boolean {
  do {
    sink.take(first.entries);
    if (!first.step()) return false;
    if (first.isOutOfBounds) return true;
  } while (second === undefined || compareCursors(first, second) < 0);
  return true;
}

async function isAtEntry(cursor: TableCursor): Promise<boolean> {
  return (await cursor.fill()) && !cursor.isOutOfBounds;
}

function compareCursors(a: TableCursor, b: TableCursor): number {
  const { entries: left } = a;
  const { entries: right } = b;
  return compareInternalKeys(left.key, left.keyLength, right.key, right.keyLength);
}

/**
 * Lists of tables in ascending key order: each table of level 0 separately, and all tables of each other
 * level together.
 */
function sources(levels: readonly (readonly TableFile[])[], bounds: KeyBounds): TableFile[][] {
  const [overlapping = [], ...ascending] = levels.map((tables) =>
    tables.filter((table) => overlaps(table, bounds)).sort(byFirstKey),
  );
  return [...overlapping.map((table) => [table]), ...ascending];
}

function overlaps({ firstKey, lastKey }: TableFile, { from, below }: KeyBounds): boolean {
  return (
    compareKeys(lastKey, userKeyLength(lastKey.length), from, from.length) >= 0 &&
    compareKeys(firstKey, userKeyLength(firstKey.length), below, below.length) < 0
  );
}

function byFirstKey(a: TableFile, b: TableFile): number {
  return compareInternalKeys(a.firstKey, a.firstKey.length, b.firstKey, b.firstKey.length);
}
