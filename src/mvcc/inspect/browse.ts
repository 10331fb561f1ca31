import { childPrefixOf } from '../../base/prefix-of.js';
import type { KeyEntry } from '../key-index/key-entry.js';
import type { KeySpace } from '../key-space.js';
import type { Slice, Steps } from '../slice.js';
import {
  deepestPrefix,
  endOfPrefix,
  intervalsBelow,
  type KeyInterval,
  MAX_NAMES_BYTES,
} from './prefixes.js';

/** The cost of a search in the index, in key look-ups. */
const LOOKUPS_PER_SEARCH = 16;

export interface BrowseOptions {
  readonly prefix: string;
  /** Ends a child prefix; must not be empty. */
  readonly delimiter: string;
  /** Maximum number of prefixes and keys. */
  readonly limit: number;
  /** Start of the page: `next` of the previous page, or empty. */
  readonly from: string;
  /** Start at the longest prefix that all keys share. */
  readonly descend: boolean;
  /** Keys that the caller may see: ascending ranges without overlaps. */
  readonly allowed: readonly KeyInterval[];
}

/** The properties of a key without its value. */
export interface KeySummary {
  readonly key: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  /** Size of the record. */
  readonly sizeBytes: number;
  readonly valueBytes: number;
}

export type BrowseItem =
  { readonly child: string; readonly keys: number } | { readonly key: KeySummary };

export interface BrowsePage {
  readonly revision: number;
  readonly prefix: string;
  readonly entries: readonly BrowseItem[];
  /** Start of the next page; empty if this is the last one. */
  readonly next: string;
  /** Number of keys on all pages. */
  readonly keys: number;
}

/**
 * Waits until the counts in the tree belong to the newest revision, and not to an unfinished large
 * transaction.
 */
export function* settled(space: KeySpace): Steps<void> {
  while (space.isChanging) yield;
}

export function summaryOf(entry: KeyEntry): KeySummary {
  const { key, createRevision, modRevision, version, lease, sizeBytes } = entry;
  return {
    key,
    createRevision,
    modRevision,
    version,
    lease,
    sizeBytes,
    valueBytes: entry.valueLength,
  };
}

/**
 * Lists the child prefixes and keys directly below a prefix. The tree knows how many keys a prefix contains and
 * where the next one starts, so the cost of a page does not depend on the number of keys.
 */
export function* browse(space: KeySpace, options: BrowseOptions, slice: Slice): Steps<BrowsePage> {
  const { delimiter, limit, descend } = options;
  yield* settled(space);
  let { prefix } = options;
  let intervals = intervalsBelow(prefix, options.allowed);
  if (descend) {
    prefix = deepestPrefix(space.tree, intervals, prefix, delimiter);
    intervals = intervalsBelow(prefix, intervals);
  }
  const entries: BrowseItem[] = [];
  let namesBytes = 0;
  let from = options.from > prefix ? options.from : prefix;
  for (;;) {
    const entry = firstLive(space, intervals, from, slice);
    if (entry === undefined || entries.length === limit || namesBytes > MAX_NAMES_BYTES) {
      const keys = countLive(space, intervals, '', slice);
      return { revision: space.revision, prefix, entries, next: entry?.key ?? '', keys };
    }
    const child = childPrefixOf(entry.key, prefix, delimiter);
    if (child === undefined) entries.push({ key: summaryOf(entry) });
    else entries.push({ child, keys: countLive(space, intervals, child, slice) });
    namesBytes += (child ?? entry.key).length;
    from = child === undefined ? `${entry.key}\0` : endOfPrefix(child);
    slice.countLookups(intervals.length);
    if (slice.isUsedUp) {
      yield;
      yield* settled(space);
    }
  }
}

/** The first existing key from `from` on that the caller may see. */
function firstLive(
  space: KeySpace,
  intervals: readonly KeyInterval[],
  from: string,
  slice: Slice,
): KeyEntry | undefined {
  for (const { start, end } of intervals) {
    if (end <= from) continue;
    const entry = nextExistingKey(space, start > from ? start : from, slice);
    if (entry !== undefined && entry.key < end) return entry;
  }
  return undefined;
}

/** The first existing key from `from` on. */
function nextExistingKey(space: KeySpace, from: string, slice: Slice): KeyEntry | undefined {
  let position = space.tree.seekLive(from);
  while (position !== undefined) {
    const { leaf } = position;
    slice.countLookups(LOOKUPS_PER_SEARCH);
    for (let index = position.index; index < leaf.length; index++) {
      if (leaf.isLiveAt(index)) return leaf.entryAt(index);
    }
    const next = leaf.next?.keyAt(0);
    position = next === undefined ? undefined : space.tree.seekLive(next);
  }
  return undefined;
}

/** The number of existing keys with `prefix` that the caller may see. */
function countLive(
  space: KeySpace,
  intervals: readonly KeyInterval[],
  prefix: string,
  slice: Slice,
): number {
  let count = 0;
  for (const { start, end } of intervalsBelow(prefix, intervals)) {
    count += space.tree.liveBelow(end) - space.tree.liveBelow(start);
    slice.countLookups(LOOKUPS_PER_SEARCH * 2);
  }
  return count;
}
