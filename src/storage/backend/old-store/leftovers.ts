/** Ends a migration in place that has reached format 3. No revision is copied, and a kill can come at any point. */
import { BUCKET_PREFIXES, FORMAT_KEY, LIVE_KEY, localKey } from '../buckets.js';
import { assertSpace } from '../defragment.js';
import { BackendCorruptError, RecordDamagedError } from '../errors.js';
import type { StoreRange } from '../key-value-store.js';
import { BEYOND_LAST_KEY, FIRST_KEY } from '../level-store.js';
import { encodeNumber } from '../numbers.js';
import { decodePurges, PURGES_KEY, type PurgeTraces } from '../purges.js';
import { HEADER_BYTES, RecordChecksums } from '../record-checksum.js';
import { prefixedRange } from '../scan.js';
import { hadSpace } from '../space.js';
import type { SplitDatabase } from '../split-database.js';
import { BARE_FROM_KEY, OldStoreError } from './layout.js';

const KEY_BUCKET = prefixedRange('key');
/** The keys on both sides of the revisions. */
const SIDES: readonly StoreRange[] = [
  { gte: FIRST_KEY, lt: KEY_BUCKET.gte },
  { gte: KEY_BUCKET.lt, lt: BEYOND_LAST_KEY },
];
const KEYS_PER_BATCH = 1000;

/**
 * Gives a store that began in format 0 or 1 an exact count. All records must be in tables.
 * @throws OldStoreError if it still has revisions of such a format, BackendCorruptError
 */
export async function countOnce(
  path: string,
  database: SplitDatabase,
  purges: PurgeTraces,
): Promise<void> {
  const bareFrom = database.getSync(BARE_FROM_KEY);
  if (bareFrom === undefined) return;
  const checksums = new RecordChecksums();
  if (!bareFrom.equals(checksums.stored(BARE_FROM_KEY, Buffer.alloc(0))))
    throw new OldStoreError(path);
  await assertNotBehindPurge(database, purges);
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
  const tables = await revisions.tables();
  for (const side of SIDES) {
    const isInTables = tables.some(
      ({ firstKey, lastKey }) =>
        firstKey.compare(side.lt) < 0 &&
        lastKey.compare(side.gte) >= 0 &&
        !(firstKey.equals(FORMAT_KEY) && lastKey.equals(FORMAT_KEY)),
    );
    if (!isInTables || !(await hadSpace(assertSpace(revisions, side)))) continue;
    let hasDeleted = false;
    const view = revisions.view(side);
    try {
      for (;;) {
        const pairs = await view.nextv(KEYS_PER_BATCH);
        if (pairs.length === 0) break;
        const keys = pairs.map(([key]) => key).filter((key) => !key.equals(FORMAT_KEY));
        const batch = revisions.batch();
        for (const key of keys) batch.del(key);
        await batch.write();
        hasDeleted ||= keys.length > 0;
      }
    } finally {
      await view.close();
    }
    if (hasDeleted) await database.rewrite(revisions, side);
  }
}
