import { varintSize } from '../base/varint.js';

/** Numbers per record: the index of its buffer, its start there, and its length. */
const NUMBERS_PER_RECORD = 3;
const INITIAL_RECORDS = 8;
/** Small records with their own buffers are copied to shared chunks of this size. */
const CHUNK_BYTES = 64 * 1024;
const LARGE_RECORD_BYTES = 4096;
const MAX_FIRST_CHUNK_BYTES = 1024;

/**
 * The records of a long response, stored as positions in existing buffers, 12 bytes per record. A Buffer
 * object for each would take 150 bytes, and the garbage collector would have to visit all of them while a
 * slow client reads.
 */
export class RecordList implements Iterable<Buffer> {
  length = 0;
  /** Size of the records in a response, including the tag and length before each. */
  fieldBytes = 0;
  #places: Uint32Array;
  #sources: Buffer[] = [];
  /** The index of each buffer; undefined while there is only one. */
  #numbers: Map<Buffer, number> | undefined;
  #lastSource: Buffer | undefined;
  #lastNumber = 0;
  #chunks: Set<Buffer> | undefined;
  #chunk: Buffer | undefined;
  #chunkUsed = 0;

  constructor(expectedRecords = INITIAL_RECORDS) {
    this.#places = new Uint32Array(Math.max(1, expectedRecords) * NUMBERS_PER_RECORD);
  }

  /** Adds the record `source[start, end)` without copying it. */
  addView(source: Buffer, start: number, end: number): void {
    const number = source === this.#lastSource ? this.#lastNumber : this.#numberOf(source);
    const at = this.length * NUMBERS_PER_RECORD;
    if (at === this.#places.length) this.#grow();
    const length = end - start;
    const places = this.#places;
    places[at] = number;
    places[at + 1] = start;
    places[at + 2] = length;
    this.length++;
    this.fieldBytes += 1 + varintSize(length) + length;
  }

  /** Adds a record that has its own buffer. */
  add(record: Buffer): void {
    const { length } = record;
    if (length > LARGE_RECORD_BYTES) {
      this.addView(record, 0, length);
      return;
    }
    if (this.#chunk === undefined || this.#chunkUsed + length > this.#chunk.length) {
      // A list with only one record needs no full chunk.
      const size = this.length === 0 ? Math.max(length, MAX_FIRST_CHUNK_BYTES) : CHUNK_BYTES;
      this.#chunk = Buffer.allocUnsafeSlow(size);
      this.#chunkUsed = 0;
      this.#chunks ??= new Set();
      this.#chunks.add(this.#chunk);
    }
    const start = this.#chunkUsed;
    this.#chunk.set(record, start);
    this.#chunkUsed += length;
    this.addView(this.#chunk, start, start + length);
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
