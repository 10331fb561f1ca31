import { EtcdError } from '../../base/errors.js';
import type { RequestOp, TxnRequest } from '../../proto/generated/etcdserverpb.js';

/**
 * Refuses a transaction that puts a key twice, or puts and deletes the same key, in operations that can run
 * together. Throws EtcdError. The order of the checks is visible to clients, so it follows etcd: the deletes
 * of a nested transaction are compared with the later puts of the enclosing level, but not with those of
 * earlier nested transactions.
 *
 * The algorithm numbers all operations twice, in the order in which etcd visits them: once with each success
 * branch before its failure branch, and once after it. Two operations can run together if the same one comes
 * first in both orders; operations of opposite branches swap places. So the check looks for a put that comes,
 * in both orders, after another put of its key or after a delete that contains its key. This takes O(n log
 * n), however deeply transactions are nested. Merging sets of keys level by level took 0.7 s for 60,000
 * operations.
 */
export function checkOverlaps(request: TxnRequest): void {
  const changes = new NumberedChanges(request);
  if (changes.hasDoublePut() || changes.hasDeletedPut()) throw new EtcdError('DuplicateKey');
}

/** The puts and deletes of a transaction in the first order, each with its number in the second order. */
class NumberedChanges {
  readonly #putKeys: string[] = [];
  readonly #putNumbers: number[] = [];
  /** For each put, the number of deletes before it in the first order. */
  readonly #deletesBefore: number[] = [];
  readonly #starts: string[] = [];
  /** Exclusive. */
  readonly #ends: string[] = [];
  readonly #deleteNumbers: number[] = [];
  /** Number of operations in the failure branch of each transaction, in the order of the visit. */
  readonly #failureSizes: number[] = [];
  #transactions = 0;

  constructor(request: TxnRequest) {
    this.#measure(request);
    this.#number(request, 0);
  }

  /** Counts the operations of a transaction. */
  #measure({ success, failure }: TxnRequest): number {
    const at = this.#failureSizes.push(0) - 1;
    const successSize = this.#measureAll(success);
    const failureSize = this.#measureAll(failure);
    this.#failureSizes[at] = failureSize;
    return successSize + failureSize;
  }

  #measureAll(ops: readonly RequestOp[]): number {
    let size = 0;
    for (const op of ops) size += op.requestTxn === undefined ? 1 : this.#measure(op.requestTxn);
    return size;
  }

  /**
   * Numbers the operations of a transaction in the second order, starting at `first`; returns the next free
   * number.
   */
  #number({ success, failure }: TxnRequest, first: number): number {
    const failureSize = this.#failureSizes[this.#transactions++] as number;
    const next = this.#numberAll(success, first + failureSize);
    this.#numberAll(failure, first);
    return next;
  }

  /** Within a level, deletes come first and puts last. */
  #numberAll(ops: readonly RequestOp[], first: number): number {
    let next = first;
    for (const { requestDeleteRange: range } of ops) {
      if (range === undefined) continue;
      const start = range.key.toString('latin1');
      this.#starts.push(start);
      this.#ends.push(
        range.rangeEnd.length === 0 ? `${start}\0` : range.rangeEnd.toString('latin1'),
      );
      this.#deleteNumbers.push(next++);
    }
    for (const op of ops) {
      if (op.requestTxn !== undefined) next = this.#number(op.requestTxn, next);
    }
    for (const { requestPut: put } of ops) {
      if (put === undefined) continue;
      this.#putKeys.push(put.key.toString('latin1'));
      this.#putNumbers.push(next++);
      this.#deletesBefore.push(this.#starts.length);
    }
    return next;
  }

  /** It is enough to compare each put with the previous put of the same key in the first order. */
  hasDoublePut(): boolean {
    const lastNumbers = new Map<string, number>();
    for (const [index, key] of this.#putKeys.entries()) {
      const number = this.#putNumbers[index] as number;
      if ((lastNumbers.get(key) ?? Number.POSITIVE_INFINITY) < number) return true;
      lastNumbers.set(key, number);
    }
    return false;
  }

  /** Visits the puts in key order and keeps track of the deletes whose range contains the current key. */
  hasDeletedPut(): boolean {
    if (this.#starts.length === 0 || this.#putKeys.length === 0) return false;
    const numbers = new LowestNumbers(this.#starts.length);
    const puts = sorted(this.#putKeys);
    const starts = sorted(this.#starts);
    const ends = sorted(this.#ends);
    let begun = 0;
    let ended = 0;
    for (const [at, key] of puts.keys.entries()) {
      for (; begun < starts.keys.length && (starts.keys[begun] as string) <= key; begun++) {
        const index = starts.places[begun] as number;
        // A range that ends before it starts is empty. etcd also treats a range without an end as empty here.
        const isOver = (this.#ends[index] as string) <= key;
        if (!isOver) numbers.set(index, this.#deleteNumbers[index] as number);
      }
      for (; ended < ends.keys.length && (ends.keys[ended] as string) <= key; ended++) {
        numbers.set(ends.places[ended] as number, Number.POSITIVE_INFINITY);
      }
      const index = puts.places[at] as number;
      const lowest = numbers.lowestBefore(this.#deletesBefore[index] as number);
      if (lowest < (this.#putNumbers[index] as number)) return true;
    }
    return false;
  }
}

/** Keys in ascending order, and the place of each in the given list. */
function sorted(given: readonly string[]): { keys: string[]; places: number[] } {
  const places = given.map((_, place) => place);
  places.sort((one, other) => ((given[one] as string) < (given[other] as string) ? -1 : 1));
  return { keys: places.map((place) => given[place] as string), places };
}

/** Finds the lowest number before a given place in O(log n): a segment tree in an array. */
class LowestNumbers {
  readonly #tree: Float64Array;
  readonly #size: number;

  constructor(size: number) {
    this.#size = size;
    this.#tree = new Float64Array(size * 2).fill(Number.POSITIVE_INFINITY);
  }

  set(place: number, number: number): void {
    const tree = this.#tree;
    let node = place + this.#size;
    tree[node] = number;
    for (node >>>= 1; node > 0; node >>>= 1) {
      tree[node] = Math.min(tree[node * 2] as number, tree[node * 2 + 1] as number);
    }
  }

  lowestBefore(place: number): number {
    const tree = this.#tree;
    let lowest = Number.POSITIVE_INFINITY;
    let from = this.#size;
    let to = place + this.#size;
    for (; from < to; from >>>= 1, to >>>= 1) {
      if (from % 2 === 1) lowest = Math.min(lowest, tree[from++] as number);
      if (to % 2 === 1) lowest = Math.min(lowest, tree[--to] as number);
    }
    return lowest;
  }
}
