import { CompactedError, FutureRevisionError } from './errors.js';
import { ALL_CHANGES, type KeyEntry, type LocatedRevision } from './key-index/key-entry.js';
import type { LeafNode } from './key-index/key-tree-nodes.js';
import { type KeyRange, keyRange } from './key-range.js';
import type { KeySpace } from './key-space.js';
import { encodeRecord, keepOnlyMeta } from './record.js';
import { isTombstoneCode } from './revision-key.js';
import type { RangeOptions, RangeResult } from './types.js';

/** More than one read can return. It is a small integer in V8, which needs no heap object. */
const UNLIMITED = 2 ** 31 - 1;

/** Maximum number of records in a small read. */
const SMALL_ENTRIES = 1000;

/** A read with all defaults filled in. */
export interface ResolvedRead {
  readonly range: KeyRange;
  readonly revision: number;
  /** Of the changes in `revision` itself, only this many are visible. */
  readonly changes: number;
  readonly limit: number;
  readonly maxBytes: number;
  readonly countOnly: boolean;
  readonly keysOnly: boolean;
}

/**
 * Checks the revision of a read and fills in defaults. `newest` is the newest revision that may be read.
 * Throws {@link CompactedError} and {@link FutureRevisionError}.
 */
export function resolveRead(space: KeySpace, options: RangeOptions, newest: number): ResolvedRead {
  const asked = options.revision ?? 0;
  if (asked > newest) throw new FutureRevisionError(newest);
  if (asked > 0 && asked < space.compactedRevision) {
    throw new CompactedError(space.compactedRevision);
  }
  const limit = options.limit ?? 0;
  return {
    range: keyRange(options.start, options.end),
    revision: asked > 0 ? asked : newest,
    changes: options.changes ?? ALL_CHANGES,
    limit: limit > 0 ? limit : UNLIMITED,
    maxBytes: options.maxBytes ?? UNLIMITED,
    countOnly: options.countOnly === true,
    keysOnly: options.keysOnly === true,
  };
}

/** Runs a read at once. `newest` is as in {@link resolveRead}. */
export function readRange(space: KeySpace, options: RangeOptions, newest: number): RangeResult {
  const read = resolveRead(space, options, newest);
  const result: RangeResult = {
    records: [],
    sizeBytes: 0,
    count: 0,
    more: false,
    revision: newest,
  };
  if (read.range.single) readSingle(space, read, result);
  else if (isNewestState(space, read)) readNewest(space, read, result);
  else readOlder(space, read, result);
  return result;
}

/**
 * Whether a read is of the newest revision while no transaction is being applied, so that it can use the
 * tree's counts.
 */
export function isNewestState(
  space: KeySpace,
  { revision, changes }: Pick<ResolvedRead, 'revision' | 'changes'>,
): boolean {
  return revision === space.revision && changes === ALL_CHANGES && !space.isChanging;
}

/**
 * Whether a range can be read at once: it takes at most some milliseconds, even if all records come from
 * disk.
 */
export function isSmallRead(space: KeySpace, options: RangeOptions): boolean {
  const { tree } = space;
  const revision = options.revision ?? 0;
  const live = countLive(space, keyRange(options.start, options.end));
  const state = {
    revision: revision > 0 ? revision : space.revision,
    changes: options.changes ?? ALL_CHANGES,
  };
  if (!isNewestState(space, state)) return live + (tree.size - tree.live) <= SMALL_ENTRIES * 4;
  if (options.countOnly === true) return true;
  const limit = options.limit ?? 0;
  return (limit > 0 ? Math.min(limit, live) : live) <= SMALL_ENTRIES;
}

function readSingle(space: KeySpace, read: ResolvedRead, result: RangeResult): void {
  const entry = space.tree.get(read.range.start);
  if (entry === undefined || !entry.isLiveAt(read.revision, read.changes)) return;
  result.count = 1;
  if (!read.countOnly) addRecord(space, entry, read, result);
}

/** Uses the tree's counts, so the cost of a page does not depend on the length of the whole list. */
function readNewest(space: KeySpace, read: ResolvedRead, result: RangeResult): void {
  result.count = countLive(space, read.range);
  if (read.countOnly || result.count === 0) return;
  const wanted = Math.min(result.count, read.limit);
  result.more = wanted < result.count;
  let { leaf, index } = space.tree.seek(read.range.start) as { leaf: LeafNode; index: number };
  for (let found = 0; found < wanted && result.sizeBytes <= read.maxBytes; index++) {
    if (index >= leaf.length || leaf.live === 0) {
      // The count guarantees that there is a next leaf.
      leaf = leaf.next as LeafNode;
      index = -1;
      continue;
    }
    if (!leaf.isLiveAt(index)) continue;
    addRecord(space, leaf.entryAt(index), read, result);
    found++;
  }
}

/**
 * Visits every key of the range, because the tree only counts keys that exist now. (Possible optimisation for
 * paged lists: reuse the count of the first page, or correct the current count by the changes since.)
 */
function readOlder(space: KeySpace, read: ResolvedRead, result: RangeResult): void {
  walkRange(space, read.range, (entry) => {
    if (!entry.isLiveAt(read.revision, read.changes)) return;
    result.count++;
    const isWanted = result.records.length < read.limit && result.sizeBytes <= read.maxBytes;
    if (!read.countOnly && isWanted) {
      addRecord(space, entry, read, result);
    }
  });
  result.more = !read.countOnly && result.records.length < result.count;
}

function walkRange(space: KeySpace, range: KeyRange, visit: (entry: KeyEntry) => void): void {
  const { end } = range;
  let { leaf, index } = space.tree.seek(range.start) as {
    leaf: LeafNode | undefined;
    index: number;
  };
  for (; leaf !== undefined; leaf = leaf.next, index = 0) {
    const stop = leaf.stopAt(end);
    for (; index < stop; index++) visit(leaf.entryAt(index));
    if (stop < leaf.length) return;
  }
}

/** Number of keys in the range that exist now; O(log n). */
export function countLive(space: KeySpace, range: KeyRange): number {
  const { start, end, single } = range;
  if (single) return space.tree.get(start)?.isLive === true ? 1 : 0;
  if (end !== undefined && start >= end) return 0;
  return space.tree.liveBelow(end) - space.tree.liveBelow(start);
}

/** Adds the record of a key that exists at the read's revision. */
export function addRecord(
  space: KeySpace,
  entry: KeyEntry,
  read: ResolvedRead,
  result: { records: Buffer[]; sizeBytes: number },
): void {
  const record = recordAt(space, entry, read);
  result.records.push(record);
  result.sizeBytes += record.length;
}

const located: LocatedRevision = { main: 0, code: 0 };
const NO_VALUE = Buffer.alloc(0);

/** The record of a key that exists in the state that is read. */
export function recordAt(
  space: KeySpace,
  entry: KeyEntry,
  { revision, changes, keysOnly }: Pick<ResolvedRead, 'revision' | 'changes' | 'keysOnly'>,
): Buffer {
  if (entry.isNewestAt(revision, changes)) {
    if (!keysOnly) return space.records.newest(entry);
    const { key, createRevision, modRevision, version } = entry;
    return encodeRecord({ key, createRevision, modRevision, version, value: NO_VALUE, lease: 0n });
  }
  entry.locate(revision, located, changes);
  const record = space.records.at(located.main, located.code);
  return keysOnly ? keepOnlyMeta(record) : record;
}

/** The record of a key in a given state; undefined if the key did not exist then. */
export function recordOf(
  space: KeySpace,
  entry: KeyEntry,
  revision: number,
  changes = ALL_CHANGES,
): Buffer | undefined {
  if (!entry.locate(revision, located, changes) || isTombstoneCode(located.code)) return undefined;
  if (entry.isNewestAt(revision, changes)) return space.records.newest(entry);
  return space.records.at(located.main, located.code);
}
