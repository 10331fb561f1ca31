/** Ends a migration in place that has reached format 3. The store is not copied, and a kill can come at any point. */
import type { Disk } from '../../disk.js';
import { BUCKET_PREFIXES, FORMAT_KEY, LIVE_KEY, localKey } from '../buckets.js';
import type { Database, Table } from '../database.js';
import { assertSpace, regionsOf } from '../defragment.js';
import { BackendCorruptError, RecordDamagedError } from '../errors.js';
import type { StoreBatch, StoreRange, StoreView } from '../key-value-store.js';
import { BEYOND_LAST_KEY, FIRST_KEY } from '../level-store.js';
import { DryRunDisk } from '../leveldb/dry-run.js';
import { encodeNumber } from '../numbers.js';
import { decodePurges, PURGES_KEY, type PurgeTraces } from '../purges.js';
import { HEADER_BYTES, RecordChecksums } from '../record-checksum.js';
import { prefixedRange } from '../scan.js';
import { hadSpace } from '../space.js';
import type { SplitDatabase } from '../split-database.js';
import {
  BARE_FROM_KEY,
  BackendSpaceError,
  isBare,
  OldStoreError,
  RECORD_OVERHEAD_BYTES,
} from './layout.js';

type Pair = [key: Buffer, value: Buffer];
type Change = (batch: StoreBatch, pair: Pair) => unknown;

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
    await addChecksums(path, database);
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

async function addChecksums(path: string, database: SplitDatabase): Promise<void> {
  const { revisions } = database;
  const checksums = new RecordChecksums();
  const add: Change = (batch, [key, value]) => batch.put(key, checksums.stored(key, value));
  const steps: [region: StoreRange, writtenBytes: number][] = [];
  let [addedBytes, neededBytes] = [0, 0];
  for (const region of await regionsOf(database)) {
    const addedBefore = addedBytes;
    let writtenBytes = 0;
    // Unlike a view, this verifies the blocks. A new record is written, and then merged with the rest of its region.
    await database.visitAll(region, (key, source, start, end) => {
      const isNew = isBare(source, start, end);
      writtenBytes += (key.length + end - start + RECORD_OVERHEAD_BYTES) * (isNew ? 2 : 1);
      if (isNew) addedBytes += HEADER_BYTES;
    });
    // After a kill, the new records may all be there, but not merged.
    if (addedBytes === addedBefore && !region.hasOverlap) continue;
    steps.push([region, writtenBytes]);
    neededBytes = Math.max(neededBytes, addedBefore + writtenBytes);
  }
  for (const [region, writtenBytes] of steps) {
    if ((await revisions.freeSpaceFor('rescue')) < writtenBytes)
      throw new BackendSpaceError(path, neededBytes);
    await changeAll(database.view(region), revisions, ([, value]) => isBare(value), add);
    await database.rewrite(revisions, region);
  }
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
    const isOld = ([key]: Pair): boolean => !key.equals(FORMAT_KEY);
    const remove: Change = (batch, [key]) => batch.del(key);
    if (!(await changeAll(revisions.view(side), revisions, isOld, remove))) continue;
    // The merge of a table that also has revisions can take in the whole store.
    if (old.some((table) => reaches(table, KEY_BUCKET))) await database.writeTables();
    else await database.rewrite(revisions, side);
  }
}

/** Closes the view, and resolves to whether it had a wanted record. */
async function changeAll(
  view: StoreView,
  revisions: Database,
  isWanted: (pair: Pair) => boolean,
  change: Change,
): Promise<boolean> {
  try {
    for (let hasChanged = false; ;) {
      const pairs = await view.nextv(RECORDS_PER_BATCH);
      if (pairs.length === 0) return hasChanged;
      const batch = revisions.batch();
      for (const pair of pairs.filter(isWanted)) change(batch, pair);
      await batch.write();
      hasChanged ||= pairs.some(isWanted);
    }
  } finally {
    await view.close();
  }
}
