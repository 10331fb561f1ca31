/** Gives the records of earlier formats their checksums, while the store is in use. */
import { BUCKET_PREFIXES, LOCAL_PREFIX } from './buckets.js';
import { BARE_FROM_KEY, type CheckedDatabase } from './checked-database.js';
import { prefixedRange, type ScanRange } from './scan.js';
import type { WriteQueue } from './write-queue.js';

const KEY_PREFIX = BUCKET_PREFIXES.key;

/** The parts of a backend. `assertCurrent` throws when they are closed or replaced. */
export interface OpenStore {
  readonly database: CheckedDatabase;
  readonly queue: WriteQueue;
  scan(range: ScanRange): AsyncIterable<readonly [Buffer, Buffer][]>;
  assertCurrent(): void;
}

/**
 * Rewrites the records, about a megabyte in each step, and yields the size that it has read. The progress is
 * stored, so the work continues after a restart. A crash can keep rewritten records but lose the progress, so a
 * record with a checksum does not prove that later ones have one.
 */
export async function* addChecksums(store: OpenStore): AsyncGenerator<number> {
  const { database, queue } = store;
  const unflushed = queue.find(LOCAL_PREFIX, BARE_FROM_KEY.subarray(1))?.value;
  let from = unflushed ?? database.getSync(BARE_FROM_KEY) ?? Buffer.alloc(0);
  if (from.length === 0 || !(await database.hasRoomToRewrite())) return;
  // All that is written from now on has a checksum.
  const lastKey = await database.inner.revisions.lastKey(prefixedRange('key'));
  const lt = Buffer.concat([lastKey?.subarray(1) ?? Buffer.alloc(0), Buffer.alloc(1)]);
  while (from.length > 0) {
    let pairs: readonly [Buffer, Buffer][] = [];
    // A view for each step, since it keeps old tables on disk.
    for await (const batch of store.scan({ gte: from, lt })) {
      pairs = batch;
      break;
    }
    while (queue.isBusy) await queue.whenNotFull();
    store.assertCurrent();
    from = Buffer.alloc(0);
    let sizeBytes = 0;
    for (const [key, { length }] of pairs) {
      // A compaction may have removed it since the view was made.
      const isRemoved = queue.find(KEY_PREFIX, key) !== undefined;
      const prefixed = Buffer.concat([Buffer.from([KEY_PREFIX]), key]);
      const value = isRemoved ? undefined : database.bareValue(prefixed);
      if (value !== undefined) queue.add(KEY_PREFIX, key, value);
      sizeBytes += length;
      from = Buffer.concat([key, Buffer.alloc(1)]);
    }
    queue.add(LOCAL_PREFIX, BARE_FROM_KEY.subarray(1), from);
    queue.closeGroup();
    yield sizeBytes;
  }
}
