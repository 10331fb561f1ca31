import { knob } from '../../base/knob.js';
import { compareKeys, type RecordVisitor } from './leveldb/index.js';

/** A change copies and stores one chunk, which has about 200 revisions at most. */
const MAX_CHUNK_BYTES = knob('deleted-keys.MAX_CHUNK_BYTES', 4096, [64, 200]);
export const LENGTH_BYTES = 2;
const KEYS_PER_CHANGE = knob('deleted-keys.KEYS_PER_CHANGE', 1000, [1, 5]);

/** A key as a latin1 string, and whether it joins the set or leaves it. */
export type KeyChange = readonly [key: string, isDeleted: boolean];

/**
 * The keys of the records that are deleted but still in LevelDB's tables, without the prefix of their
 * bucket. A set never changes, so a reader that keeps one sees the deletions of one moment.
 *
 * The keys are sorted and packed into chunks, each key after its length. A changed set shares all
 * untouched chunks with the one before, and only the others have to be stored.
 */
export class DeletedKeys {
  static readonly NONE = new DeletedKeys([]);
  /** In ascending order; none is empty. */
  readonly chunks: readonly Uint8Array[];
  #sizeBytes: number | undefined;
  #lastKey: Buffer | undefined;

  constructor(chunks: readonly Uint8Array[]) {
    this.chunks = chunks;
  }

  get isEmpty(): boolean {
    return this.chunks.length === 0;
  }

  /** In memory, and on disk. */
  get sizeBytes(): number {
    this.#sizeBytes ??= this.chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    return this.#sizeBytes;
  }

  /** The size of the keys from `first` on that are below `end`. */
  sizeBytesBetween(first: Uint8Array, end: Uint8Array): number {
    let sizeBytes = 0;
    const lastIndex = this.#chunkOf(end);
    for (let index = Math.max(0, this.#chunkOf(first)); index <= lastIndex; index++) {
      const chunk = this.chunks[index] as Uint8Array;
      const start = seek(chunk, 0, first);
      sizeBytes += (index === lastIndex ? seek(chunk, start, end) : chunk.length) - start;
    }
    return sizeBytes;
  }

  /** A test for keys that are asked in ascending order. It is faster than {@link has} for each. */
  ascending(): (key: Uint8Array) => boolean {
    const { chunks } = this;
    let index = -1;
    let offset = 0;
    return (key) => {
      const next = chunks[index + 1];
      if (next !== undefined && compareAt(next, 0, key) <= 0) {
        index = this.#chunkOf(key);
        offset = 0;
      }
      const chunk = chunks[index];
      if (chunk === undefined) return false;
      offset = seek(chunk, offset, key);
      return offset < chunk.length && compareAt(chunk, offset, key) === 0;
    };
  }

  has(key: Uint8Array): boolean {
    if (this.#endsBefore(key)) return false;
    const chunk = this.chunks[this.#chunkOf(key)];
    if (chunk === undefined) return false;
    const offset = seek(chunk, 0, key);
    return offset < chunk.length && compareAt(chunk, offset, key) === 0;
  }

  /** Every new record is asked for, and most reads are of those since the last compaction. They need no search. */
  #endsBefore(key: Uint8Array): boolean {
    this.#lastKey ??= [...keysOf(this.chunks.at(-1) ?? new Uint8Array(0))].at(-1);
    const last = this.#lastKey;
    return last === undefined || compareKeys(last, last.length, key, key.length) < 0;
  }

  /** Passes on the records of one ascending walk that are not deleted. */
  skipping(visit: RecordVisitor): RecordVisitor {
    if (this.isEmpty) return visit;
    const isDeleted = this.ascending();
    return (key, source, start, end) => {
      if (!isDeleted(key)) visit(key, source, start, end);
    };
  }

  /** The keys from `first` on, in ascending order. They must not be modified. */
  *from(first: Uint8Array): Generator<Buffer> {
    for (let index = Math.max(0, this.#chunkOf(first)); index < this.chunks.length; index++) {
      const chunk = this.chunks[index] as Uint8Array;
      yield* keysOf(chunk, seek(chunk, 0, first));
    }
  }

  /** The set after these changes, which must be in ascending order and have each key once. */
  changed(changes: readonly KeyChange[]): DeletedKeys {
    if (changes.length === 0) return this;
    const keys = changes.map(([key]) => Buffer.from(key, 'latin1'));
    const parts: (readonly Uint8Array[])[] = [];
    let copied = 0;
    for (let at = 0; at < keys.length;) {
      const index = Math.max(0, this.#chunkOf(keys[at] as Buffer));
      const next = this.chunks[index + 1];
      const edit = new ChunkEdit(this.chunks[index] ?? new Uint8Array(0));
      for (; at < keys.length; at++) {
        const key = keys[at] as Buffer;
        if (next !== undefined && compareAt(next, 0, key) <= 0) break;
        edit.set(key, (changes[at] as KeyChange)[1]);
      }
      parts.push(this.chunks.slice(copied, index), edit.finish());
      copied = index + 1;
    }
    parts.push(this.chunks.slice(copied));
    return new DeletedKeys(([] as Uint8Array[]).concat(...parts));
  }

  /** The last chunk that begins at or before the key; -1 if there is none. */
  #chunkOf(key: Uint8Array): number {
    let low = 0;
    for (let high = this.chunks.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (compareAt(this.chunks[middle] as Uint8Array, 0, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

/** Adds any number of keys to a set, without an object for each. */
export class KeyCollector {
  #keys: DeletedKeys;
  readonly #waiting = new Set<string>();

  constructor(keys = DeletedKeys.NONE) {
    this.#keys = keys;
  }

  add(key: Buffer): void {
    if (this.#waiting.add(key.toString('latin1')).size >= KEYS_PER_CHANGE.value) this.finish();
  }

  finish(): DeletedKeys {
    this.#keys = this.#keys.changed([...this.#waiting].sort().map((key) => [key, true]));
    this.#waiting.clear();
    return this.#keys;
  }
}

/** The keys of a chunk, from an offset on. They must not be modified. */
export function* keysOf(chunk: Uint8Array, offset = 0): Generator<Buffer> {
  for (let at = offset; at < chunk.length; at = endOf(chunk, at)) yield keyAt(chunk, at);
}

/** The first key of a chunk, under which it is stored. */
export const firstKeyOf = (chunk: Uint8Array): Buffer => keyAt(chunk, 0);

/** Copies a chunk with changes, which come in ascending order. */
class ChunkEdit {
  readonly #source: Uint8Array;
  #offset = 0;
  #target = Buffer.allocUnsafe(MAX_CHUNK_BYTES.value);
  #length = 0;

  constructor(source: Uint8Array) {
    this.#source = source;
  }

  set(key: Buffer, isDeleted: boolean): void {
    const source = this.#source;
    const offset = seek(source, this.#offset, key);
    if (offset > this.#offset) this.#append(source.subarray(this.#offset, offset));
    const isThere = offset < source.length && compareAt(source, offset, key) === 0;
    this.#offset = isThere ? endOf(source, offset) : offset;
    if (!isDeleted) return;
    this.#reserve(LENGTH_BYTES + key.length);
    this.#length = this.#target.writeUInt16BE(key.length, this.#length);
    this.#append(key);
  }

  /** No chunk if no key is left, and several if there are too many for one. */
  finish(): Uint8Array[] {
    this.#append(this.#source.subarray(this.#offset));
    const bytes = this.#target.subarray(0, this.#length);
    const shareBytes = bytes.length / Math.ceil(bytes.length / MAX_CHUNK_BYTES.value);
    const chunks: Uint8Array[] = [];
    for (let start = 0, end = 0; start < bytes.length; start = end) {
      while (end < bytes.length && end - start < shareBytes) end = endOf(bytes, end);
      // A copy, so that a chunk keeps no larger buffer in memory.
      chunks.push(new Uint8Array(bytes.subarray(start, end)));
    }
    return chunks;
  }

  #append(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#target.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  #reserve(sizeBytes: number): void {
    if (this.#length + sizeBytes <= this.#target.length) return;
    const larger = Buffer.allocUnsafe(2 * (this.#length + sizeBytes));
    larger.set(this.#target.subarray(0, this.#length));
    this.#target = larger;
  }
}

const lengthAt = (chunk: Uint8Array, offset: number): number =>
  ((chunk[offset] as number) << 8) | (chunk[offset + 1] as number);

const endOf = (chunk: Uint8Array, offset: number): number =>
  offset + LENGTH_BYTES + lengthAt(chunk, offset);

const keyAt = (chunk: Uint8Array, offset: number): Buffer =>
  Buffer.from(chunk.buffer, chunk.byteOffset + offset + LENGTH_BYTES, lengthAt(chunk, offset));

/** Compares the key at `offset` with `key`. */
function compareAt(chunk: Uint8Array, offset: number, key: Uint8Array): number {
  const length = lengthAt(chunk, offset);
  const shared = Math.min(length, key.length);
  for (let at = 0; at < shared; at++) {
    const difference = (chunk[offset + LENGTH_BYTES + at] as number) - (key[at] as number);
    if (difference !== 0) return difference;
  }
  return length - key.length;
}

/** The offset of the first key from `offset` on that is not below `key`, or the end. */
function seek(chunk: Uint8Array, offset: number, key: Uint8Array): number {
  let at = offset;
  while (at < chunk.length && compareAt(chunk, at, key) < 0) at = endOf(chunk, at);
  return at;
}
