/**
 * A purge changes both databases, so it leaves a trace in each. A start can then see, without reading all
 * records, that one of them has gone back to before a purge. A missing trace only proves less.
 *
 * - A **record** in the metadata counts the purges, and names a key of each of the last two. Those keys
 *   are listed as deleted or gone. If one can be read, the revisions have lost a purge.
 * - A **mark**, a file beside the revisions, repeats the count when the record is durable. If the mark is
 *   higher, the metadata has lost writes, and may count on records that are gone.
 */
import { join } from 'node:path';
import { PURGE_MARK } from '../../base/layout.js';
import { type Disk, hasCode, promised, readFully } from '../disk.js';
import { isUnreadable } from '../read-past-errors.js';
import { BUCKET_PREFIXES, LOCAL_PREFIX, localKey } from './buckets.js';
import type { Database } from './database.js';
import { RecordDamagedError } from './errors.js';
import { decodeNumber, encodeNumber } from './numbers.js';
import { HEADER_BYTES, RecordChecksums } from './record-checksum.js';

/** Its value is the count, the length of the first key, and the two keys. */
export const PURGES_KEY = localKey('purges');
const COUNT_BYTES = 8;
const KEYS_AT = COUNT_BYTES + 2;

export interface Purges {
  readonly count: number;
  /** With the prefix of their bucket, the newest first. */
  readonly keys: readonly Buffer[];
}

/** Takes the value of the record without its checksum. */
export function decodePurges(value: Buffer | undefined): Purges {
  if (value === undefined) return { count: 0, keys: [] };
  const border = KEYS_AT + value.readUInt16BE(COUNT_BYTES);
  const keys = [value.subarray(KEYS_AT, border), value.subarray(border)];
  return {
    count: decodeNumber(value.subarray(0, COUNT_BYTES)),
    keys: keys.filter((key) => key.length > 0),
  };
}

/** Writes the record and the mark of the store in one directory. */
export class PurgeTraces {
  readonly #disk: Disk;
  readonly #markPath: string;
  readonly #checksums = new RecordChecksums();

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#markPath = join(directory, PURGE_MARK);
  }

  /**
   * Syncs the metadata, with the record of a purge. Call it when the list of deleted keys is committed, and
   * before the batch that deletes `key`, which has no prefix.
   */
  async syncBeforePurge(
    metadata: Pick<Database, 'getSync' | 'batch' | 'sync'>,
    key: Buffer,
  ): Promise<void> {
    const stored = metadata.getSync(PURGES_KEY);
    if (stored !== undefined && !this.#checksums.matchesFor(PURGES_KEY, stored)) {
      throw new RecordDamagedError(LOCAL_PREFIX, PURGES_KEY.subarray(1));
    }
    const before = decodePurges(stored?.subarray(HEADER_BYTES));
    const count = encodeNumber(before.count + 1);
    const length = Buffer.alloc(2);
    length.writeUInt16BE(1 + key.length);
    const prefix = Buffer.from([BUCKET_PREFIXES.key]);
    const value = Buffer.concat([count, length, prefix, key, ...before.keys.slice(0, 1)]);
    const batch = metadata.batch();
    batch.put(PURGES_KEY, this.#checksums.stored(PURGES_KEY, value));
    await batch.write();
    await metadata.sync();
    // A full disk needs its purge more than the mark.
    await this.#writeMark(this.#checksums.stored(PURGES_KEY, count)).catch(() => {});
  }

  /** In place, which needs no space, and without a sync: an earlier count is true as well. */
  async #writeMark(bytes: Buffer): Promise<void> {
    const mode = (await this.#disk.exists(this.#markPath)) ? 'write' : 'create';
    const file = await this.#disk.open(this.#markPath, mode);
    await promised((done) => file.write(bytes, bytes.length, 0, done)).finally(() => file.close());
  }

  /** The count of the mark; 0 if it is missing or damaged. */
  async readMark(): Promise<number> {
    const bytes = Buffer.alloc(HEADER_BYTES + COUNT_BYTES);
    try {
      const file = await this.#disk.open(this.#markPath, 'read');
      await readFully(file, bytes, 0).finally(() => file.close());
    } catch (error) {
      if (!hasCode(error, 'ENOENT') && !isUnreadable(error)) throw error;
    }
    const isSound = this.#checksums.matchesFor(PURGES_KEY, bytes);
    return isSound ? decodeNumber(bytes.subarray(HEADER_BYTES)) : 0;
  }
}
