import { knob } from '../../base/knob.js';
import { latin1Of } from '../../base/latin1.js';
import {
  compareRecordValue,
  type KeyCursor,
  type MvccStore,
  type Slice,
  type StateOptions,
  type Steps,
} from '../../mvcc/index.js';
import {
  type Compare,
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  type TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import { FoundOperands, NotEqualOperands } from './not-equal-operands.js';
import {
  compareOperands,
  Extremes,
  numberOf,
  operandOf,
  satisfies,
  succeedsForMissingKey,
} from './operands.js';

/**
 * Whether a transaction's comparisons succeeded, and the same for the nested transactions in the selected
 * branch.
 */
export interface TxnPath {
  readonly succeeded: boolean;
  /** One for each nested transaction in the selected branch, in order. */
  readonly nested: readonly TxnPath[];
}

const NONE: readonly TxnPath[] = [];

/**
 * Evaluates the comparisons of a transaction, including nested ones, against the state before it. Returns a
 * promise if they cover so many keys that this takes several turns; later writes have no effect on the
 * result.
 */
export function chooseTxnPath(store: MvccStore, request: TxnRequest): TxnPath | Promise<TxnPath> {
  const path = choosePathAtOnce(store, request);
  if (path !== undefined) return path;
  const { revision } = store;
  // All writes wait for this work.
  const isUrgent = true;
  return store.inTurns(
    (slice) => choosePath(store, request, { revision }, slice),
    revision,
    isUrgent,
  );
}

/** The result if only a few single keys are compared, as in nearly all transactions; otherwise undefined. */
export function choosePathAtOnce(store: MvccStore, request: TxnRequest): TxnPath | undefined {
  if (!comparesFewKeys(request)) return undefined;
  return { succeeded: request.compare.every((one) => succeedsForKey(store, one)), nested: NONE };
}

/** More comparisons of single keys than this are evaluated in several steps. */
const MAX_AT_ONCE = knob('compare.MAX_AT_ONCE', 1000, [0, 1]);

function comparesFewKeys({ compare, success, failure }: TxnRequest): boolean {
  if (compare.length > MAX_AT_ONCE.value) return false;
  for (const comparison of compare) if (comparison.rangeEnd.length > 0) return false;
  for (const op of success) if (op.requestTxn !== undefined) return false;
  for (const op of failure) if (op.requestTxn !== undefined) return false;
  return true;
}

function succeedsForKey(store: MvccStore, comparison: Compare): boolean {
  const { target, result } = comparison;
  const key = latin1Of(comparison.key);
  const operand = operandOf(comparison);
  if (target === CompareTarget.VALUE) {
    const record = store.recordOf(key, store);
    if (record === undefined) return succeedsForMissingKey(comparison);
    return satisfies(result, compareRecordValue(record, operand as Buffer));
  }
  const state = store.keyState(key);
  if (state === undefined) return succeedsForMissingKey(comparison);
  return satisfies(result, compareOperands(numberOf(state, target), operand));
}

/** {@link chooseTxnPath} in several steps, for a state that stays readable. */
export function choosePath(
  store: MvccStore,
  request: TxnRequest,
  state: StateOptions,
  slice: Slice,
): Steps<TxnPath> {
  return new PathSteps(store, request, state, slice).choose(request);
}

/** Limit of keys that a transaction may visit for its comparisons if they cannot share passes: some 50 ms. */
export const MAX_WALKED_KEYS = 2_000_000;

/**
 * Whether a transaction compares so many different ranges that it would block all writes for too long. (etcd
 * takes a hundred times as long for the same transaction, and blocks writes too.)
 */
export function comparesTooMuch(store: MvccStore, request: TxnRequest): boolean {
  if (comparesFewKeys(request) || new KeySegments(request).areShared) return false;
  return keysWalked(store, request, 0) > MAX_WALKED_KEYS;
}

function keysWalked(store: MvccStore, request: TxnRequest, before: number): number {
  let keys = before;
  for (const { key, rangeEnd } of request.compare) {
    if (rangeEnd.length === 0) continue;
    keys += store.countKeys(latin1Of(key), latin1Of(rangeEnd));
    if (keys > MAX_WALKED_KEYS) return keys;
  }
  for (const branch of [request.success, request.failure]) {
    for (const { requestTxn } of branch) {
      if (requestTxn !== undefined) keys = keysWalked(store, requestTxn, keys);
      if (keys > MAX_WALKED_KEYS) return keys;
    }
  }
  return keys;
}

class PathSteps {
  readonly #store: MvccStore;
  readonly #state: StateOptions;
  readonly #slice: Slice;
  readonly #segments: KeySegments;
  /** Results that comparisons of the same keys share, by target and segment. */
  readonly #extremes = new Map<string, Extremes>();
  readonly #asked = new Map<CompareTarget, NotEqualOperands>();
  readonly #found = new Map<string, FoundOperands>();
  readonly #request: TxnRequest;

  constructor(store: MvccStore, request: TxnRequest, state: StateOptions, slice: Slice) {
    this.#segments = new KeySegments(request);
    this.#request = request;
    this.#store = store;
    this.#state = state;
    this.#slice = slice;
  }

  *choose(request: TxnRequest): Steps<TxnPath> {
    let succeeded = true;
    for (const comparison of request.compare) {
      succeeded = yield* this.#succeeds(comparison);
      if (!succeeded) break;
    }
    const nested: TxnPath[] = [];
    for (const op of succeeded ? request.success : request.failure) {
      if (op.requestTxn !== undefined) nested.push(yield* this.choose(op.requestTxn));
    }
    return { succeeded, nested };
  }

  *#succeeds(comparison: Compare): Steps<boolean> {
    this.#store.counts.ranges++;
    let isEmpty = true;
    for (const segment of this.#segments.of(comparison)) {
      // A key can have the operand anywhere between the extremes, so they would not save this pass.
      if (comparison.result === CompareResult.NOT_EQUAL && comparison.rangeEnd.length > 0) {
        const found = yield* this.#foundIn(comparison.target, segment);
        if (found.has(operandOf(comparison))) return false;
        isEmpty &&= found.isEmpty;
      } else {
        const extremes = this.#extremesOf(comparison.target, segment);
        if (!(yield* this.#succeedsIn(extremes, comparison))) return false;
        isEmpty &&= extremes.isEmpty;
      }
      this.#slice.read(1);
    }
    return isEmpty ? succeedsForMissingKey(comparison) : true;
  }

  *#succeedsIn(extremes: Extremes, comparison: Compare): Steps<boolean> {
    for (;;) {
      if (this.#slice.isUsedUp) yield;
      const succeeds = extremes.succeeds(comparison);
      if (succeeds !== undefined) return succeeds;
    }
  }

  #extremesOf(target: CompareTarget, segment: Segment): Extremes {
    const name = nameOf(target, segment);
    let extremes = this.#extremes.get(name);
    if (extremes === undefined) {
      extremes = new Extremes(target, this.#openCursor(segment));
      this.#extremes.set(name, extremes);
    }
    return extremes;
  }

  /** The operands of NOT_EQUAL comparisons that keys of a segment have. */
  *#foundIn(target: CompareTarget, segment: Segment): Steps<FoundOperands> {
    if (this.#slice.isUsedUp) yield;
    const name = nameOf(target, segment);
    let found = this.#found.get(name);
    if (found === undefined) {
      found = new FoundOperands(this.#askedAt(target), this.#openCursor(segment), this.#slice);
      while (!found.searchFurther()) yield;
      this.#found.set(name, found);
    }
    return found;
  }

  #askedAt(target: CompareTarget): NotEqualOperands {
    let asked = this.#asked.get(target);
    if (asked === undefined) {
      asked = new NotEqualOperands(target, this.#request);
      this.#asked.set(target, asked);
    }
    return asked;
  }

  #openCursor({ start, end }: Segment): KeyCursor {
    return this.#store.openCursor(start, end, this.#state, this.#slice);
  }
}

function nameOf(target: CompareTarget, { start, end }: Segment): string {
  return `${target} ${start.length} ${start}${end}`;
}

/** A range of keys in the form of requests. */
interface Segment {
  readonly start: string;
  readonly end: string;
}

/**
 * The bounds of 128 comparisons, the limit of a transaction without nesting. With more, the ranges are not
 * split, because each could consist of very many pieces.
 */
const MAX_BOUNDS = knob('compare.MAX_BOUNDS', 256, [0, 1, 3]);

/** As the end of a range: no upper bound. */
const NO_END = '\0';

/**
 * Splits the ranges that a transaction compares at every point where one of them starts or ends. The result
 * for a piece is used for all ranges that contain it, so each key is visited only once, however much the
 * ranges overlap.
 */
class KeySegments {
  /** Ascending. */
  readonly #bounds: readonly string[];
  readonly #areShared: boolean;
  readonly #places: ReadonlyMap<string, number>;

  constructor(request: TxnRequest) {
    const bounds = new Set<string>();
    collectBounds(request, bounds);
    this.#areShared = bounds.size <= MAX_BOUNDS.value;
    this.#bounds = this.#areShared ? [...bounds].sort() : [];
    this.#places = new Map(this.#bounds.map((bound, place) => [bound, place]));
  }

  /** False if there are too many ranges to split; each of them is then read separately. */
  get areShared(): boolean {
    return this.#areShared;
  }

  /** The pieces of a comparison's range, in order. */
  of({ key, rangeEnd }: Compare): Segment[] {
    const whole = { start: key.toString('latin1'), end: rangeEnd.toString('latin1') };
    const first = this.#places.get(whole.start);
    if (whole.end === '' || first === undefined) return [whole];
    const segments: Segment[] = [];
    for (let index = first; index < this.#bounds.length; index++) {
      const start = this.#bounds[index] as string;
      if (whole.end !== NO_END && start >= whole.end) break;
      segments.push({ start, end: this.#bounds[index + 1] ?? NO_END });
    }
    return segments;
  }
}

function collectBounds({ compare, success, failure }: TxnRequest, bounds: Set<string>): void {
  for (const { key, rangeEnd } of compare) {
    if (rangeEnd.length === 0 || bounds.size > MAX_BOUNDS.value) continue;
    const end = rangeEnd.toString('latin1');
    bounds.add(key.toString('latin1'));
    if (end !== NO_END) bounds.add(end);
  }
  for (const branch of [success, failure]) {
    for (const { requestTxn } of branch) {
      if (requestTxn !== undefined) collectBounds(requestTxn, bounds);
    }
  }
}
