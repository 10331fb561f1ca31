import { knob } from '../../base/knob.js';
import {
  type KeyCursor,
  type MvccStore,
  RecordList,
  type Slice,
  type Steps,
  sortInSteps,
  stripRecordValue,
} from '../../mvcc/index.js';
import {
  type RangeRequest,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
} from '../../proto/generated/etcdserverpb.js';
import { pickRecords, ValueSort } from './value-sort.js';

/** With a limit, at least this many records are collected before excess ones are dropped. */
const MIN_GATHERED = knob('chosen-records.MIN_GATHERED', 1024, [1, 1, 5]);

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
  /** The sort key of each record, unless records are sorted by value. */
  #numbers: number[] = [];
  /** If they are: the value of the last one that was kept, once the limit is reached. */
  #lastValue: Buffer | undefined;
  #isPruned = false;

  constructor(store: MvccStore, request: RangeRequest, slice: Slice) {
    this.#store = store;
    this.#target = request.sortTarget;
    this.#isDescending = request.sortOrder === SortOrder.DESCEND;
    this.#isSorted = this.#target !== SortTarget.KEY || this.#isDescending;
    this.#keysOnly = request.keysOnly;
    this.#limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    this.#capacity = this.#isSorted
      ? Math.max(this.#limit * 2, MIN_GATHERED.value)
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
    if (this.#lastValue !== undefined && cursor.isInMemory) {
      const order = cursor.compareValue(this.#lastValue);
      if (this.#isDescending ? order <= 0 : order >= 0) return;
    }
    cursor.addTo(this.#records, false);
  }

  /** Drops the records beyond the limit and sorts the others. */
  *prune(): Steps<void> {
    const order = yield* this.#order();
    this.#records = yield* pickRecords(this.#records, order, this.#slice);
    this.#isPruned = this.#records.length === this.#limit;
    if (this.#target !== SortTarget.VALUE) this.#numbers = pick(this.#numbers, order);
    else if (this.#isPruned) this.#lastValue = yield* this.#valueSort().valueAt(this.#limit - 1);
  }

  /** The sorted records, up to the limit. */
  *finish(): Steps<RecordList> {
    if (!this.#isSorted) return this.#records;
    const order = yield* this.#order();
    // The values were only needed for sorting.
    if (this.#keysOnly && this.#target === SortTarget.VALUE)
      return yield* this.#withoutValues(order);
    return yield* pickRecords(this.#records, order, this.#slice);
  }

  /** The positions of the first records in sort order, up to the limit. */
  *#order(): Steps<Uint32Array> {
    if (this.#target === SortTarget.VALUE) return yield* this.#valueSort().order();
    const { length } = this.#records;
    const order = yield* sortInSteps(length, this.#compareNumbers, 1, this.#slice);
    return order.subarray(0, Math.min(length, this.#limit));
  }

  #valueSort(): ValueSort {
    const options = { limit: this.#limit, isDescending: this.#isDescending };
    return new ValueSort(this.#store, this.#records, options, this.#slice);
  }

  *#withoutValues(order: Uint32Array): Steps<RecordList> {
    const stripped = new RecordList();
    yield* this.#valueSort().visit(order, (record) =>
      stripped.add(Buffer.from(stripRecordValue(record))),
    );
    return stripped;
  }

  readonly #compareNumbers = (a: number, b: number): number =>
    (this.#numbers[a] as number) - (this.#numbers[b] as number);
}

function pick<T>(from: readonly T[], order: Uint32Array): T[] {
  const picked: T[] = [];
  for (const index of order) picked.push(from[index] as T);
  return picked;
}
