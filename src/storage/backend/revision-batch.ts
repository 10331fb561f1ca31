/** What one batch of a `SplitDatabase` changes in the revisions, and in their list of deleted keys. */

import { type Clock, nextTurn } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import type { RevisionSet } from './commit-records.js';
import type { Database } from './database.js';
import { type DeletedKeys, KeyCollector, keysOf } from './deleted-keys.js';
import type { StoreBatch } from './key-value-store.js';
import { compareKeys } from './leveldb/index.js';

/**
 * LevelDB never splits a batch, so a large one becomes one table, and a start needs three times its size in memory.
 * The metadata decides which revisions count, so they can be written in parts.
 */
export const PART_BYTES = knob('revision-batch.PART_BYTES', 2 << 20, [1, 1000]);
/** What LevelDB adds to a record. */
const RECORD_OVERHEAD_BYTES = 16;
const CHUNKS_PER_TURN = knob('revision-batch.CHUNKS_PER_TURN', 16, [1]);

export class RevisionBatch {
  /** The greatest key, of this batch or before it. */
  lastKey: Buffer;
  hasPuts = false;
  readonly #revisions: Database;
  readonly #before: RevisionSet;
  readonly #parts: StoreBatch[] = [];
  #leftBytes = 0;
  /** By latin1 key without its prefix. They are newer than those in {@link #restored}. */
  readonly #listed = new Map<string, boolean>();
  /** The deleted keys that were put again. One entry can have millions. */
  #restored: KeyCollector | undefined;

  constructor(revisions: Database, before: RevisionSet) {
    this.#revisions = revisions;
    this.#before = before;
    this.lastKey = Buffer.from(before.lastKey);
  }

  put(key: Buffer, value: Buffer): void {
    this.hasPuts = true;
    const isNew = compareKeys(key, key.length, this.lastKey, this.lastKey.length) > 0;
    if (isNew) {
      if (this.lastKey.length !== key.length) this.lastKey = Buffer.alloc(key.length);
      this.lastKey.set(key);
    }
    const { deleted } = this.#before;
    if (this.#listed.size > 0 && this.#listed.has(key.toString('latin1', 1))) {
      this.#listed.set(key.toString('latin1', 1), false);
    } else if (!deleted.isEmpty && deleted.has(key.subarray(1))) {
      // After a crash, entries are applied again. They put the records that the start has counted as deleted.
      this.#restored ??= new KeyCollector();
      this.#restored.add(key.subarray(1));
      // No purge takes a record after the last one. Writing it again would cost its space at each crash.
      if (isNew && this.#revisions.getSync(key)?.equals(value)) return;
    }
    if (this.#leftBytes <= 0) {
      this.#parts.push(this.#revisions.batch());
      this.#leftBytes = PART_BYTES.value;
    }
    (this.#parts.at(-1) as StoreBatch).put(key, value);
    this.#leftBytes -= key.length + value.length + RECORD_OVERHEAD_BYTES;
  }

  del(key: Buffer): void {
    this.#listed.set(key.toString('latin1', 1), true);
  }

  /** Writes the records, and resolves to the list with the changes of this batch. */
  async write(deleted: DeletedKeys, clock: Clock): Promise<DeletedKeys> {
    for (const part of this.#parts) await part.write();
    let changed = deleted;
    for (const [at, chunk] of this.#restored?.finish().chunks.entries() ?? []) {
      changed = changed.changed([...keysOf(chunk)].map((key) => [key.toString('latin1'), false]));
      if ((at + 1) % CHUNKS_PER_TURN.value === 0) await nextTurn(clock);
    }
    return changed.changed([...this.#listed].sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}
