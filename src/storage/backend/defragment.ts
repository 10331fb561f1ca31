/** Frees the space of deleted records, one region of the revisions at a time. Reads and writes continue. */
import { BUCKET_PREFIXES, FORMAT_KEY } from './buckets.js';
import { type Database, MAX_TABLE_BYTES, type Table } from './database.js';
import { BackendError } from './errors.js';
import type { StoreRange } from './key-value-store.js';
import { BEYOND_LAST_KEY, FIRST_KEY } from './level-store.js';
import { prefixedRange } from './scan.js';
import type { SplitDatabase } from './split-database.js';

const KEY_BUCKET = prefixedRange('key');
/** The prefix of the bucket and a main revision. */
const BORDER_BYTES = 9;
const KEYS_PER_READ = 1000;

/** Neighbouring tables of revisions. */
export interface Region extends StoreRange {
  readonly tableCount: number;
}

const isRevision = (key: Buffer): boolean => key[0] === BUCKET_PREFIXES.key;

/** Divides the tables into regions of about 10 MiB. Each begins with a table, so its rewrite touches no other. */
export async function regionsOf({ revisions }: SplitDatabase): Promise<Region[]> {
  const tables = (await revisions.tables()).filter(
    ({ firstKey }) => firstKey.compare(KEY_BUCKET.lt) < 0,
  );
  const regions: Region[] = [];
  let gte = KEY_BUCKET.gte;
  let lastKey = gte;
  let [sizeBytes, tableCount] = [0, 0];
  for (const table of tables.sort((a, b) => a.firstKey.compare(b.firstKey))) {
    const border = table.firstKey.subarray(0, BORDER_BYTES);
    if (sizeBytes >= MAX_TABLE_BYTES && border.compare(gte) > 0) {
      regions.push({ gte, lt: border, tableCount });
      [gte, sizeBytes, tableCount] = [border, 0, 0];
    }
    sizeBytes += table.sizeBytes;
    tableCount++;
    if (table.lastKey.compare(lastKey) > 0) lastKey = table.lastKey;
  }
  const lt = isRevision(lastKey) ? Buffer.concat([lastKey, Buffer.alloc(1)]) : KEY_BUCKET.lt;
  return [...regions, { gte, lt, tableCount }];
}

/** @throws BackendError if the disk is too full; nothing has changed then */
export async function rewriteRegion(database: SplitDatabase, range: StoreRange): Promise<void> {
  const { revisions } = database;
  await assertRoom(revisions, 2 * (await revisions.tableBytes(range)));
  await database.rewrite(revisions, range);
}

/** Rewrites all tables without deleted data. */
export async function defragment(database: SplitDatabase): Promise<void> {
  const { revisions, metadata } = database;
  await assertRoom(revisions, 0);
  await separateRevisions(database);
  await database.writeTables();
  for (const region of await regionsOf(database)) await rewriteRegion(database, region);
  await database.commit();
  await assertRoom(metadata, 2 * (await metadata.sizeBytes()));
  await database.rewrite(metadata, { gte: FIRST_KEY, lt: BEYOND_LAST_KEY });
}

/** On a full disk, LevelDB would fail in the middle of a merge, and then take no more writes. */
async function assertRoom(part: Database, mergedBytes: number): Promise<void> {
  const neededBytes = mergedBytes + 2 * Math.min(await part.sizeBytes(), 2 * MAX_TABLE_BYTES);
  if (await part.hasRoom(neededBytes)) return;
  const needed = `${Math.ceil(neededBytes / 2 ** 20)} MiB`;
  throw new BackendError(`backend: not enough free disk space to defragment: ${needed} are needed`);
}

/**
 * Completes the migration from format 2, in which each table reached from its revisions to the metadata
 * behind them. LevelDB would merge all new tables with such a one, and the result would be such a one again.
 * The tables show whether this is needed, so it can be interrupted at any point:
 *
 * 1. The old metadata is deleted on both sides of the revisions, and their tables are merged.
 * 2. The record of the format must stay. A filler before it, as large as a table may be, makes that merge end
 *    the last table of revisions there.
 * 3. The filler is deleted.
 */
export async function separateRevisions(database: SplitDatabase): Promise<void> {
  const { revisions } = database;
  const isMixed = ({ firstKey, lastKey }: Table): boolean =>
    !firstKey.equals(FORMAT_KEY) && !(isRevision(firstKey) && isRevision(lastKey));
  if (!(await revisions.tables()).some(isMixed)) return;
  // LevelDB merges up to 25 tables at once.
  await assertRoom(
    revisions,
    Math.min((await revisions.sizeBytes()) + 2 * MAX_TABLE_BYTES, 25 * MAX_TABLE_BYTES),
  );
  // A merge would hide the damage of records that have no checksum of their own yet.
  for await (const _ of revisions.checkTables());
  const filler = KEY_BUCKET.lt;
  for (const range of [
    { gte: FIRST_KEY, lt: KEY_BUCKET.gte },
    { gte: filler, lt: BEYOND_LAST_KEY },
  ]) {
    const keys = await keysIn(revisions, range);
    await database.rewrite(revisions, range, (batch) => {
      for (const key of keys) if (!key.equals(FORMAT_KEY)) batch.del(key);
      if (range.gte === filler) batch.put(filler, Buffer.alloc(MAX_TABLE_BYTES));
    });
  }
  await database.rewrite(revisions, { gte: filler, lt: filler }, (batch) => batch.del(filler));
}

async function keysIn(part: Database, range: StoreRange): Promise<Buffer[]> {
  const keys: Buffer[] = [];
  const view = part.view(range);
  try {
    for (;;) {
      const pairs = await view.nextv(KEYS_PER_READ);
      if (pairs.length === 0) return keys;
      for (const [key] of pairs) keys.push(key);
    }
  } finally {
    await view.close();
  }
}
