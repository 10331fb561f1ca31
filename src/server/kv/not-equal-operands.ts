import { hashValue, type KeyCursor, type Slice } from '../../mvcc/index.js';
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  type TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import { numberOf, type Operand, operandOf, valueIn } from './operands.js';

/** Comparing this many bytes of a value takes as long as reading a record. */
const BYTES_PER_RECORD = 1024;

/** An operand as an element of a Set; values are latin1 strings. */
type SetElement = number | bigint | string;

const elementOf = (operand: Operand): SetElement =>
  typeof operand === 'object' ? operand.toString('latin1') : operand;

/**
 * The operands of all NOT_EQUAL comparisons of ranges in a transaction. Such a comparison is true if no key
 * in its range has the operand. One pass over a range checks all operands together, however many there are.
 */
export class NotEqualOperands {
  readonly #target: CompareTarget;
  readonly #elements = new Set<SetElement>();
  /** Hashes of the values. A key whose value has none of these hashes needs no further comparison. */
  readonly #hashes = new Set<number>();

  constructor(target: CompareTarget, request: TxnRequest) {
    this.#target = target;
    this.#collect(request);
  }

  #collect({ compare, success, failure }: TxnRequest): void {
    for (const comparison of compare) {
      const { target, result, rangeEnd } = comparison;
      if (target !== this.#target || result !== CompareResult.NOT_EQUAL) continue;
      if (rangeEnd.length === 0) continue;
      const operand = operandOf(comparison);
      this.#elements.add(elementOf(operand));
      if (typeof operand === 'object') this.#hashes.add(hashValue(operand));
    }
    for (const branch of [success, failure]) {
      for (const { requestTxn } of branch) if (requestTxn !== undefined) this.#collect(requestTxn);
    }
  }

  /**
   * Adds the operands that keys have to `found`, until the slice is used up or the cursor is at its
   * end. Returns the number of visited keys.
   */
  findIn(cursor: KeyCursor, found: Set<SetElement>, slice: Slice): number {
    let keys = 0;
    for (; cursor.next(); keys++) {
      const element =
        this.#target === CompareTarget.VALUE
          ? this.#valueElement(cursor, slice)
          : numberOf(cursor, this.#target);
      if (element !== undefined && this.#elements.has(element)) found.add(element);
    }
    return keys;
  }

  #valueElement(cursor: KeyCursor, slice: Slice): string | undefined {
    if (!this.#hashes.has(cursor.valueHash())) return undefined;
    const value = valueIn(cursor.record(false));
    slice.read(value.length / BYTES_PER_RECORD);
    return value.toString('latin1');
  }
}

/** The operands that some key of a range has. */
export class FoundOperands {
  readonly #elements = new Set<SetElement>();
  readonly #asked: NotEqualOperands;
  readonly #cursor: KeyCursor;
  readonly #slice: Slice;
  #keys = 0;

  constructor(asked: NotEqualOperands, cursor: KeyCursor, slice: Slice) {
    this.#asked = asked;
    this.#cursor = cursor;
    this.#slice = slice;
  }

  /** Continues the search; returns false while there are more keys. */
  searchFurther(): boolean {
    this.#keys += this.#asked.findIn(this.#cursor, this.#elements, this.#slice);
    return this.#cursor.isAtEnd;
  }

  /** Whether the range has no keys; known after the search. */
  get isEmpty(): boolean {
    return this.#keys === 0;
  }

  has(operand: Operand): boolean {
    return this.#elements.has(elementOf(operand));
  }
}
