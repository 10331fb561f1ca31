/**
 * Reads all records without LevelDB's binding. The binding creates three objects for each record, which took
 * most of the time of a start with a large store. LevelDB also maps the tables that it reads into memory,
 * where they remain. Here, the table files are read directly and merged in the same way as in LevelDB.
 */
import type { Disk } from '../../disk.js';
import { compareKeys, isDeletion, userKeyLength } from './internal-key.js';
import { ManifestReader } from './manifest.js';
import type { BlockEntries } from './table-block.js';
import type { KeyBounds } from './table-file.js';
import { type EntrySink, walkTables } from './table-walk.js';

/** Receives one record: its key, and its value `source[start, end)`. Both are valid only during the call. */
export type RecordVisitor = (key: Buffer, source: Buffer, start: number, end: number) => void;

/**
 * Visits the records within `bounds` in ascending order, with a turn of the event loop for each quarter of a
 * megabyte. Visitors get keys
 * without the first byte. Only data in tables is visited. This is all data right after LevelDB was opened,
 * which empties its log, and after `Backend.writeTables`. Nobody may put records into the range meanwhile.
 * Records that are deleted meanwhile may or may not be visited. LevelDB may compact meanwhile. Throws {@link
 * BackendCorruptError}.
 */
export async function visitTables(
  disk: Disk,
  path: string,
  bounds: KeyBounds,
  visit: RecordVisitor,
): Promise<void> {
  const manifest = new ManifestReader(disk, path);
  for await (const _ of walkTables(manifest, bounds, new NewestRecords(visit)));
}

/** Selects the newest entry of each key and, unless that is a deletion, passes it on. */
export class NewestRecords implements EntrySink {
  readonly #visit: RecordVisitor;
  /** The user key of the last entry. */
  #lastKey = Buffer.alloc(0);
  #lastLength = 0;
  /** The newest entry of this key has been processed; all further ones are older. */
  #isLastDone = false;

  constructor(visit: RecordVisitor) {
    this.#visit = visit;
  }

  get position(): Uint8Array {
    return this.#lastKey.subarray(0, this.#lastLength);
  }

  take(entry: BlockEntries): void {
    const { key, keyLength } = entry;
    const length = userKeyLength(keyLength);
    if (compareKeys(key, length, this.#lastKey, this.#lastLength) !== 0) {
      if (length > this.#lastKey.length) this.#lastKey = Buffer.alloc(length * 2);
      for (let at = 0; at < length; at++) this.#lastKey[at] = key[at] as number;
      this.#lastLength = length;
      this.#isLastDone = false;
    }
    if (this.#isLastDone) return;
    this.#isLastDone = true;
    if (isDeletion(key, keyLength)) return;
    this.#visit(entry.keyWithoutBucket(length), entry.source, entry.valueStart, entry.valueEnd);
  }
}
