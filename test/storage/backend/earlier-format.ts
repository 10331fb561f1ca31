import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { DELETED_PREFIX, FORMAT_KEY } from '../../../src/storage/backend/buckets.js';
import { NEWEST_KEY } from '../../../src/storage/backend/checked-database.js';
import { DELETED_SUM_KEY, LAST_KEY } from '../../../src/storage/backend/commit-records.js';
import { openLevel } from '../../../src/storage/backend/level-store.js';
import { encodeNumber } from '../../../src/storage/backend/numbers.js';
import { PURGES_KEY } from '../../../src/storage/backend/purges.js';

const LATER_KEYS = [LAST_KEY, DELETED_SUM_KEY, NEWEST_KEY, PURGES_KEY];

/** Turns a closed store without deleted revisions into one of format 2, which has one LevelDB. */
export async function toFormat2(path: string): Promise<void> {
  const metadata = await openLevel({ path: join(path, 'metadata'), cacheSizeBytes: 1 << 20 });
  const pairs = await metadata.iterator().all();
  await metadata.close();
  rmSync(join(path, 'metadata'), { recursive: true });
  const store = await openLevel({ path, cacheSizeBytes: 1 << 20 });
  const batch = store.batch().put(FORMAT_KEY, encodeNumber(2));
  for (const [key, value] of pairs) {
    if (key[0] === DELETED_PREFIX) throw new Error('the store has deleted revisions');
    if (!LATER_KEYS.some((later) => later.equals(key))) batch.put(key, value);
  }
  await batch.write();
  await store.close();
}
