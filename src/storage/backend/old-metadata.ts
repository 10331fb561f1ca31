/** The last step of the migration from format 2: the metadata leaves the database of the revisions. */
import { knob } from '../../base/knob.js';
import { FORMAT_KEY } from './buckets.js';
import type { Database, Table } from './database.js';
import { assertRoom, isRevision } from './defragment.js';
import type { StoreRange } from './key-value-store.js';
import { BEYOND_LAST_KEY, FIRST_KEY } from './level-store.js';
import { prefixedRange } from './scan.js';
import type { SplitDatabase } from './split-database.js';

const KEY_BUCKET = prefixedRange('key');
/** The keys on both sides of the revisions. */
const SIDES: readonly StoreRange[] = [
  { gte: FIRST_KEY, lt: KEY_BUCKET.gte },
  { gte: KEY_BUCKET.lt, lt: BEYOND_LAST_KEY },
];
const KEYS_PER_READ = knob('old-metadata.KEYS_PER_READ', 1000, [2]);
/** Their deletions fit into one memtable. */
const KEYS_PER_STEP = knob('old-metadata.KEYS_PER_STEP', 50_000, [3]);

/**
 * Deletes the originals of the metadata. The tables show whether that is needed, so it can be interrupted at any point.
 * The start has given them tables of their own (`cut-tables.ts`), so no revision is rewritten.
 * @throws NoRoomError
 */
export async function removeOldMetadata(database: SplitDatabase): Promise<void> {
  const { revisions } = database;
  const isOld = ({ firstKey, lastKey }: Table): boolean =>
    !(firstKey.equals(FORMAT_KEY) && lastKey.equals(FORMAT_KEY)) &&
    !(isRevision(firstKey) && isRevision(lastKey));
  const old = (await revisions.tables()).filter(isOld);
  // If the start had no room to cut it, the result of a merge would be such a table again.
  const isMixed = ({ firstKey, lastKey }: Table): boolean =>
    firstKey.compare(KEY_BUCKET.lt) < 0 && lastKey.compare(KEY_BUCKET.gte) > 0;
  if (old.length === 0 || old.some(isMixed)) return;
  for (const side of SIDES) {
    for (let { gte } = side; !gte.equals(side.lt);) {
      const keys = await firstKeys(revisions, { gte, lt: side.lt });
      const lt = keys[KEYS_PER_STEP.value] ?? side.lt;
      await assertRoom(revisions, { gte, lt });
      await database.rewrite(revisions, { gte, lt }, (batch) => {
        for (const key of keys.slice(0, KEYS_PER_STEP.value))
          if (!key.equals(FORMAT_KEY)) batch.del(key);
      });
      gte = lt;
    }
  }
}

/** More than the keys of one step, or all. */
async function firstKeys(part: Database, range: StoreRange): Promise<Buffer[]> {
  const keys: Buffer[] = [];
  const view = part.view(range);
  try {
    while (keys.length <= KEYS_PER_STEP.value) {
      const pairs = await view.nextv(KEYS_PER_READ.value);
      if (pairs.length === 0) break;
      for (const [key] of pairs) keys.push(key);
    }
  } finally {
    await view.close();
  }
  return keys;
}
