/** Stores of earlier formats, made from one of today's. `test/promises` has recorded ones. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { DELETED_PREFIX, FORMAT_KEY, localKey } from '../../../src/storage/backend/buckets.js';
import { FIRST_KEY, type LevelStore, openLevel } from '../../../src/storage/backend/level-store.js';
import { encodeNumber } from '../../../src/storage/backend/numbers.js';
import { HEADER_BYTES, RecordChecksums } from '../../../src/storage/backend/record-checksum.js';

export async function inLevel<T>(path: string, work: (store: LevelStore) => Promise<T>) {
  const store = await openLevel({ path, cacheSizeBytes: 0 });
  return await work(store).finally(() => store.close());
}

const ALL = { gte: FIRST_KEY };
const REVISIONS = { gte: Buffer.of(6), lt: Buffer.of(7) };

export function putChecked(store: LevelStore, name: string, value: Buffer): Promise<void> {
  return store.put(localKey(name), new RecordChecksums().stored(localKey(name), value));
}

async function removeChecksums(store: LevelStore, range: object): Promise<void> {
  const batch = store.batch();
  for await (const [key, value] of store.iterator(range))
    batch.put(key, value.subarray(HEADER_BYTES));
  await batch.write();
}

/** Puts the metadata among the revisions. */
async function addOriginals(path: string): Promise<void> {
  const later = ['last', 'deleted', 'newest', 'purges'].map(localKey);
  const pairs = await inLevel(join(path, 'metadata'), (store) => store.iterator().all());
  await inLevel(path, async (store) => {
    for (const [key, value] of pairs) {
      if (key[0] === DELETED_PREFIX) throw new Error('the store has deleted revisions');
      if (!later.some((each) => each.equals(key))) await store.put(key, value);
    }
  });
}

async function toFormat(format: number, path: string): Promise<void> {
  await addOriginals(path);
  rmSync(join(path, 'metadata'), { recursive: true });
  await inLevel(path, async (store) => {
    if (format < 2) await removeChecksums(store, ALL);
    if (format < 2) await store.batch().del(localKey('sum')).del(localKey('live')).write();
    await (format === 0 ? store.del(FORMAT_KEY) : store.put(FORMAT_KEY, encodeNumber(format)));
  });
}

async function estimateCount(store: LevelStore, bareFrom: Buffer): Promise<void> {
  await putChecked(store, 'live', Buffer.concat([encodeNumber(7), encodeNumber(700)]));
  await putChecked(store, 'bare-from', bareFrom);
}

/** Each changes a closed store without deleted revisions. */
export const OLD_STORES = {
  'format 0': (path: string) => toFormat(0, path),
  'format 1': (path: string) => toFormat(1, path),
  'format 2': (path: string) => toFormat(2, path),
  async 'format 2 with revisions of format 1'(path: string) {
    await toFormat(2, path);
    await inLevel(path, async (store) => {
      await removeChecksums(store, { ...REVISIONS, limit: 10 });
      await estimateCount(store, Buffer.alloc(1));
    });
  },
  async 'format 2 whose migration in place has begun'(path: string) {
    await addOriginals(path);
    await inLevel(path, (store) => store.put(FORMAT_KEY, encodeNumber(2)));
  },
};

/** What a migration in place has left in stores of format 3. */
export const LEFTOVERS = {
  'the originals of its metadata': addOriginals,
  async 'revisions without checksums'(path: string) {
    await inLevel(path, (store) => removeChecksums(store, REVISIONS));
    await inLevel(join(path, 'metadata'), (store) => estimateCount(store, Buffer.alloc(1)));
  },
  'an estimated count': (path: string) =>
    inLevel(join(path, 'metadata'), (store) => estimateCount(store, Buffer.alloc(0))),
};
