import { knob } from '../../base/knob.js';
import { memoryLimitBytes } from '../../base/process-limits.js';
import {
  emptyMeta,
  type MvccStore,
  RecordList,
  readMetaInto,
  type Slice,
  type Steps,
  sortInSteps,
} from '../../mvcc/index.js';

/** One sort loads this much at a time. All long reads together then take at most a quarter of the memory. */
const RUN_BYTES = knob('value-sort.RUN_BYTES', memoryLimitBytes(256 << 20, 1 / 64), [1, 60, 300]);
/** A merge loads at least this much of each part at a time. */
const MIN_PIECE_BYTES = knob('value-sort.MIN_PIECE_BYTES', 128 << 10, [1, 30]);
/** The cost of comparing two values, in key look-ups. */
const COMPARISON_COST = 6;
/** The cost of moving a record from one list to another, in key look-ups. */
const LOOKUPS_PER_COPY = 3;

const meta = emptyMeta();

/** The records of a list at the given positions; those on disk stay there. */
export function* pickRecords(
  list: RecordList,
  positions: Uint32Array,
  slice: Slice,
): Steps<RecordList> {
  const picked = new RecordList();
  for (const position of positions) {
    list.giveTo(picked, position);
    slice.countLookups(LOOKUPS_PER_COPY);
    if (slice.isUsedUp) yield;
  }
  return picked;
}

/** Some records in memory, with the places of their values. */
class Values {
  readonly records: RecordList;
  /** The first six bytes of each value as a number; missing bytes count as zero. Most values differ in them. */
  readonly #numbers: number[] = [];
  /** Positions in the buffer that contains the record. */
  readonly #starts: number[] = [];
  readonly #ends: number[] = [];

  constructor(records: RecordList) {
    this.records = records;
  }

  *find(slice: Slice): Steps<void> {
    const { records } = this;
    for (let index = 0; index < records.length; index++) {
      const source = records.sourceOf(index);
      const start = records.startOf(index);
      readMetaInto(meta, source, start, start + records.lengthOf(index));
      const { valueOffset, valueLength } = meta;
      const length = Math.min(valueLength, 6);
      this.#numbers.push(
        length === 0 ? 0 : source.readUIntBE(valueOffset, length) * 256 ** (6 - length),
      );
      this.#starts.push(valueOffset);
      this.#ends.push(valueOffset + valueLength);
      slice.countLookups(LOOKUPS_PER_COPY);
      if (slice.isUsedUp) yield;
    }
  }

  at(index: number): Buffer {
    return this.records.sourceOf(index).subarray(this.#starts[index], this.#ends[index]);
  }

  /** Compares value `a` with value `b` of `others`. */
  compare(a: number, others: Values, b: number): number {
    const order = (this.#numbers[a] as number) - (others.#numbers[b] as number);
    if (order !== 0) return order;
    const other = others.records.sourceOf(b);
    return this.records
      .sourceOf(a)
      .compare(other, others.#starts[b], others.#ends[b], this.#starts[a], this.#ends[a]);
  }
}

/** The positions of sorted records, and the piece of them that is in memory. */
interface Run {
  /** Of equal values, those of the lower number come first. */
  readonly number: number;
  readonly positions: Uint32Array;
  next: number;
  piece: Values;
  /** The next record's index in the piece. */
  inPiece: number;
}

export interface ValueSortOptions {
  /** The number of records that are wanted. */
  readonly limit: number;
  readonly isDescending: boolean;
  readonly runBytes?: number;
}

/**
 * Sorts a list by value; equal values keep their order. If its records do not fit into memory, parts of it are sorted
 * and then merged, which reads them again. Only positions are kept in between, and the list itself stays on disk.
 */
export class ValueSort {
  readonly #store: MvccStore;
  readonly #list: RecordList;
  readonly #limit: number;
  readonly #sign: number;
  readonly #runBytes: number;
  readonly #slice: Slice;

  constructor(store: MvccStore, list: RecordList, options: ValueSortOptions, slice: Slice) {
    this.#store = store;
    this.#list = list;
    this.#limit = options.limit;
    this.#sign = options.isDescending ? -1 : 1;
    this.#runBytes = options.runBytes ?? RUN_BYTES.value;
    this.#slice = slice;
  }

  /** The positions of the first records in sort order, up to the limit. */
  *order(): Steps<Uint32Array> {
    let runs: Uint32Array[] = [];
    const all = this.#allPositions();
    for (let first = 0; first < all.length;) {
      const values = yield* this.#load(all.subarray(first), this.#runBytes);
      const { length } = values.records;
      const compare = (a: number, b: number): number => this.#sign * values.compare(a, values, b);
      const order = yield* sortInSteps(length, compare, COMPARISON_COST, this.#slice);
      values.records.discard();
      runs.push(order.subarray(0, Math.min(length, this.#limit)).map((index) => first + index));
      first += length;
    }
    // A piece of each part must fit, and may be a single record.
    const pieceBytes = Math.max(MIN_PIECE_BYTES.value, this.#list.largestStoredBytes);
    const width = Math.max(2, Math.floor(this.#runBytes / pieceBytes));
    while (runs.length > 1) {
      const merged: Uint32Array[] = [];
      for (let at = 0; at < runs.length; at += width)
        merged.push(yield* this.#merge(runs.slice(at, at + width)));
      runs = merged;
    }
    return runs[0] ?? all;
  }

  /** A copy of the value at a position. */
  *valueAt(position: number): Steps<Buffer> {
    const values = yield* this.#load(Uint32Array.of(position), 1);
    return Buffer.from(values.at(0));
  }

  /** Calls `visit` with the record at each position, which is valid only during the call. */
  *visit(positions: Uint32Array, visit: (record: Buffer) => void): Steps<void> {
    for (const run = newRun(positions); run.next < positions.length; run.next++) {
      if (run.inPiece === run.piece.records.length) yield* this.#loadPiece(run, this.#runBytes);
      visit(run.piece.records.at(run.inPiece++) as Buffer);
      this.#slice.read(1);
      if (this.#slice.isUsedUp) yield;
    }
  }

  #allPositions(): Uint32Array {
    const all = new Uint32Array(this.#list.length);
    for (let at = 0; at < all.length; at++) all[at] = at;
    return all;
  }

  *#merge(parts: readonly Uint32Array[]): Steps<Uint32Array> {
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    const merged = new Uint32Array(Math.min(length, this.#limit));
    const pieceBytes = this.#runBytes / parts.length;
    const queue: Run[] = [];
    for (const run of parts.map(newRun)) {
      yield* this.#loadPiece(run, pieceBytes);
      this.#enqueue(queue, run);
    }
    for (let at = 0; at < merged.length; at++) {
      const run = queue.pop() as Run;
      merged[at] = run.positions[run.next++] as number;
      if (++run.inPiece === run.piece.records.length) yield* this.#loadPiece(run, pieceBytes);
      if (run.next < run.positions.length) this.#enqueue(queue, run);
      if (this.#slice.isUsedUp) yield;
    }
    for (const { piece } of queue) piece.records.discard();
    return merged;
  }

  /** Keeps the run with the first record at the end of the queue. */
  #enqueue(queue: Run[], run: Run): void {
    let low = 0;
    for (let high = queue.length; low < high;) {
      const middle = (low + high) >>> 1;
      const other = queue[middle] as Run;
      const order = this.#sign * run.piece.compare(run.inPiece, other.piece, other.inPiece);
      if ((order || run.number - other.number) < 0) low = middle + 1;
      else high = middle;
      this.#slice.countLookups(COMPARISON_COST);
    }
    queue.splice(low, 0, run);
  }

  *#loadPiece(run: Run, maxBytes: number): Steps<void> {
    run.piece.records.discard();
    run.piece = yield* this.#load(run.positions.subarray(run.next), maxBytes);
    run.inPiece = 0;
  }

  /** Loads the records at the first positions, until they have `maxBytes`. */
  *#load(positions: Uint32Array, maxBytes: number): Steps<Values> {
    let count = 0;
    for (let bytes = 0; count < positions.length && bytes < maxBytes; count++) {
      bytes += this.#list.lengthOf(positions[count] as number);
    }
    const records = yield* pickRecords(this.#list, positions.subarray(0, count), this.#slice);
    yield* this.#store.loadRecords(records, this.#slice);
    const values = new Values(records);
    yield* values.find(this.#slice);
    return values;
  }
}

const newRun = (positions: Uint32Array, number = 0): Run => ({
  number,
  positions,
  next: 0,
  piece: new Values(new RecordList()),
  inPiece: 0,
});
