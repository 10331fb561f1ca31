/** Gives the records of earlier formats their checksums, while the store is in use. */
import { LOCAL_PREFIX } from './buckets.js';
import { BARE_FROM_KEY, type CheckedDatabase } from './checked-database.js';
import { regionsOf } from './defragment.js';
import type { BufferedRecord } from './packed-records.js';
import { RecordChecksums } from './record-checksum.js';
import { prefixedRange, type ScanRange } from './scan.js';

/** The parts of a backend. `assertCurrent` throws when they are closed or replaced. */
export interface OpenStore {
  readonly database: CheckedDatabase;
  readonly queue: {
    readonly isBusy: boolean;
    whenNotFull(): Promise<void>;
    find(prefix: number, key: Buffer): BufferedRecord | undefined;
    add(prefix: number, key: Buffer, value: Buffer): void;
    closeGroup(): void;
  };
  scan(range: ScanRange): AsyncIterable<readonly [Buffer, Buffer][]>;
  assertCurrent(): void;
}

/**
 * Rewrites the records region by region, about a megabyte in each step, and yields the size that it has read. The
 * progress is stored, so the work continues after a restart. A crash can keep rewritten records but lose the progress,
 * so a record with a checksum does not prove that later ones have one.
 */
export async function* addChecksums(store: OpenStore): AsyncGenerator<number> {
  const { database, queue } = store;
  const { inner } = database;
  const unflushed = queue.find(LOCAL_PREFIX, BARE_FROM_KEY.subarray(1))?.value;
  let from = unflushed ?? database.getSync(BARE_FROM_KEY) ?? Buffer.alloc(0);
  if (from.length === 0) return;
  // The start has written all earlier records to tables, and all that is written since then has a checksum.
  for (const region of await regionsOf(inner)) {
    const lt = region.lt.length > 1 ? region.lt.subarray(1) : Buffer.from([0xff]);
    if (from.compare(lt) >= 0) continue;
    // The new records and their merge are on disk beside the old ones.
    const neededBytes = 2 * (await inner.revisions.tableBytes(region));
    if ((await inner.revisions.roomFor('optional')) < neededBytes) return;
    let hasRewritten = false;
    for (;;) {
      const pairs = await firstBatch(store, { gte: from, lt });
      const last = pairs.at(-1)?.[0];
      if (last === undefined) break;
      if (await putAgain(database, pairs)) hasRewritten = true;
      from = Buffer.concat([last, Buffer.alloc(1)]);
      await noteProgress(store, from);
      yield pairs.reduce((sum, [, value]) => sum + value.length, 0);
    }
    store.assertCurrent();
    if (hasRewritten) await inner.rewrite(inner.revisions, region);
  }
  await noteProgress(store, Buffer.alloc(0));
}

/** A view for each step, since it keeps old tables on disk. */
async function firstBatch(
  store: OpenStore,
  range: ScanRange,
): Promise<readonly [Buffer, Buffer][]> {
  store.assertCurrent();
  for await (const batch of store.scan(range)) return batch;
  return [];
}

/** Resolves to whether a record lacked its checksum. */
async function putAgain(
  database: CheckedDatabase,
  pairs: readonly [Buffer, Buffer][],
): Promise<boolean> {
  const checksums = new RecordChecksums();
  const prefix = prefixedRange('key').gte;
  return await database.inner.putApart(() =>
    pairs.flatMap(([name]): [Buffer, Buffer][] => {
      const key = Buffer.concat([prefix, name]);
      // A compaction may have removed it since the view was made.
      const value = database.bareValue(key);
      return value === undefined ? [] : [[key, checksums.stored(key, value)]];
    }),
  );
}

async function noteProgress({ queue, assertCurrent }: OpenStore, from: Buffer): Promise<void> {
  while (queue.isBusy) await queue.whenNotFull();
  assertCurrent();
  queue.add(LOCAL_PREFIX, BARE_FROM_KEY.subarray(1), from);
  queue.closeGroup();
}
