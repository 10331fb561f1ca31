/** Frees the space of deleted records. */
import { BUCKET_PREFIXES } from './buckets.js';
import { BackendError } from './errors.js';
import type { StoreRange } from './key-value-store.js';
import type { LevelStore } from './level-store.js';
import { BEYOND_LAST_KEY, FIRST_KEY, openView } from './level-store.js';

/**
 * Rewriting this much takes about a second. LevelDB runs only one compaction at a time, and writes have to
 * wait when twelve memtables are queued.
 */
export const SLICE_BYTES = 64 << 20;
/** A write has failed. LevelDB would go on, but could not read its log beyond that point. */
export class TornLogError extends BackendError {}

/**
 * Rewrites all tables without deleted data, slice by slice. Reads and writes continue meanwhile. `checkRoom` can end it
 * before each slice with an error.
 *
 * LevelDB's manual compaction moves tables down level by level, but does not rewrite those on the lowest
 * level. So this function first deletes non-existing keys at both ends of each slice. This creates a new
 * table that covers the slice and has to be merged through all levels.
 */
export async function rewriteTables(
  store: LevelStore,
  checkRoom: () => Promise<void>,
): Promise<void> {
  await writeMemtable(store);
  const boundaries = await sliceBoundaries(store);
  for (const [position, end] of boundaries.entries()) {
    const start = boundaries[position - 1];
    if (start === undefined) continue;
    await checkRoom();
    // They hide no record, so they need not take turns with `BatchReads`.
    const markers = store.batch();
    for (const boundary of [start, end]) markers.del(boundary);
    await markers.write().catch((error: unknown) => {
      throw new TornLogError('backend: a write to LevelDB failed', { cause: error });
    });
    await store.compactRange(start, end);
  }
}

/** Writes the memtable to a table, so that all data is in tables. */
export function writeMemtable(store: Pick<LevelStore, 'compactRange'>): Promise<void> {
  // Every manual compaction in LevelDB starts by writing the memtable. This one has nothing else to do.
  return store.compactRange(FIRST_KEY, FIRST_KEY);
}

/**
 * Keys that divide the store into slices. The key bucket, which has most of the data, is divided by revision. No record
 * has such a key: they are shorter than those of records.
 */
async function sliceBoundaries(store: LevelStore): Promise<Buffer[]> {
  const bucketStart = Buffer.from([BUCKET_PREFIXES.key]);
  const bucketEnd = Buffer.from([BUCKET_PREFIXES.key + 1]);
  const sizeBytes = await store.approximateSize(bucketStart, bucketEnd);
  const slices = Math.ceil(sizeBytes / SLICE_BYTES);
  const range = { gte: bucketStart, lt: bucketEnd };
  const first = await firstKey(store, range);
  const last = await firstKey(store, range, true);
  const boundaries = [FIRST_KEY, bucketStart];
  if (first !== undefined && last !== undefined && first.length >= 9 && last.length >= 9) {
    const firstRevision = first.readBigUInt64BE(1);
    const span = last.readBigUInt64BE(1) - firstRevision;
    for (let slice = 1; slice < slices; slice++) {
      const boundary = Buffer.alloc(9, BUCKET_PREFIXES.key);
      boundary.writeBigUInt64BE(firstRevision + (span * BigInt(slice)) / BigInt(slices), 1);
      boundaries.push(boundary);
    }
  }
  boundaries.push(bucketEnd, BEYOND_LAST_KEY);
  return boundaries;
}

/** The first key of a range, or the last one. */
async function firstKey(
  store: LevelStore,
  range: StoreRange,
  isReverse = false,
): Promise<Buffer | undefined> {
  const view = openView(store, range, isReverse);
  try {
    const [pair] = await view.nextv(1);
    return pair?.[0];
  } finally {
    await view.close();
  }
}
