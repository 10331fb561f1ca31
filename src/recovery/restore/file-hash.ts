import { systemClock } from '../../base/clock.js';
import { ownCopy } from '../../base/free-buffer.js';
import { silentLogger } from '../../base/logger.js';
import { type KeyValueHash, MvccStore, type RecordStore } from '../../mvcc/index.js';
import type { Bucket, RecordVisitor } from '../../storage/backend/index.js';
import type { BoltBucket } from '../../storage/bolt/index.js';
import { nodeDisk } from '../../storage/disk.js';
import { SnapshotFile } from './snapshot-file.js';

/**
 * The hash of the history in a database file up to a revision, 0 for the newest. It equals the HashKV result
 * of a server with this data. The file is only read.
 *
 * Throws the error of node:fs, BoltCorruptError, CompactedError or FutureRevisionError.
 */
export function hashKvOfFile(path: string, revision: number): Promise<KeyValueHash> {
  return withStoreOfFile(path, (store) => store.hashByRevision(revision));
}

/**
 * Opens the content of a database file as a store, and returns the result of `use`. The file is only read.
 * `checkRecord` is called with every record of the history, and may throw.
 */
export async function withStoreOfFile<T>(
  path: string,
  use: (store: MvccStore) => Promise<T>,
  checkRecord: (key: Buffer, value: Buffer) => void = () => {},
): Promise<T> {
  await using file = await SnapshotFile.open(path, nodeDisk);
  const records = await FileRecords.read(await file.buckets(), checkRecord);
  const store = await MvccStore.open(
    { cacheSizeBytes: 0 },
    {
      records,
      leases: { attach: () => {}, detach: () => {} },
      clock: systemClock,
      logger: silentLogger,
    },
  );
  try {
    return await use(store);
  } finally {
    await store.close();
  }
}

/** Provides a file's buckets as records for the MVCC module. Writes are kept in memory. */
class FileRecords implements RecordStore {
  readonly #buckets: ReadonlyMap<string, BoltBucket>;
  /** The meta bucket, including changes in memory. */
  readonly #meta: Map<string, Buffer>;

  readonly #checkRecord: (key: Buffer, value: Buffer) => void;

  private constructor(
    buckets: ReadonlyMap<string, BoltBucket>,
    meta: Map<string, Buffer>,
    checkRecord: (key: Buffer, value: Buffer) => void,
  ) {
    this.#buckets = buckets;
    this.#meta = meta;
    this.#checkRecord = checkRecord;
  }

  static async read(
    list: readonly BoltBucket[],
    checkRecord: (key: Buffer, value: Buffer) => void,
  ): Promise<FileRecords> {
    const buckets = new Map(list.map((bucket) => [bucket.name, bucket]));
    const meta = new Map<string, Buffer>();
    for await (const batch of buckets.get('meta')?.scan() ?? []) {
      for (const [key, value] of batch) meta.set(key.toString('latin1'), value);
    }
    return new FileRecords(buckets, meta, checkRecord);
  }

  put(bucket: Bucket, key: Buffer, value: Buffer): void {
    if (bucket === 'meta') this.#meta.set(key.toString('latin1'), value);
  }

  /**
   * If the file was saved during a compaction, the compaction continues and deletes records. This does not
   * change the hash.
   */
  delete(): void {}

  closeGroup(): void {}

  async getMany(bucket: Bucket, keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    return keys.map((key) => this.getSync(bucket, key)).map((value) => value && ownCopy(value));
  }

  readonly isBusy = false;

  async whenNotFull(): Promise<void> {}

  getSync(bucket: Bucket, key: Buffer): Buffer | undefined {
    return bucket === 'meta' ? this.#meta.get(key.toString('latin1')) : undefined;
  }

  async *scan(
    bucket: Bucket,
    range: { readonly gte?: Buffer; readonly lt?: Buffer },
  ): AsyncGenerator<[Buffer, Buffer][]> {
    const { gte, lt } = range;
    const isWanted = (key: Buffer): boolean =>
      (gte === undefined || key.compare(gte) >= 0) && (lt === undefined || key.compare(lt) < 0);
    for await (const batch of this.#buckets.get(bucket)?.scan() ?? []) {
      yield batch.filter(([key]) => isWanted(key));
    }
  }

  async visitAll(bucket: Bucket, visit: RecordVisitor): Promise<void> {
    for await (const batch of this.#buckets.get(bucket)?.scan() ?? []) {
      for (const [key, value] of batch) {
        if (bucket === 'key') this.#checkRecord(key, value);
        visit(key, value, 0, value.length);
      }
    }
  }
}
