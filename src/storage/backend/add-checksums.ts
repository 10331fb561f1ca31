/** Gives the records of earlier formats their checksums, while the store is in use. */
import { BUCKET_PREFIXES, LOCAL_PREFIX } from './buckets.js';
import { BARE_FROM_KEY, type CheckedDatabase } from './checked-database.js';
import type { ScanRange } from './scan.js';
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
 * Writes them again, about a megabyte in each step, and yields that size. They lie before all records with a
 * checksum. The progress is stored in the same group of writes, so it goes on after a restart.
 */
export async function* addChecksums(store: OpenStore): AsyncGenerator<number> {
  const { database, queue } = store;
  const unflushed = queue.find(LOCAL_PREFIX, BARE_FROM_KEY.subarray(1))?.value;
  let from = unflushed ?? database.getSync(BARE_FROM_KEY) ?? Buffer.alloc(0);
  if (from.length === 0 || !(await database.hasRoomToRewrite())) return;
  while (from.length > 0) {
    let keys: Buffer[] = [];
    // A view for each step, since it keeps old tables on disk.
    for await (const batch of store.scan({ gte: from })) {
      keys = batch.map(([key]) => key);
      break;
    }
    while (queue.isBusy) await queue.whenNotFull();
    store.assertCurrent();
    let sizeBytes = 0;
    let hasBare = false;
    for (const key of keys) {
      const prefixed = Buffer.concat([Buffer.from([KEY_PREFIX]), key]);
      // A compaction may have removed it since the view was made.
      const isRemoved = queue.find(KEY_PREFIX, key) !== undefined || !database.getSync(prefixed);
      const value = isRemoved ? undefined : database.bareValue(prefixed);
      hasBare = isRemoved || value !== undefined;
      if (!hasBare) break;
      if (value !== undefined) queue.add(KEY_PREFIX, key, value);
      sizeBytes += value?.length ?? 0;
      from = Buffer.concat([key, Buffer.alloc(1)]);
    }
    if (!hasBare) from = Buffer.alloc(0);
    queue.add(LOCAL_PREFIX, BARE_FROM_KEY.subarray(1), from);
    queue.closeGroup();
    yield sizeBytes;
  }
}
