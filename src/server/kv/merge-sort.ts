import type { Slice, Steps } from '../../mvcc/index.js';

/** Items merged between two checks of the slice. */
const MERGED_AT_ONCE = 4096;

/** Compares two items, given by their positions: below, equal to or above zero. */
export type CompareItems = (a: number, b: number) => number;

/**
 * The positions of `length` items in sort order; equal items keep their order. A merge sort that can pause
 * anywhere. One comparison costs as much as `looks` key look-ups.
 */
export function* sortInSteps(
  length: number,
  compare: CompareItems,
  looks: number,
  slice: Slice,
): Steps<Uint32Array> {
  let from = new Uint32Array(length);
  for (let at = 0; at < length; at++) from[at] = at;
  let to = new Uint32Array(length);
  for (let width = 1; width < length; width *= 2) {
    for (let start = 0; start < length; start += 2 * width) {
      const merge = new Merge(start, width, length);
      while (merge.at < merge.end) {
        const { at } = merge;
        merge.run(from, to, compare);
        slice.countLookups((merge.at - at) * looks);
        if (slice.isUsedUp) yield;
      }
    }
    [from, to] = [to, from];
  }
  return from;
}

/** Two neighbouring sorted runs that are being merged, and the progress of that. */
class Merge {
  at: number;
  readonly end: number;
  #left: number;
  #right: number;
  readonly #middle: number;

  constructor(start: number, width: number, length: number) {
    this.at = start;
    this.end = Math.min(start + 2 * width, length);
    this.#left = start;
    this.#middle = Math.min(start + width, length);
    this.#right = this.#middle;
  }

  run(from: Uint32Array, to: Uint32Array, compare: CompareItems): void {
    const { end } = this;
    const middle = this.#middle;
    const stop = Math.min(end, this.at + MERGED_AT_ONCE);
    let left = this.#left;
    let right = this.#right;
    for (let at = this.at; at < stop; at++) {
      const takesLeft =
        right >= end ||
        (left < middle && compare(from[left] as number, from[right] as number) <= 0);
      to[at] = from[takesLeft ? left++ : right++] as number;
    }
    this.at = stop;
    this.#left = left;
    this.#right = right;
  }
}
