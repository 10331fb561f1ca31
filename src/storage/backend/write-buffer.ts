/** Records that wait to be written to LevelDB, in groups that must become durable together. */
import { knob } from '../../base/knob.js';
import { type BufferedRecord, PackedRecords } from './packed-records.js';

/** Overhead per record in memory: object headers, and LevelDB's own. */
const RECORD_OVERHEAD_BYTES = 64;

/** The position and statistics of the store after a group. */
export interface StorePosition {
  /** Index of the last applied entry. */
  readonly index: number;
  /** Term of that entry. */
  readonly term: number;
  /** Number of records in the key bucket, and their size. */
  readonly liveRecords: number;
  readonly liveBytes: number;
}

/** Passing a record to LevelDB takes 1 to 2 µs, so a slice takes a few milliseconds at most. */
export const SLICE_RECORDS = knob('write-buffer.SLICE_RECORDS', 1000, [1, 5]);
const SLICE_BYTES = knob('write-buffer.SLICE_BYTES', 1 << 20, [200]);

/**
 * When there are so many new records, they are packed, which takes 2 ms. Only a very large entry or a slow disk
 * lets so many wait.
 */
const RECORDS_PER_PACK = knob('write-buffer.RECORDS_PER_PACK', 8192, [2, 5]);

/** One or more complete groups that are written as one atomic batch. */
export interface Slice {
  /** The position after its last record. */
  readonly end: number;
  /** The position and statistics of the store after the slice. */
  readonly position: StorePosition;
}

/** Many records with different keys, which are made only when they are asked for. It must not change. */
export interface RecordRun {
  readonly length: number;
  /** The size of all keys and values. */
  readonly sizeBytes: number;
  keyAt(position: number): Buffer;
  valueAt(position: number): Buffer;
  positionOf(key: Buffer): number | undefined;
}

/** Records that take few objects. */
type Pack = Pick<PackedRecords, 'at' | 'find'>;

function packOf(prefix: number, run: RecordRun): Pack {
  const at = (position: number) => ({
    prefix,
    key: run.keyAt(position),
    value: run.valueAt(position),
  });
  return {
    at,
    find(wantedPrefix, key) {
      const position = wantedPrefix === prefix ? run.positionOf(key) : undefined;
      return position === undefined ? undefined : at(position);
    },
  };
}

/**
 * An append-only list of puts and deletes, which keeps references to keys and values. Adding is frequent, so
 * it only appends to arrays. The hash table for look-ups is built on the first look-up. It contains only the
 * records that are not packed, so no look-up has to add a million of them.
 */
export class WriteBuffer {
  /** All records before the newest ones, and the position of the first one in each pack. */
  readonly #packed: Pack[] = [];
  readonly #packStarts: number[] = [];
  #packedRecords = 0;
  /** The newest records: the prefix byte of the bucket, the key, and the value or `undefined` for a deletion. */
  #prefixes: number[] = [];
  #keys: Buffer[] = [];
  #values: (Buffer | undefined)[] = [];
  /** Complete slices. {@link seal} adds the groups that were closed later. */
  readonly slices: Slice[] = [];
  sizeBytes = 0;
  /** Number of records in closed groups, and the store's position after the last of these groups. */
  #closedRecords = 0;
  #index = 0;
  #term = 0;
  #liveRecords = 0;
  #liveBytes = 0;
  /** Some closed groups do not belong to a slice yet. */
  #hasUnsealed = false;
  #slicesEnd = 0;
  #slicesBytes = 0;
  /** Among the records that are not packed: the newest one of each hash, and for each the one before it, or -1. */
  readonly #newestByHash = new Map<number, number>();
  #earlier: number[] = [];

  get recordCount(): number {
    return this.#packedRecords + this.#keys.length;
  }

  /** Whether records were added after the last closed group. */
  get hasOpenGroup(): boolean {
    return this.recordCount > this.#closedRecords;
  }

  /** Whether groups were closed since the end of the last slice. They may be empty. */
  get hasUnsealed(): boolean {
    return this.#hasUnsealed;
  }

  add(prefix: number, key: Buffer, value: Buffer | undefined): void {
    if (this.#keys.length === RECORDS_PER_PACK.value) this.#pack();
    this.#prefixes.push(prefix);
    this.#keys.push(key);
    this.#values.push(value);
    this.sizeBytes += key.length + (value === undefined ? 0 : value.length) + RECORD_OVERHEAD_BYTES;
  }

  addRun(prefix: number, run: RecordRun): void {
    if (this.#keys.length > 0) this.#pack();
    this.#addPack(packOf(prefix, run), run.length);
    this.sizeBytes += run.sizeBytes + run.length * RECORD_OVERHEAD_BYTES;
  }

  #addPack(pack: Pack, records: number): void {
    this.#packed.push(pack);
    this.#packStarts.push(this.#packedRecords);
    this.#packedRecords += records;
  }

  #pack(): void {
    this.#addPack(new PackedRecords(this.#prefixes, this.#keys, this.#values), this.#keys.length);
    this.#prefixes = [];
    this.#keys = [];
    this.#values = [];
    this.#newestByHash.clear();
    this.#earlier = [];
  }

  /**
   * Ends an atomic group, the changes of one Raft entry. The arguments describe the store after it; only
   * those of the last group of a slice are used. Returns the number of slices that this completes.
   */
  closeGroup(index: number, term: number, liveRecords: number, liveBytes: number): number {
    this.#closedRecords = this.recordCount;
    this.#index = index;
    this.#term = term;
    this.#liveRecords = liveRecords;
    this.#liveBytes = liveBytes;
    this.#hasUnsealed = true;
    const isLarge =
      this.#closedRecords - this.#slicesEnd >= SLICE_RECORDS.value ||
      this.sizeBytes - this.#slicesBytes >= SLICE_BYTES.value;
    return isLarge ? this.seal() : 0;
  }

  /**
   * Creates a slice from the groups closed so far, if there are any. Returns the number of new slices, 0 or
   * 1.
   */
  seal(): number {
    if (!this.#hasUnsealed) return 0;
    this.#hasUnsealed = false;
    this.#slicesEnd = this.#closedRecords;
    this.#slicesBytes = this.sizeBytes;
    this.slices.push({
      end: this.#closedRecords,
      position: {
        index: this.#index,
        term: this.#term,
        liveRecords: this.#liveRecords,
        liveBytes: this.#liveBytes,
      },
    });
    return 1;
  }

  /** The record at a position in the order in which they were added. */
  at(position: number): BufferedRecord {
    if (position >= this.#packedRecords) return this.#unpacked(position - this.#packedRecords);
    const starts = this.#packStarts;
    let low = 0;
    for (let high = starts.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      if ((starts[middle] as number) <= position) low = middle;
      else high = middle - 1;
    }
    return (this.#packed[low] as Pack).at(position - (starts[low] as number));
  }

  #unpacked(at: number): BufferedRecord {
    return {
      prefix: this.#prefixes[at] as number,
      key: this.#keys[at] as Buffer,
      value: this.#values[at],
    };
  }

  /** The newest record for the key. */
  find(prefix: number, key: Buffer): BufferedRecord | undefined {
    const keys = this.#keys;
    const earlier = this.#earlier;
    for (let at = earlier.length; at < keys.length; at++) {
      const hash = hashOf(keys[at] as Buffer);
      earlier.push(this.#newestByHash.get(hash) ?? -1);
      this.#newestByHash.set(hash, at);
    }
    for (let at = this.#newestByHash.get(hashOf(key)) ?? -1; at >= 0; at = earlier[at] as number) {
      if (this.#prefixes[at] === prefix && key.equals(keys[at] as Buffer))
        return this.#unpacked(at);
    }
    for (let index = this.#packed.length - 1; index >= 0; index--) {
      const record = this.#packed[index]?.find(prefix, key);
      if (record !== undefined) return record;
    }
    return undefined;
  }
}

/** FNV-1a, as a small integer. Making a string of each key would slow down every read beside a compaction. */
function hashOf(key: Buffer): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ (key[at] as number), 0x01000193);
  return hash >>> 2;
}
