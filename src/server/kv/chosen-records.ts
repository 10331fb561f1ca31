import {
  emptyMeta,
  type KeyCursor,
  type MvccStore,
  RecordList,
  readMetaInto,
  type Slice,
  type Steps,
  stripRecordValue,
} from '../../mvcc/index.js';
import {
  type RangeRequest,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
} from '../../proto/generated/etcdserverpb.js';
import { sortInSteps } from './merge-sort.js';

/** With a limit, at least this many records are collected before excess ones are dropped. */
const MIN_GATHERED = 1024;
/** The cost of comparing two values, in key look-ups. */
const LOOKUPS_PER_VALUES = 6;
/** The cost of moving a record from one list to another, in key look-ups. */
const LOOKUPS_PER_COPY = 3;

const meta = emptyMeta();

/**
 * The first records of a range in the requested sort order; equal ones remain in key order. With a limit, at
 * most about twice that many records are held: when they reach this number, the excess ones are dropped, and
 * later records are added only if they come before the last one kept.
 */
export class ChosenRecords {
  readonly #store: MvccStore;
  readonly #target: SortTarget;
  readonly #isDescending: boolean;
  readonly #isSorted: boolean;
  readonly #keysOnly: boolean;
  readonly #limit: number;
  readonly #capacity: number;
  readonly #slice: Slice;
  #records = new RecordList();
  #seen = 0;
  /** The sort key of each record: a number, or the first bytes of its value. */
  #numbers: number[] = [];
  /** The position of the value in each record, if records are sorted by value. */
  #starts: number[] = [];
  #ends: number[] = [];
  #isPruned = false;

  constructor(store: MvccStore, request: RangeRequest, slice: Slice) {
    this.#store = store;
    this.#target = request.sortTarget;
    this.#isDescending = request.sortOrder === SortOrder.DESCEND;
    this.#isSorted = this.#target !== SortTarget.KEY || this.#isDescending;
    this.#keysOnly = request.keysOnly;
    this.#limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    this.#capacity = this.#isSorted
      ? Math.max(this.#limit * 2, MIN_GATHERED)
      : Number.POSITIVE_INFINITY;
    this.#slice = slice;
  }

  /** The records held at the moment. */
  get records(): Pick<RecordList, 'length' | 'fieldBytes'> {
    return this.#records;
  }

  /** Whether all records held now will be in the response. */
  get isFinal(): boolean {
    return !this.#isSorted;
  }

  /** Whether {@link prune} must be called. */
  get isFull(): boolean {
    return this.#records.length >= this.#capacity;
  }

  /** Adds the cursor's current record, if it can be among the first ones. Keys must be added in order. */
  add(cursor: KeyCursor): void {
    if (!this.#isSorted) {
      if (this.#records.length < this.#limit) cursor.addTo(this.#records, this.#keysOnly);
    } else if (this.#target === SortTarget.VALUE) this.#addByValue(cursor);
    else this.#addByNumber(cursor, this.#numberOf(cursor));
  }

  #numberOf(cursor: KeyCursor): number {
    switch (this.#target) {
      case SortTarget.VERSION:
        return cursor.version;
      case SortTarget.CREATE:
        return cursor.createRevision;
      case SortTarget.MOD:
        return cursor.modRevision;
      default:
        return this.#seen++;
    }
  }

  #addByNumber(cursor: KeyCursor, number: number): void {
    const signed = this.#isDescending ? -number : number;
    if (this.#isPruned && signed >= (this.#numbers[this.#limit - 1] as number)) return;
    cursor.addTo(this.#records, this.#keysOnly);
    this.#numbers.push(signed);
  }

  #addByValue(cursor: KeyCursor): void {
    const records = this.#records;
    if (this.#isPruned && cursor.isInMemory) {
      const last = this.#limit - 1;
      const value = records.at(last)?.subarray(this.#starts[last], this.#ends[last]);
      const order = cursor.compareValue(value as Buffer);
      if (this.#isDescending ? order <= 0 : order >= 0) return;
    }
    cursor.addTo(records, false);
  }

  /** Fetches the records that were added since the last sort, and finds their values. */
  *#findValues(): Steps<void> {
    yield* this.#store.loadRecords(this.#records, this.#slice);
    while (this.#numbers.length < this.#records.length) {
      this.#findValue(this.#numbers.length);
      this.#slice.countLookups(LOOKUPS_PER_COPY);
      if (this.#slice.isUsedUp) yield;
    }
  }

  #findValue(index: number): void {
    const records = this.#records;
    const source = records.sourceOf(index);
    const start = records.startOf(index);
    readMetaInto(meta, source, start, start + records.lengthOf(index));
    const { valueOffset, valueLength } = meta;
    this.#numbers.push(firstBytes(source, valueOffset, valueLength));
    this.#starts.push(valueOffset - start);
    this.#ends.push(valueOffset - start + valueLength);
  }

  /** Drops the records beyond the limit and sorts the others. */
  *prune(): Steps<void> {
    const order = yield* this.#order();
    this.#records = yield* this.#pick(order);
    this.#numbers = pick(this.#numbers, order);
    if (this.#target === SortTarget.VALUE) {
      this.#starts = pick(this.#starts, order);
      this.#ends = pick(this.#ends, order);
    }
    this.#isPruned = this.#records.length === this.#limit;
  }

  /** The sorted records, up to the limit. */
  *finish(): Steps<RecordList> {
    if (this.#isSorted) this.#records = yield* this.#pick(yield* this.#order());
    // The values were only needed for sorting.
    const stripsValues = this.#keysOnly && this.#target === SortTarget.VALUE;
    return stripsValues ? yield* this.#withoutValues() : this.#records;
  }

  /** The positions of the first records in sort order, up to the limit. */
  *#order(): Steps<Uint32Array> {
    const { length } = this.#records;
    const kept = Math.min(length, this.#limit);
    const isByValue = this.#target === SortTarget.VALUE;
    if (isByValue) yield* this.#findValues();
    const compare = isByValue ? this.#compareValues : this.#compareNumbers;
    const looks = isByValue ? LOOKUPS_PER_VALUES : 1;
    const order = yield* sortInSteps(length, compare, looks, this.#slice);
    return order.subarray(0, kept);
  }

  *#pick(order: Uint32Array): Steps<RecordList> {
    const picked = new RecordList();
    for (const index of order) {
      this.#records.giveTo(picked, index);
      this.#slice.countLookups(LOOKUPS_PER_COPY);
      if (this.#slice.isUsedUp) yield;
    }
    return picked;
  }

  *#withoutValues(): Steps<RecordList> {
    const stripped = new RecordList();
    for (const record of this.#records) {
      stripped.add(stripRecordValue(record));
      this.#slice.read(1);
      if (this.#slice.isUsedUp) yield;
    }
    return stripped;
  }

  readonly #compareNumbers = (a: number, b: number): number =>
    (this.#numbers[a] as number) - (this.#numbers[b] as number);

  readonly #compareValues = (a: number, b: number): number => {
    const order = this.#compareNumbers(a, b);
    if (order !== 0) return this.#isDescending ? -order : order;
    const records = this.#records;
    const startA = records.startOf(a);
    const startB = records.startOf(b);
    const rest = records
      .sourceOf(a)
      .compare(
        records.sourceOf(b),
        startB + (this.#starts[b] as number),
        startB + (this.#ends[b] as number),
        startA + (this.#starts[a] as number),
        startA + (this.#ends[a] as number),
      );
    return this.#isDescending ? -rest : rest;
  };
}

/** The first six bytes of a value as a number; missing bytes count as zero. Most values differ in them. */
function firstBytes(source: Buffer, start: number, length: number): number {
  if (length >= 6) return source.readUIntBE(start, 6);
  return length === 0 ? 0 : source.readUIntBE(start, length) * 256 ** (6 - length);
}

function pick<T>(from: readonly T[], order: Uint32Array): T[] {
  const picked: T[] = [];
  for (const index of order) picked.push(from[index] as T);
  return picked;
}
