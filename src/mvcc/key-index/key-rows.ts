import { knob, relate } from '../../base/knob.js';
import type { Histories } from './histories.js';
import { KeyBytes } from './key-bytes.js';

/** 2^10 rows are allocated at once, even for a store with few keys. */
const CHUNK_SHIFT = knob('key-rows.CHUNK_SHIFT', 10, [5]);
relate('a chunk has whole words of garbage bits', () => CHUNK_SHIFT.value >= 5);

export const rowsPerChunk = (): number => 1 << CHUNK_SHIFT.value;
export const indexInChunk = (row: number): number => row & (rowsPerChunk() - 1);

/** Each row consists of these numbers, stored next to each other. */
export const NUMBERS_PER_ROW = 5;
/** 0 in a free row. */
export const MOD_REVISION = 0;
/** Contains the size of the record too, see `sized-code.ts`. */
export const SIZED_CODE = 1;
export const CREATE_REVISION = 2;
export const VERSION = 3;
/** In a free row: the next free row. */
export const ADDRESS = 4;

const NO_ROW = -1;
/** Shorter keys are copied byte by byte: a call into Node takes as long as 64 steps of a loop. */
const MAX_BYTEWISE_COPY_BYTES = knob('key-rows.MAX_BYTEWISE_COPY_BYTES', 64, [4]);

/**
 * Memory of the index, measured with a million keys and rounded up: a row with its places in table and
 * tree, and the spare capacity of the arrays that hold keys and older versions. A key with a lease is
 * also a string in that lease's set.
 */
const BYTES_PER_ROW = 96;
const BYTES_PER_KEY_BYTE = 1.3;
export const BYTES_PER_OLDER_VERSION = 32;
const BYTES_PER_LEASED_KEY = 80;

/** What all rows hold together. */
export interface RowTotals {
  rows: number;
  keyBytes: number;
  olderVersions: number;
  leasedKeys: number;
  leasedKeyBytes: number;
}

/** A block of rows. Leases and histories are allocated when the first row needs them. */
export class RowChunk {
  /** The number of the chunk's first row. */
  readonly firstRow: number;
  readonly totals: RowTotals;
  readonly keys = new KeyBytes(rowsPerChunk());
  readonly numbers = new Float64Array(rowsPerChunk() * NUMBERS_PER_ROW);
  /** A bit for each row that has older versions or ends in a deletion: all that compactions visit. */
  readonly garbage = new Int32Array(rowsPerChunk() / 32);
  leases: BigInt64Array | undefined = undefined;
  histories: Histories | undefined = undefined;

  constructor(firstRow: number, totals: RowTotals) {
    this.firstRow = firstRow;
    this.totals = totals;
  }

  markGarbage(index: number, hasGarbage: boolean): void {
    const word = this.garbage[index >>> 5] as number;
    const bit = 1 << (index & 31);
    this.garbage[index >>> 5] = hasGarbage ? word | bit : word & ~bit;
  }
}

/**
 * The index data of all keys, in typed arrays outside V8's heap: the heap's limit does not cap the
 * number of keys, and the garbage collector has nothing to visit. A row is identified by its
 * number. When its key is removed, it is used for another key.
 *
 * Keys come in as latin1 strings or as bytes, and are compared with the stored bytes in place.
 */
export class KeyRows {
  readonly totals: RowTotals = {
    rows: 0,
    keyBytes: 0,
    olderVersions: 0,
    leasedKeys: 0,
    leasedKeyBytes: 0,
  };
  readonly #chunks: RowChunk[] = [];
  #firstFree = NO_ROW;
  #end = 0;

  /** Number of rows, including free ones. */
  get length(): number {
    return this.#end;
  }

  /** An estimate that depends on the content alone, so that all members get the same result. */
  get memoryBytes(): number {
    const { rows, keyBytes, olderVersions } = this.totals;
    const ownBytes = rows * BYTES_PER_ROW + Math.ceil(keyBytes * BYTES_PER_KEY_BYTE);
    return ownBytes + olderVersions * BYTES_PER_OLDER_VERSION + this.heapBytes;
  }

  /** The part of {@link memoryBytes} that lies on V8's heap. */
  get heapBytes(): number {
    return this.totals.leasedKeys * BYTES_PER_LEASED_KEY + this.totals.leasedKeyBytes;
  }

  /** The part of {@link memoryBytes} for keys that were deleted at `revision`. */
  bytesDeletedAt(revision: number): number {
    let bytes = 0;
    for (let row = this.nextWithGarbage(0); row < this.#end; row = this.nextWithGarbage(row + 1)) {
      const at = indexInChunk(row) * NUMBERS_PER_ROW + MOD_REVISION;
      if (this.isLive(row) || this.chunkOf(row).numbers[at] !== revision) continue;
      bytes += BYTES_PER_ROW + this.keyLength(row) * BYTES_PER_KEY_BYTE;
    }
    return bytes;
  }

  /** Adds a row for a new key, filled with zeros. */
  add(key: string): number {
    const row = this.#take(key.length);
    const { keys } = this.chunkOf(row);
    const target = keys.bufferOf(indexInChunk(row));
    const offset = keys.offsetOf(indexInChunk(row));
    if (key.length > MAX_BYTEWISE_COPY_BYTES.value) target.write(key, offset, 'latin1');
    else for (let at = 0; at < key.length; at++) target[offset + at] = key.charCodeAt(at);
    return row;
  }

  /** Like {@link add}, for the key `source[0, lengthBytes)`. */
  addBytes(source: Buffer, lengthBytes: number): number {
    const row = this.#take(lengthBytes);
    const { keys } = this.chunkOf(row);
    const target = keys.bufferOf(indexInChunk(row));
    const offset = keys.offsetOf(indexInChunk(row));
    if (lengthBytes > MAX_BYTEWISE_COPY_BYTES.value) source.copy(target, offset, 0, lengthBytes);
    else for (let at = 0; at < lengthBytes; at++) target[offset + at] = source[at] as number;
    return row;
  }

  #take(keyBytes: number): number {
    const row = this.#firstFree === NO_ROW ? this.#end++ : this.#firstFree;
    if (row >>> CHUNK_SHIFT.value === this.#chunks.length) {
      this.#chunks.push(new RowChunk(row, this.totals));
    }
    const { numbers, keys } = this.chunkOf(row);
    if (row === this.#firstFree) {
      const at = indexInChunk(row) * NUMBERS_PER_ROW + ADDRESS;
      this.#firstFree = (numbers[at] as number) | 0;
      numbers[at] = 0;
    }
    keys.reserve(indexInChunk(row), keyBytes);
    this.totals.rows++;
    this.totals.keyBytes += keyBytes;
    return row;
  }

  /** Frees a row that has neither older versions nor a lease. */
  remove(row: number): void {
    const chunk = this.chunkOf(row);
    const index = indexInChunk(row);
    this.totals.rows--;
    this.totals.keyBytes -= chunk.keys.lengthOf(index);
    chunk.keys.free(index);
    chunk.markGarbage(index, false);
    chunk.numbers.fill(0, index * NUMBERS_PER_ROW, (index + 1) * NUMBERS_PER_ROW);
    chunk.numbers[index * NUMBERS_PER_ROW + ADDRESS] = this.#firstFree;
    this.#firstFree = row;
  }

  chunkOf(row: number): RowChunk {
    return this.#chunks[row >>> CHUNK_SHIFT.value] as RowChunk;
  }

  /** Whether the row's key exists at the newest revision. */
  isLive(row: number): boolean {
    const at = indexInChunk(row) * NUMBERS_PER_ROW + VERSION;
    return (this.chunkOf(row).numbers[at] as number) > 0;
  }

  /** The revision at which the row's key was last created or deleted. */
  turnoverRevision(row: number): number {
    const column = this.isLive(row) ? CREATE_REVISION : MOD_REVISION;
    return this.chunkOf(row).numbers[indexInChunk(row) * NUMBERS_PER_ROW + column] as number;
  }

  /** The first row from `first` on that has garbage; {@link length} if there is none. */
  nextWithGarbage(first: number): number {
    for (let row = first; row < this.#end; row = (row | 31) + 1) {
      const word = this.chunkOf(row).garbage[indexInChunk(row) >>> 5] as number;
      const bits = word >>> (row & 31);
      if (bits !== 0) return row + 31 - Math.clz32(bits & -bits);
    }
    return this.#end;
  }

  /** A new string with the row's key; empty for a free row. */
  keyOf(row: number): string {
    const { keys } = this.chunkOf(row);
    const index = indexInChunk(row);
    const offset = keys.offsetOf(index);
    return keys.bufferOf(index).toString('latin1', offset, offset + keys.lengthOf(index));
  }

  /** How many bytes the row's key and `key` have in common; the first `known` are not compared. */
  commonLength(row: number, key: string, known: number): number {
    const { keys } = this.chunkOf(row);
    const index = indexInChunk(row);
    const bytes = keys.bufferOf(index);
    const offset = keys.offsetOf(index);
    const end = Math.min(keys.lengthOf(index), key.length);
    let at = known;
    while (at < end && bytes[offset + at] === key.charCodeAt(at)) at++;
    return at;
  }

  keyLength(row: number): number {
    return this.chunkOf(row).keys.lengthOf(indexInChunk(row));
  }

  hasKey(row: number, key: string): boolean {
    return this.keyLength(row) === key.length && this.commonLength(row, key, 0) === key.length;
  }

  startsWith(row: number, prefix: string): boolean {
    return this.commonLength(row, prefix, 0) === prefix.length;
  }

  /** Whether the row's key sorts before `key`, given their {@link commonLength}. */
  isBelow(row: number, key: string, commonBytes: number): boolean {
    return commonBytes < key.length && this.#byteAt(row, commonBytes) < key.charCodeAt(commonBytes);
  }

  /** How many bytes the keys of two rows have in common. */
  sharedLength(row: number, other: number): number {
    const { keys } = this.chunkOf(row);
    const { keys: otherKeys } = this.chunkOf(other);
    const bytes = keys.bufferOf(indexInChunk(row));
    const otherBytes = otherKeys.bufferOf(indexInChunk(other));
    const offset = keys.offsetOf(indexInChunk(row));
    const otherOffset = otherKeys.offsetOf(indexInChunk(other));
    const end = Math.min(keys.lengthOf(indexInChunk(row)), otherKeys.lengthOf(indexInChunk(other)));
    let at = 0;
    while (at < end && bytes[offset + at] === otherBytes[otherOffset + at]) at++;
    return at;
  }

  /** Whether the key of one row sorts before that of another. */
  isBefore(row: number, other: number): boolean {
    const shared = this.sharedLength(row, other);
    return this.#byteAt(row, shared) < this.#byteAt(other, shared);
  }

  /** -1 at the end of the key. */
  #byteAt(row: number, at: number): number {
    const { keys } = this.chunkOf(row);
    const index = indexInChunk(row);
    if (at === keys.lengthOf(index)) return -1;
    return keys.bufferOf(index)[keys.offsetOf(index) + at] as number;
  }
}
