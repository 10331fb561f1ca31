import type { KeyTree } from '../key-index/key-tree.js';

/** Keys from `start` (inclusive) to `end` (exclusive). */
export interface KeyInterval {
  readonly start: string;
  readonly end: string;
}

/** For callers who may see all keys. */
export const ALL_KEYS: readonly KeyInterval[] = [{ start: '', end: '\u0100' }];

/**
 * Limit for the names in one response. A key can be as long as a request, but ordinary names fit a thousand
 * times.
 */
export const MAX_NAMES_BYTES = 1024 * 1024;

/** An upper bound for all keys that start with `text`: keys are latin1 strings, one character per byte. */
export function endOfPrefix(text: string): string {
  return `${text}\u0100`;
}

/**
 * The parts of `allowed` below a prefix. Both lists are ascending and without overlaps. A permission may have
 * a range that ends before it starts; such a range is empty.
 */
export function intervalsBelow(prefix: string, allowed: readonly KeyInterval[]): KeyInterval[] {
  const prefixEnd = endOfPrefix(prefix);
  return allowed
    .map(({ start, end }) => ({
      start: start > prefix ? start : prefix,
      end: end < prefixEnd ? end : prefixEnd,
    }))
    .filter(({ start, end }) => start < end);
}

/**
 * The longest prefix that contains all keys of the intervals, including deleted ones; `prefix` if there is
 * none.
 */
export function deepestPrefix(
  tree: KeyTree,
  intervals: readonly KeyInterval[],
  prefix: string,
  delimiter: string,
): string {
  const first = firstKey(tree, intervals);
  const last = lastKey(tree, intervals);
  if (first === undefined || last === undefined) return prefix;
  let common = 0;
  while (common < first.length && first[common] === last[common]) common++;
  const end = first.lastIndexOf(delimiter, common - delimiter.length);
  const isDeeper = common >= delimiter.length && end + delimiter.length > prefix.length;
  return isDeeper ? first.slice(0, end + delimiter.length) : prefix;
}

function firstKey(tree: KeyTree, intervals: readonly KeyInterval[]): string | undefined {
  for (const { start, end } of intervals) {
    const { leaf, index } = tree.seek(start);
    const key = leaf.keyFrom(index);
    if (key !== undefined && key < end) return key;
  }
  return undefined;
}

function lastKey(tree: KeyTree, intervals: readonly KeyInterval[]): string | undefined {
  for (const { start, end } of intervals.toReversed()) {
    const key = tree.lastBelow(end);
    if (key !== undefined && key >= start) return key;
  }
  return undefined;
}
