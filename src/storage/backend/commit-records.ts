/**
 * The records in which the metadata says what the revisions contain: the last key, and the deleted keys.
 * They have checksums like all others, and the exclusive or of those of the chunks shows a missing chunk.
 */
import { BUCKET_PREFIXES, DELETED_PREFIX, localKey } from './buckets.js';
import type { Database } from './database.js';
import { DeletedKeys, firstKeyOf } from './deleted-keys.js';
import { BackendCorruptError, RecordDamagedError } from './errors.js';
import type { StoreBatch } from './key-value-store.js';
import { HEADER_BYTES, RecordChecksums, storedChecksum } from './record-checksum.js';

/** The greatest key of the key bucket, with its prefix. Later ones are not part of the store. */
export const LAST_KEY = localKey('last');
const DELETED_SUM_KEY = localKey('deleted');
/** The last key of a store without revisions. */
export const NO_REVISION = Buffer.from([BUCKET_PREFIXES.key]);

const CHUNKS = { gte: Buffer.from([DELETED_PREFIX]), lt: Buffer.from([DELETED_PREFIX + 1]) };

/** Which records of the revisions belong to the store. */
export interface RevisionSet {
  readonly lastKey: Buffer;
  readonly deleted: DeletedKeys;
}

/** Reads these records, and then writes their changes. */
export class CommitRecords {
  readonly #checksums = new RecordChecksums();
  #sum = 0;
  /** What is stored. */
  stored: RevisionSet = { lastKey: NO_REVISION, deleted: DeletedKeys.NONE };

  /** @throws BackendCorruptError */
  async load(metadata: Database): Promise<void> {
    const lastKey = this.#read(metadata, LAST_KEY);
    if (lastKey === undefined) throw new BackendCorruptError('backend: the metadata is missing');
    const chunks: Uint8Array[] = [];
    await metadata.visitAll(CHUNKS, (key, source, start, end) => {
      if (!this.#checksums.matches(DELETED_PREFIX, key, 0, source, start, end)) {
        throw new RecordDamagedError(DELETED_PREFIX, key);
      }
      this.#sum ^= storedChecksum(source, start);
      chunks.push(new Uint8Array(source.subarray(start + HEADER_BYTES, end)));
    });
    if (this.#sum !== (this.#read(metadata, DELETED_SUM_KEY)?.readInt32LE() ?? 0)) {
      throw new BackendCorruptError('backend: the list of compacted revisions is incomplete');
    }
    this.stored = { lastKey, deleted: new DeletedKeys(chunks) };
  }

  #read(metadata: Database, key: Buffer): Buffer | undefined {
    const stored = metadata.getSync(key);
    if (stored === undefined || this.#checksums.matchesFor(key, stored)) {
      return stored?.subarray(HEADER_BYTES);
    }
    throw new RecordDamagedError(key[0] as number, key.subarray(1));
  }

  /** Adds the differences to a batch, which must be written. */
  update(batch: StoreBatch, { lastKey, deleted }: RevisionSet): void {
    if (!lastKey.equals(this.stored.lastKey)) this.#put(batch, LAST_KEY, lastKey);
    if (deleted !== this.stored.deleted) this.#updateChunks(batch, deleted);
    this.stored = { lastKey, deleted };
  }

  #updateChunks(batch: StoreBatch, deleted: DeletedKeys): void {
    const [before, after] = [this.stored.deleted.chunks, deleted.chunks];
    // A large compaction commits after every few chunks, and appends to thousands.
    let same = 0;
    while (same < before.length && before[same] === after[same]) same++;
    const dropped = new Set(before.slice(same));
    const added = after.slice(same).filter((chunk) => !dropped.delete(chunk));
    for (const chunk of dropped) {
      const key = keyOf(chunk);
      this.#sum ^= storedChecksum(this.#checksums.stored(key, chunk));
      batch.del(key);
    }
    for (const chunk of added) this.#sum ^= this.#put(batch, keyOf(chunk), chunk);
    const sum = Buffer.alloc(4);
    sum.writeInt32LE(this.#sum);
    this.#put(batch, DELETED_SUM_KEY, sum);
  }

  /** Returns the checksum. */
  #put(batch: StoreBatch, key: Buffer, value: Uint8Array): number {
    const stored = this.#checksums.stored(key, value);
    batch.put(key, stored);
    return storedChecksum(stored);
  }
}

const keyOf = (chunk: Uint8Array): Buffer => Buffer.concat([CHUNKS.gte, firstKeyOf(chunk)]);
