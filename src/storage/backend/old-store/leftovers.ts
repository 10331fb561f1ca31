/** Ends a migration in place that has reached format 3. The store is not copied, and a kill can come at any point. */
import type { Disk } from '../../disk.js';
import { BUCKET_PREFIXES, FORMAT_KEY, LIVE_KEY, localKey } from '../buckets.js';
import type { Table } from '../database.js';
import { assertSpace, regionsOf } from '../defragment.js';
import { BackendCorruptError, RecordDamagedError } from '../errors.js';
import type { StoreRange, StoreView } from '../key-value-store.js';
import { BEYOND_LAST_KEY, FIRST_KEY } from '../level-store.js';
import { DryRunDisk } from '../leveldb/dry-run.js';
import { encodeNumber } from '../numbers.js';
import { decodePurges, PURGES_KEY, type PurgeTraces } from '../purges.js';
import { HEADER_BYTES, RecordChecksums } from '../record-checksum.js';
import { prefixedRange } from '../scan.js';
import { hadSpace } from '../space.js';
import type { SplitDatabase } from '../split-database.js';
import { BARE_FROM_KEY, BackendSpaceError, isBare, OldStoreError } from './layout.js';

type Pair = [key: Buffer, value: Buffer];

const KEY_BUCKET = prefixedRange('key');
/** The keys on both sides of the revisions. */
const SIDES: readonly StoreRange[] = [
  { gte: FIRST_KEY, lt: KEY_BUCKET.gte },
  { gte: KEY_BUCKET.lt, lt: BEYOND_LAST_KEY },
];
const RECORDS_PER_BATCH = 1000;

/**
 * Gives a store that began in format 0 or 1 the checksums that it lacks, and an exact count. All records must be in tables.
 * @throws BackendCorruptError, BackendSpaceError; OldStoreError if a dry run would have to rewrite records
 */
export async function settleBareRecords(
  path: string,
  database: SplitDatabase,
  { disk, purges }: { readonly disk: Disk; readonly purges: PurgeTraces },
): Promise<void> {
  const bareFrom = database.getSync(BARE_FROM_KEY);
  if (bareFrom === undefined) return;
  await assertNotBehindPurge(database, purges);
  if (bareFrom.length > HEADER_BYTES) {
    if (disk instanceof DryRunDisk) throw new OldStoreError(path);
    for (const region of await regionsOf(database)) await addChecksums(path, database, region);
  }
  const checksums = new RecordChecksums();
  let count = 0;
  let sizeBytes = 0;
  await database.visitAll(KEY_BUCKET, (key, source, start, end) => {
    if (!checksums.matches(BUCKET_PREFIXES.key, key, 0, source, start, end))
      throw new RecordDamagedError(BUCKET_PREFIXES.key, key);
    count++;
    sizeBytes += key.length + end - start - HEADER_BYTES;
  });
  const live = Buffer.concat([encodeNumber(count), encodeNumber(sizeBytes)]);
  const batch = database.metadata.batch();
  batch.put(localKey(LIVE_KEY), checksums.stored(localKey(LIVE_KEY), live));
  batch.del(BARE_FROM_KEY);
  await batch.write();
}

async function addChecksums(
  path: string,
  database: SplitDatabase,
  region: StoreRange,
): Promise<void> {
  const { revisions } = database;
  const checksums = new RecordChecksums();
  // A view verifies nothing.
  for await (const _ of revisions.checkTables(region));
  // The new records and their merge are on disk beside the old ones.
  const writtenBytes = 2 * (await revisions.tableBytes(region));
  const fits = (await revisions.freeSpaceFor('rescue')) >= writtenBytes;
  let hasWritten = false;
  for await (const pairs of batchesOf(database.view(region), ([, value]) => isBare(value))) {
    if (!fits) throw new BackendSpaceError(path, writtenBytes);
    const batch = revisions.batch();
    for (const [key, value] of pairs) batch.put(key, checksums.stored(key, value));
    await batch.write();
    hasWritten = true;
  }
  if (hasWritten) await database.rewrite(revisions, region);
}

/** Without an exact count, nothing else shows that a purge has taken records which the metadata needs. */
export async function assertNotBehindPurge(
  database: SplitDatabase,
  purges: PurgeTraces,
): Promise<void> {
  const { count } = decodePurges(database.getSync(PURGES_KEY)?.subarray(HEADER_BYTES));
  if ((await purges.readMark()) <= count) return;
  throw new BackendCorruptError('backend: the metadata is older than a purge of the revisions');
}

/** Removes the originals of the metadata from among the revisions. Without the space for that, a later start does. */
export async function removeOldMetadata(database: SplitDatabase): Promise<void> {
  const { revisions } = database;
  const reaches = ({ firstKey, lastKey }: Table, { gte, lt }: StoreRange): boolean =>
    firstKey.compare(lt) < 0 && lastKey.compare(gte) >= 0;
  const tables = (await revisions.tables()).filter(
    ({ firstKey, lastKey }) => !(firstKey.equals(FORMAT_KEY) && lastKey.equals(FORMAT_KEY)),
  );
  for (const side of SIDES) {
    const old = tables.filter((table) => reaches(table, side));
    if (old.length === 0 || !(await hadSpace(assertSpace(revisions, side)))) continue;
    let hasDeleted = false;
    for await (const pairs of batchesOf(revisions.view(side), ([key]) => !key.equals(FORMAT_KEY))) {
      const batch = revisions.batch();
      for (const [key] of pairs) batch.del(key);
      await batch.write();
      hasDeleted = true;
    }
    if (!hasDeleted) continue;
    // The merge of a table that also has revisions can take in the whole store.
    if (old.some((table) => reaches(table, KEY_BUCKET))) await database.writeTables();
    else await database.rewrite(revisions, side);
  }
}

/** No batch is empty. It closes the view. */
async function* batchesOf(
  view: StoreView,
  isWanted: (pair: Pair) => boolean,
): AsyncGenerator<Pair[]> {
  try {
    for (;;) {
      const pairs = await view.nextv(RECORDS_PER_BATCH);
      if (pairs.length === 0) return;
      if (pairs.some(isWanted)) yield pairs.filter(isWanted);
    }
  } finally {
    await view.close();
  }
}
