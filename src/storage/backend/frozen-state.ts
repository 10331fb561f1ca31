/** The complete state at one moment, for backups and for members that lag behind. */

import type { BucketName } from './buckets.js';
import type { RecordVisitor } from './leveldb/index.js';
import type { BackendView, SnapshotPosition } from './scan.js';
import type { StoreFile } from './store-files.js';

/** A state that later writes do not change. It must be closed. */
export interface FrozenState extends SnapshotPosition {
  /**
   * Passes the records of a bucket to `visit` in ascending order, some of them in each step of the iteration.
   * The iteration may be ended early. Throws BackendCorruptError for a damaged table, BackendReplacedError or
   * BackendClosedError if the store no longer exists. With `needsOnlySizes` it may skip checksums, and
   * pass on damaged keys and values.
   */
  visit(bucket: BucketName, visit: RecordVisitor, needsOnlySizes?: boolean): AsyncGenerator<void>;
  /** The files of a store with exactly this state, if it has such. They can be read until it is closed. */
  readonly files?: readonly StoreFile[];
  /**
   * The next reading is the last, so it may give back the disk space of the tables that it has passed. The oldest
   * come first, and hold most of the dead records.
   */
  releaseAsRead?(): void;
  /** Idempotent. Iterations that are still running must not continue. */
  close(): Promise<void>;
}

/** A state that the database has set aside as files. */
export interface FrozenFiles extends FrozenState {
  readonly files: readonly StoreFile[];
  /** The last key, with its bucket's prefix, of the tables that it has given back. */
  readonly releasedKey?: Buffer | undefined;
  /** Called once when the state is closed. */
  onClosed: () => void;
  /** Ends all reading with `reason`. */
  end(reason: Error): Promise<void>;
}

/** Returns the records of a small bucket. */
export async function recordsOf(
  state: FrozenState,
  bucket: BucketName,
): Promise<[key: Buffer, value: Buffer][]> {
  const records: [Buffer, Buffer][] = [];
  const visited = state.visit(bucket, (key, source, start, end) => {
    records.push([Buffer.from(key), Buffer.from(source.subarray(start, end))]);
  });
  for await (const _ of visited);
  return records;
}

/**
 * A state that is read through LevelDB. This is slower than `FrozenTables` and uses more memory, but writes
 * nothing.
 */
export class FrozenView implements FrozenState {
  readonly #view: BackendView;
  readonly #checkCount: (count: number) => void;

  /** Takes over the view. `checkCount` throws if keys lack records: a copy would hide their loss. */
  constructor(view: BackendView, checkCount: (count: number) => void) {
    this.#checkCount = checkCount;
    this.#view = view;
  }

  get consistentIndex(): number {
    return this.#view.consistentIndex;
  }

  get term(): number {
    return this.#view.term;
  }

  async *visit(bucket: BucketName, visit: RecordVisitor): AsyncGenerator<void> {
    let count = 0;
    for await (const batch of this.#view.scan(bucket)) {
      for (const [key, value] of batch) visit(key, value, 0, value.length);
      count += batch.length;
      yield;
    }
    if (bucket === 'key') this.#checkCount(count);
  }

  close(): Promise<void> {
    return this.#view.close();
  }
}
