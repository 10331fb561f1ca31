/** Reads ranges of the store on a consistent view. */
import { knob } from '../../base/knob.js';
import type { BucketName } from './buckets.js';
import { BUCKET_PREFIXES } from './buckets.js';
import type { KeyValueStore, StoreRange, StoreView } from './key-value-store.js';

/** A part of a bucket; without bounds the whole bucket. */
export interface ScanRange {
  /** First key, inclusive. */
  readonly gte?: Buffer;
  /** End, exclusive. */
  readonly lt?: Buffer;
  /**
   * Check each batch before it is yielded. LevelDB passes over a table that it cannot read, and reports that only at the
   * end of the range.
   */
  readonly isChecked?: boolean;
  /** For the key bucket: do not wait for a flush. Records that were deleted since the last one may be included. */
  readonly isUrgent?: boolean;
}

/**
 * Limits of a batch, which LevelDB returns in one turn of the event loop. Measured with 300-byte values:
 * 168,000 records/s with the default of 16 KiB, 330,000 with 1,000 records or 1 MiB. Larger batches are
 * slightly faster but block the event loop for more than 3 ms.
 */
export const BATCH_PAIRS = knob('scan.BATCH_PAIRS', 1000, [1, 3, 10]);
export const BATCH_BYTES = knob('scan.BATCH_BYTES', 1 << 20, [200]);

/** The last log entry that a snapshot contains. */
export interface SnapshotPosition {
  /** The index of the last entry in the state. */
  readonly consistentIndex: number;
  /** Term of that entry. */
  readonly term: number;
}

/**
 * A range of a view. LevelDB's binding seeks in this thread, and passes all deleted records before the first one that
 * exists. There may be millions, so a seek should go to a key that exists.
 */
interface Part {
  readonly range: StoreRange;
  readonly records: StoreView;
  isBeingRead: boolean;
  hasMoved: boolean;
  /** The first key of the range, or null if there is none; known after the first reading. */
  firstKey: Buffer | null | undefined;
  /** After a seek, the iterator may return this key again. Skip it then. */
  lastKey: Buffer | undefined;
}

/** A consistent view of the store. It must be closed, because it keeps deleted records on disk. */
export class BackendView implements SnapshotPosition {
  readonly consistentIndex: number;
  readonly term: number;
  readonly #parts = new Map<BucketName, Part>();
  readonly #closed: (view: BackendView) => void;
  #ended: Error | undefined;

  /** Contains the given ranges. Create it between two writes. */
  constructor(
    database: Pick<KeyValueStore, 'view'>,
    ranges: ReadonlyMap<BucketName, ScanRange>,
    position: SnapshotPosition,
    closed: (view: BackendView) => void,
  ) {
    for (const [bucket, bounds] of ranges) {
      const range = prefixedRange(bucket, bounds);
      const records = database.view(range);
      this.#parts.set(bucket, {
        range,
        records,
        isBeingRead: false,
        hasMoved: false,
        firstKey: undefined,
        lastKey: undefined,
      });
    }
    this.#closed = closed;
    this.consistentIndex = position.consistentIndex;
    this.term = position.term;
  }

  /**
   * Yields batches of `[key, value]` in ascending order, each with at most 1,000 pairs and about 1 MiB. A bucket
   * cannot be read twice at the same time. Throws {@link BackendReplacedError} if the store has been replaced.
   */
  async *scan(bucket: BucketName, bounds: ScanRange = {}): AsyncGenerator<[Buffer, Buffer][]> {
    this.assertOpen();
    const part = this.#parts.get(bucket);
    if (part === undefined) throw new Error(`backend: this view does not contain ${bucket}`);
    if (part.isBeingRead) throw new Error(`backend: ${bucket} is already being read`);
    const { gte, lt } = prefixedRange(bucket, bounds);
    const isFromStart = gte.equals(part.range.gte);
    if (isFromStart && part.firstKey === null) return;
    part.isBeingRead = true;
    try {
      if (part.hasMoved || !isFromStart) {
        part.records.seek(isFromStart ? (part.firstKey ?? gte) : gte);
      }
      part.hasMoved = true;
      part.lastKey = undefined;
      for (;;) {
        const records = await this.#next(part);
        if (isFromStart && part.firstKey === undefined) part.firstKey = records[0]?.[0] ?? null;
        const batch = upTo(lt, records);
        if (batch.length === 0) return;
        if (bounds.isChecked === true) await this.#check(part, batch);
        for (const pair of batch) pair[0] = pair[0].subarray(1);
        yield batch;
      }
    } finally {
      part.isBeingRead = false;
    }
  }

  /** The value of a key, which should exist (see {@link Part}). Nothing else may read the bucket meanwhile. */
  async get(bucket: BucketName, key: Buffer): Promise<Buffer | undefined> {
    this.assertOpen();
    const part = this.#parts.get(bucket);
    if (part === undefined) throw new Error(`backend: this view does not contain ${bucket}`);
    const { gte } = prefixedRange(bucket, { gte: key });
    part.records.seek(gte);
    part.hasMoved = true;
    const [pair] = await this.#read(part, 1);
    return pair?.[0].equals(gte) === true ? pair[1] : undefined;
  }

  async #next(part: Part): Promise<[Buffer, Buffer][]> {
    const records = await this.#read(part);
    const { lastKey } = part;
    part.lastKey = undefined;
    if (lastKey === undefined || records[0]?.[0].equals(lastKey) !== true) return records;
    // A large record is a batch of its own.
    return records.length > 1 ? records.slice(1) : this.#read(part);
  }

  async #read({ records }: Part, pairs = BATCH_PAIRS.value): Promise<[Buffer, Buffer][]> {
    try {
      if (this.#ended === undefined) return await records.nextv(pairs);
    } catch (error) {
      if (this.#ended === undefined) throw error;
    }
    throw this.#ended;
  }

  /** Makes LevelDB report what it could not read up to here, by reading at the end of the range. */
  async #check(part: Part, batch: readonly (readonly [Buffer, Buffer])[]): Promise<void> {
    const last = batch.at(-1)?.[0] ?? part.range.gte;
    part.records.seek(Buffer.concat([lastBefore(part.range.lt), BEYOND_ANY_KEY]));
    await this.#next(part);
    part.records.seek(last);
    part.lastKey = last;
  }

  /** Throws the reason if reading was ended. */
  assertOpen(): void {
    if (this.#ended !== undefined) throw this.#ended;
  }

  /** Ends all reading with `reason`; resolves when the database is no longer used. */
  async end(reason: Error): Promise<void> {
    this.#ended ??= reason;
    await this.close();
  }

  /** Idempotent. Resolves when the current reads have finished. */
  async close(): Promise<void> {
    this.#closed(this);
    await Promise.all([...this.#parts.values()].map(({ records }) => records.close()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close().catch(() => {});
  }
}

/** After the last byte of a key's prefix, it sorts behind all keys of the store. */
const BEYOND_ANY_KEY = Buffer.alloc(32, 0xff);

/** The greatest bytes of the same length below `end`, which is not only zeros. */
function lastBefore(end: Buffer): Buffer {
  const before = Buffer.from(end);
  let at = before.length - 1;
  while (at > 0 && before[at] === 0) before[at--] = 0xff;
  before[at] = (before[at] ?? 0) - 1;
  return before;
}

/** The pairs whose keys are below `end`. */
function upTo(end: Buffer, batch: [Buffer, Buffer][]): [Buffer, Buffer][] {
  const last = batch.at(-1);
  if (last === undefined || last[0].compare(end) < 0) return batch;
  return batch.filter(([key]) => key.compare(end) < 0);
}

/** Converts a range to LevelDB's keys. */
export function prefixedRange(bucket: BucketName, range: ScanRange = {}): StoreRange {
  const prefix = BUCKET_PREFIXES[bucket];
  const bytes = Buffer.from([prefix]);
  return {
    gte: range.gte === undefined ? bytes : Buffer.concat([bytes, range.gte]),
    lt: range.lt === undefined ? Buffer.from([prefix + 1]) : Buffer.concat([bytes, range.lt]),
  };
}

/** Longer keys get a new buffer instead of a reused one. */
const MAX_REUSED_BYTES = knob('scan.MAX_REUSED_BYTES', 256, [8]);

/**
 * Adds the bucket's prefix to keys. There is one reused buffer per length, which is safe because LevelDB's
 * binding copies a key during the call.
 */
export class PrefixedKeys {
  readonly #buffers: (Buffer | undefined)[] = [];

  /** Valid until the next call. */
  of(prefix: number, key: Buffer): Buffer {
    const length = key.length + 1;
    let prefixed = this.#buffers[length];
    if (prefixed === undefined) {
      prefixed = Buffer.alloc(length);
      if (length <= MAX_REUSED_BYTES.value) this.#buffers[length] = prefixed;
    }
    prefixed[0] = prefix;
    prefixed.set(key, 1);
    return prefixed;
  }
}
