import { knob } from '../base/knob.js';
import type { Slice, Steps } from './slice.js';

/** Items that are sorted at once: some milliseconds. */
const RUN_ITEMS = knob('sorter.RUN_ITEMS', 8192, [1, 3]);
/** The same for {@link sortInSteps}, where a comparison may read two values: about 4,000 comparisons. */
const STEP_RUN_ITEMS = knob('sorter.STEP_RUN_ITEMS', 512, [1, 3]);
/** Stands for the end of a run; after every item. */
const ENDED = -1;

/** The order of items, which are small integers that the owner gives a meaning. */
export interface Order {
  isBefore(item: number, other: number): boolean;
}

/**
 * Sorts millions of items without holding up the event loop: adding sorts a run now and then, and
 * taking merges the runs. The merge is a loser tree, which needs one comparison per level.
 */
export class Sorter {
  readonly #order: Order;
  readonly #runItems: number;
  readonly #runs: Int32Array[] = [];
  #open: number[] = [];
  #count = 0;
  #positions = new Int32Array(0);
  #heads = new Int32Array(0);
  /** The run that lost at each inner node; at 0, the winner. */
  #losers: Int32Array | undefined;

  constructor(order: Order, runItems = RUN_ITEMS.value) {
    this.#order = order;
    this.#runItems = runItems;
  }

  /** Number of items that were added. */
  get count(): number {
    return this.#count;
  }

  /** Allowed until the first item is taken. */
  add(item: number): void {
    this.#count++;
    if (this.#open.push(item) === this.#runItems) this.#closeRun();
  }

  /** The smallest of the remaining items; there must be one. */
  take(): number {
    this.#losers ??= this.#playAll();
    const losers = this.#losers;
    let winner = losers[0] as number;
    const item = this.#heads[winner] as number;
    const position = (this.#positions[winner] as number) + 1;
    this.#positions[winner] = position;
    const run = this.#runs[winner] as Int32Array;
    this.#heads[winner] = position < run.length ? (run[position] as number) : ENDED;
    for (let place = (winner + this.#runs.length) >>> 1; place > 0; place >>>= 1) {
      const loser = losers[place] as number;
      if (!this.#wins(loser, winner)) continue;
      losers[place] = winner;
      winner = loser;
    }
    losers[0] = winner;
    return item;
  }

  #closeRun(): void {
    const order = this.#order;
    // Array's sort makes use of items that are already in order, which most are.
    this.#runs.push(Int32Array.from(this.#open.sort((a, b) => (order.isBefore(a, b) ? -1 : 1))));
    this.#open = [];
  }

  /** The leaves of the tree are the runs, and the winner of the pair 2n, 2n + 1 moves up to n. */
  #playAll(): Int32Array {
    if (this.#open.length > 0) this.#closeRun();
    const { length } = this.#runs;
    this.#positions = new Int32Array(length);
    this.#heads = Int32Array.from(this.#runs, (run) => run[0] as number);
    const losers = new Int32Array(length);
    const winners = new Int32Array(length * 2);
    for (let run = 0; run < length; run++) winners[length + run] = run;
    for (let place = length - 1; place > 0; place--) {
      const left = winners[place * 2] as number;
      const right = winners[place * 2 + 1] as number;
      const leftWins = this.#wins(left, right);
      winners[place] = leftWins ? left : right;
      losers[place] = leftWins ? right : left;
    }
    losers[0] = winners[1] as number;
    return losers;
  }

  #wins(run: number, other: number): boolean {
    const item = this.#heads[run] as number;
    const otherItem = this.#heads[other] as number;
    if (item === ENDED) return false;
    return otherItem === ENDED || this.#order.isBefore(item, otherItem);
  }
}

/**
 * The positions of `length` items in sort order; equal items keep their order. It pauses whenever the slice is
 * used up. One comparison costs as much as `lookups` key look-ups.
 */
export function* sortInSteps(
  length: number,
  compare: (a: number, b: number) => number,
  lookups: number,
  slice: Slice,
): Steps<Uint32Array> {
  const isBefore = (a: number, b: number): boolean => {
    slice.countLookups(lookups);
    return (compare(a, b) || a - b) < 0;
  };
  const sorter = new Sorter({ isBefore }, STEP_RUN_ITEMS.value);
  for (let item = 0; item < length; item++) {
    sorter.add(item);
    if (slice.isUsedUp) yield;
  }
  const order = new Uint32Array(length);
  for (let at = 0; at < length; at++) {
    order[at] = sorter.take();
    if (slice.isUsedUp) yield;
  }
  return order;
}
