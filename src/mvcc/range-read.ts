import { knob } from '../base/knob.js';
import { CompactedError, FutureRevisionError } from './errors.js';
import { completeRevision, KeyCount } from './key-index/key-count.js';
import { ALL_CHANGES, type KeyEntry, type LocatedRevision } from './key-index/key-entry.js';
import type { LeafNode } from './key-index/key-tree-nodes.js';
import { type KeyRange, keyRange } from './key-range.js';
import type { KeySpace } from './key-space.js';
import { encodeRecord, keepOnlyMeta } from './record.js';
import { isTombstoneCode } from './revision-key.js';
import type { RangeOptions, RangeResult } from './types.js';

/** More than one read can return. It is a small integer in V8, which needs no heap object. */
const UNLIMITED = 2 ** 31 - 1;

/** What a read may cost within one turn. */
interface ReadLimits {
  readonly records: number;
  readonly sizeBytes: number;
  readonly examinedKeys: number;
  readonly fetches: number;
}

/** Some milliseconds, even on a slow disk. */
const SMALL_RECORDS = knob('range-read.SMALL_RECORDS', 1000, [0, 2]);
const SMALL_BYTES = knob('range-read.SMALL_BYTES', 4 << 20, [0, 50]);
const SMALL_EXAMINED_KEYS = knob('range-read.SMALL_EXAMINED_KEYS', 4000, [1, 5]);
const SMALL_FETCHES = knob('range-read.SMALL_FETCHES', 2, [0, 1]);
const SMALL: ReadLimits = {
  get records() {
    return SMALL_RECORDS.value;
  },
  get sizeBytes() {
    return SMALL_BYTES.value;
  },
  get examinedKeys() {
    return SMALL_EXAMINED_KEYS.value;
  },
  get fetches() {
    return SMALL_FETCHES.value;
  },
};
const { POSITIVE_INFINITY: ANY } = Number;
const NO_LIMITS: ReadLimits = { records: ANY, sizeBytes: ANY, examinedKeys: ANY, fetches: ANY };

/** A read with all defaults filled in. */
export interface ResolvedRead {
  readonly range: KeyRange;
  readonly revision: number;
  /** Of the changes in `revision` itself, only this many are visible. */
  readonly changes: number;
  readonly limit: number;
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
    countOnly: options.countOnly === true,
    keysOnly: options.keysOnly === true,
  };
}

/** Runs a read at once, whatever it costs. `newest` is as in {@link resolveRead}. */
export function readRange(space: KeySpace, options: RangeOptions, newest: number): RangeResult {
  return readIfSmall(space, options, newest, NO_LIMITS) as RangeResult;
}

/** Like {@link readRange}, but gives up as soon as the read turns out not to be small. */
export function readIfSmall(
  space: KeySpace,
  options: RangeOptions,
  newest: number,
  limits = SMALL,
): RangeResult | undefined {
  const read = resolveRead(space, options, newest);
  const result: RangeResult = {
    records: [],
    sizeBytes: 0,
    count: 0,
    more: false,
    revision: newest,
  };
  if (!read.range.single) return readMany(space, read, limits, result) ? result : undefined;
  const entry = space.tree.get(read.range.start);
  if (entry === undefined || !entry.isLiveAt(read.revision, read.changes)) return result;
  result.count = 1;
  if (!read.countOnly) addRecord(space, entry, read, result);
  return result;
}

/** Returns false if that would exceed the limits. */
function readMany(
  space: KeySpace,
  read: ResolvedRead,
  limits: ReadLimits,
  result: RangeResult,
): boolean {
  const { tree, records } = space;
  const keys = new KeyCount(tree, read.range, read);
  if (!keys.advance(limits.examinedKeys)) return false;
  result.count = keys.count;
  if (read.countOnly || result.count === 0) return true;
  const wanted = Math.min(result.count, read.limit);
  if (wanted > limits.records) return false;
  result.more = wanted < result.count;
  const maxExamined = tree.examinedKeys + limits.examinedKeys;
  const maxFetches = records.fetches + limits.fetches;
  const maxBytes = limits.sizeBytes;
  const revision = completeRevision(read);
  for (let { leaf, index } = tree.seek(read.range.start); result.records.length < wanted; index++) {
    const isTooLarge = result.sizeBytes > maxBytes || records.fetches >= maxFetches;
    if (isTooLarge || ++tree.examinedKeys > maxExamined) return false;
    if (index >= leaf.length || leaf.isEmptyFrom(revision)) {
      // The count guarantees that there is a next leaf.
      leaf = leaf.next as LeafNode;
      index = -1;
      continue;
    }
    const entry = leaf.entryAt(index);
    if (entry.isLiveAt(read.revision, read.changes)) addRecord(space, entry, read, result);
  }
  return true;
}

/** Number of keys in the range that exist now; O(log n). */
export function countLive(space: KeySpace, range: KeyRange): number {
  const { start, end, single } = range;
  if (single) return space.tree.get(start)?.isLive === true ? 1 : 0;
  if (end !== undefined && start >= end) return 0;
  return space.tree.liveBelow(end) - space.tree.liveBelow(start);
}

/** Adds the record of a key that exists at the read's revision. */
function addRecord(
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
