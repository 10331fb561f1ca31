import type { KeyCursor, KeyState } from '../../mvcc/index.js';
import { readRecordMeta } from '../../mvcc/index.js';
import {
  type Compare,
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
} from '../../proto/generated/etcdserverpb.js';

/** The operand of a comparison: a number, a lease or a value, depending on its target. */
export type Operand = number | bigint | Buffer;

const NO_VALUE = Buffer.alloc(0);
const NOTHING: KeyState = { version: 0, createRevision: 0, modRevision: 0, lease: 0n };

/** The operand in a request; zero if the wrong field is set for the target. */
export function operandOf(comparison: Compare): Operand {
  switch (comparison.target) {
    case CompareTarget.VALUE:
      return comparison.value ?? NO_VALUE;
    case CompareTarget.LEASE:
      return comparison.lease ?? 0n;
    case CompareTarget.VERSION:
      return comparison.version ?? 0;
    case CompareTarget.CREATE:
      return comparison.createRevision ?? 0;
    case CompareTarget.MOD:
      return comparison.modRevision ?? 0;
    default:
      return 0;
  }
}

/** The key's property that a comparison refers to, except its value; 0 for unknown targets, as in etcd. */
export function numberOf(state: KeyState, target: CompareTarget): number | bigint {
  switch (target) {
    case CompareTarget.VERSION:
      return state.version;
    case CompareTarget.CREATE:
      return state.createRevision;
    case CompareTarget.MOD:
      return state.modRevision;
    case CompareTarget.LEASE:
      return state.lease;
    default:
      return 0;
  }
}

/** Compares two operands of the same target; below, equal to or above zero. */
export function compareOperands(a: Operand, b: Operand): number {
  if (typeof a === 'object') return Buffer.compare(a, b as Buffer);
  if (a === b) return 0;
  return a < (b as number | bigint) ? -1 : 1;
}

export function satisfies(result: CompareResult, order: number): boolean {
  switch (result) {
    case CompareResult.EQUAL:
      return order === 0;
    case CompareResult.NOT_EQUAL:
      return order !== 0;
    case CompareResult.GREATER:
      return order > 0;
    case CompareResult.LESS:
      return order < 0;
    default:
      // A comparison with an unknown operator is true, as in etcd.
      return true;
  }
}

/**
 * Whether a comparison holds for a missing key. Such a key has no value, not even an empty one, and its
 * numbers count as zero.
 */
export function succeedsForMissingKey(comparison: Compare): boolean {
  const { target, result } = comparison;
  if (target === CompareTarget.VALUE) return false;
  return satisfies(result, compareOperands(numberOf(NOTHING, target), operandOf(comparison)));
}

/**
 * The smallest and the largest value of one target among the keys of a range. They decide nearly every
 * comparison with the range, so twenty comparisons need only one pass. The pass continues only as far as
 * necessary.
 */
export class Extremes {
  readonly #target: CompareTarget;
  readonly #cursor: KeyCursor;
  /** Undefined before the first key. */
  #lowest: Operand | undefined;
  #highest: Operand | undefined;
  /** Number of keys visited so far. */
  keys = 0;

  constructor(target: CompareTarget, cursor: KeyCursor) {
    this.#target = target;
    this.#cursor = cursor;
  }

  /** Whether all keys were visited. */
  get isComplete(): boolean {
    return this.#cursor.isAtEnd;
  }

  /** Whether the range is known to be empty. */
  get isEmpty(): boolean {
    return this.isComplete && this.keys === 0;
  }

  /**
   * Whether a comparison holds for all keys. Undefined if the slice is used up. The extremes decide
   * NOT_EQUAL only for a single key.
   */
  succeeds(comparison: Compare): boolean | undefined {
    const operand = operandOf(comparison);
    for (;;) {
      const succeeds = this.#decide(comparison, operand);
      if (succeeds !== undefined) return succeeds;
      if (!this.#searchFurther() && !this.isComplete) return undefined;
    }
  }

  #decide(comparison: Compare, operand: Operand): boolean | undefined {
    const { result } = comparison;
    const { isComplete } = this;
    if (this.#lowest === undefined || this.#highest === undefined) {
      return isComplete ? true : undefined;
    }
    const low = compareOperands(this.#lowest, operand);
    const high = compareOperands(this.#highest, operand);
    if (!satisfies(result, low) || !satisfies(result, high)) return false;
    return isComplete ? true : undefined;
  }

  /** Continues to the next key that changes an extreme; returns false if there was none in this slice. */
  #searchFurther(): boolean {
    if (this.#target === CompareTarget.VALUE) return this.#widenByValues();
    const cursor = this.#cursor;
    const lowest = this.#lowest as number | bigint | undefined;
    const highest = this.#highest as number | bigint | undefined;
    while (cursor.next()) {
      this.keys++;
      const number = numberOf(cursor, this.#target);
      const isLowest = lowest === undefined || number < lowest;
      const isHighest = highest === undefined || number > highest;
      if (isLowest) this.#lowest = number;
      if (isHighest) this.#highest = number;
      if (isLowest || isHighest) return true;
    }
    return false;
  }

  #widenByValues(): boolean {
    const cursor = this.#cursor;
    const lowest = this.#lowest as Buffer | undefined;
    const highest = this.#highest as Buffer | undefined;
    while (cursor.next()) {
      this.keys++;
      const order = lowest === undefined ? 0 : cursor.compareValue(lowest);
      const isHighest = highest === undefined || (order > 0 && cursor.compareValue(highest) > 0);
      if (order >= 0 && !isHighest) continue;
      const value = valueIn(cursor.record(false));
      if (order < 0 || lowest === undefined) this.#lowest = value;
      if (isHighest) this.#highest = value;
      return true;
    }
    return false;
  }
}

/** The value in a record. */
export function valueIn(record: Buffer): Buffer {
  const { valueOffset, valueLength } = readRecordMeta(record);
  return record.subarray(valueOffset, valueOffset + valueLength);
}
