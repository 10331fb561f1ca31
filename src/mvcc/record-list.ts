import { freeBuffer } from '../base/free-buffer.js';
import { knob, relate } from '../base/knob.js';
import { varintSize } from '../base/varint.js';

/** Numbers per record: the index of its buffer, its start there, and its length. */
const NUMBERS_PER_RECORD = 3;
const INITIAL_RECORDS = knob('record-list.INITIAL_RECORDS', 8, [1]);
/** Small records with their own buffers are copied to shared chunks of this size. */
const CHUNK_BYTES = knob('record-list.CHUNK_BYTES', 64 * 1024, [32, 100, 4096]);
const LARGE_RECORD_BYTES = knob('record-list.LARGE_RECORD_BYTES', 4096, [0, 30]);
const MAX_FIRST_CHUNK_BYTES = knob('record-list.MAX_FIRST_CHUNK_BYTES', 1024, [1, 50]);
relate('a small record fits into a chunk', () => LARGE_RECORD_BYTES.value <= CHUNK_BYTES.value);
/** In place of a buffer's index: the record is on disk, and its start is a position in `#stored`. */
const ON_DISK = 2 ** 31 - 1;
/** Numbers per such record: main revision, code and row. */
const NUMBERS_PER_STORED = 3;
const NONE_STORED = new Float64Array(0);

/** A record that is only on disk, as the index knows it. */
export interface StoredRecord {
  readonly main: number;
  readonly code: number;
  /** Its key's row in the index. */
  readonly row: number;
  readonly sizeBytes: number;
}

/**
 * The records of a long response, stored as positions in existing buffers, 12 bytes per record. A Buffer
 * object for each would take 150 bytes, and the garbage collector would have to visit all of them while a
 * slow client reads.
 *
 * Records that are only on disk take 24 bytes more, and cannot be read here before they are filled in
 * (`record-stream.ts`).
 */
export class RecordList implements Iterable<Buffer> {
  length = 0;
  /** Size of the records in a response, including the tag and length before each. */
  fieldBytes = 0;
  /** Number of records that are only on disk. */
  storedCount = 0;
  /** Their size, and that of the largest that was added. */
  storedBytes = 0;
  largestStoredBytes = 0;
  #places: Uint32Array;
  #stored = NONE_STORED;
  #storedEnd = 0;
  #filled: Buffer[] | undefined;
  #sources: Buffer[] = [];
  /** The index of each buffer; undefined while there is only one. */
  #numbers: Map<Buffer, number> | undefined;
  #lastSource: Buffer | undefined;
  #lastNumber = 0;
  #chunks: Set<Buffer> | undefined;
  #chunk: Buffer | undefined;
  #chunkUsed = 0;

  constructor(expectedRecords = INITIAL_RECORDS.value) {
    this.#places = new Uint32Array(Math.max(1, expectedRecords) * NUMBERS_PER_RECORD);
  }

  /** Adds the record `source[start, end)` without copying it. */
  addView(source: Buffer, start: number, end: number): void {
    this.#place(this.#append(end - start), source, start);
  }

  /** Adds a record that has its own buffer. */
  add(record: Buffer): void {
    this.#keep(this.#append(record.length), record);
  }

  addStored({ main, code, row, sizeBytes }: StoredRecord): void {
    const at = this.#append(sizeBytes);
    const start = this.#storedEnd;
    this.#storedEnd += NUMBERS_PER_STORED;
    if (start === this.#stored.length) {
      const larger = new Float64Array(
        Math.max(start * 2, INITIAL_RECORDS.value * NUMBERS_PER_STORED),
      );
      larger.set(this.#stored);
      this.#stored = larger;
    }
    this.#stored[start] = main;
    this.#stored[start + 1] = code;
    this.#stored[start + 2] = row;
    this.#places[at] = ON_DISK;
    this.#places[at + 1] = start;
    this.storedCount++;
    this.storedBytes += sizeBytes;
    this.largestStoredBytes = Math.max(this.largestStoredBytes, sizeBytes);
  }

  /** The memory of the positions. */
  get positionBytes(): number {
    return this.#places.byteLength + this.#stored.byteLength;
  }

  isStored(index: number): boolean {
    return this.#places[index * NUMBERS_PER_RECORD] === ON_DISK;
  }

  storedAt(index: number): StoredRecord {
    const start = this.startOf(index);
    return {
      main: this.#stored[start] as number,
      code: this.#stored[start + 1] as number,
      row: this.#stored[start + 2] as number,
      sizeBytes: this.lengthOf(index),
    };
  }

  /** Gives a stored record its bytes, which belong to the list from now on. */
  fill(index: number, record: Buffer): void {
    this.#keep(index * NUMBERS_PER_RECORD, record);
    this.storedCount--;
    this.storedBytes -= record.length;
    this.#filled ??= [];
    if (record.length > LARGE_RECORD_BYTES.value) this.#filled.push(record);
    else freeBuffer(record);
  }

  /** Frees what was filled in. No record of the list may be used afterwards. */
  discard(): void {
    for (const record of this.#filled ?? []) freeBuffer(record);
  }

  /** Counts a new record; returns where its numbers are. */
  #append(length: number): number {
    const at = this.length++ * NUMBERS_PER_RECORD;
    if (at === this.#places.length) this.#grow();
    this.#places[at + 2] = length;
    this.fieldBytes += 1 + varintSize(length) + length;
    return at;
  }

  #place(at: number, source: Buffer, start: number): void {
    this.#places[at] = source === this.#lastSource ? this.#lastNumber : this.#numberOf(source);
    this.#places[at + 1] = start;
  }

  #keep(at: number, record: Buffer): void {
    const { length } = record;
    if (length > LARGE_RECORD_BYTES.value) {
      this.#place(at, record, 0);
      return;
    }
    if (this.#chunk === undefined || this.#chunkUsed + length > this.#chunk.length) {
      // A list with only one record needs no full chunk.
      const size =
        this.length === 1 ? Math.max(length, MAX_FIRST_CHUNK_BYTES.value) : CHUNK_BYTES.value;
      this.#chunk = Buffer.allocUnsafeSlow(size);
      this.#chunkUsed = 0;
      this.#chunks ??= new Set();
      this.#chunks.add(this.#chunk);
    }
    const start = this.#chunkUsed;
    this.#chunk.set(record, start);
    this.#chunkUsed += length;
    this.#place(at, this.#chunk, start);
  }

  at(index: number): Buffer | undefined {
    if (index >= this.length) return undefined;
    const start = this.startOf(index);
    return this.sourceOf(index).subarray(start, start + this.lengthOf(index));
  }

  /** The buffer that contains a record. */
  sourceOf(index: number): Buffer {
    return this.#sources[this.#places[index * NUMBERS_PER_RECORD] as number] as Buffer;
  }

  startOf(index: number): number {
    return this.#places[index * NUMBERS_PER_RECORD + 1] as number;
  }

  lengthOf(index: number): number {
    return this.#places[index * NUMBERS_PER_RECORD + 2] as number;
  }

  /** Adds a record of this list to another list. */
  giveTo(list: RecordList, index: number): void {
    if (this.isStored(index)) {
      list.addStored(this.storedAt(index));
      return;
    }
    const source = this.sourceOf(index);
    const start = this.startOf(index);
    const end = start + this.lengthOf(index);
    // Copy the record in this case: otherwise it would keep a whole chunk in memory.
    if (this.#chunks?.has(source) === true) list.add(source.subarray(start, end));
    else list.addView(source, start, end);
  }

  *[Symbol.iterator](): Generator<Buffer, void> {
    for (let index = 0; index < this.length; index++) yield this.at(index) as Buffer;
  }

  #numberOf(source: Buffer): number {
    let number = this.#numbers?.get(source);
    if (number === undefined) {
      number = this.#sources.length;
      this.#sources.push(source);
      if (number > 0) {
        this.#numbers ??= new Map([[this.#sources[0] as Buffer, 0]]);
        this.#numbers.set(source, number);
      }
    }
    this.#lastSource = source;
    this.#lastNumber = number;
    return number;
  }

  #grow(): void {
    const larger = new Uint32Array(this.#places.length * 2);
    larger.set(this.#places);
    this.#places = larger;
  }
}
