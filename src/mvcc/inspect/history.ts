import type { KeyEntry } from '../key-index/key-entry.js';
import type { KeySpace } from '../key-space.js';
import { readRecordMeta } from '../record.js';
import { isTombstoneCode } from '../revision-key.js';
import { codeOf, sizeOf } from '../sized-code.js';
import type { Slice, Steps } from '../slice.js';

export interface HistoryOptions {
  readonly key: string;
  /** Maximum number of versions. All versions of a revision are returned together, so there may be more. */
  readonly limit: number;
  /** Return only versions before this revision; 0 means all. */
  readonly before: number;
  /** Stop when the values reach this size. */
  readonly maxBytes: number;
  readonly keysOnly: boolean;
}

/** One version of a key. A deletion has only a revision and a size. */
export interface KeyVersion {
  readonly revision: number;
  readonly isDeletion: boolean;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
  /** A view of shared memory, which is valid only for a short time; empty with `keysOnly`. */
  readonly value: Buffer;
  readonly valueBytes: number;
  /** Size of the record. */
  readonly sizeBytes: number;
}

export interface KeyHistory {
  readonly revision: number;
  readonly compactedRevision: number;
  /** Newest first. */
  readonly versions: readonly KeyVersion[];
  /** There are older versions. */
  readonly more: boolean;
  /** The history goes back to the creation of the key. */
  readonly isComplete: boolean;
  /** The number of older versions that are known to be missing. */
  readonly missingVersions: number;
}

/** A version as stored in the index. */
interface Change {
  readonly main: number;
  readonly sized: number;
}

interface Page {
  readonly changes: Change[];
  more: boolean;
  /** The oldest existing version. */
  oldest: Change | undefined;
}

const NO_VALUE = Buffer.alloc(0);

/**
 * Reads the versions of a key as of the moment of the call, except those that a compaction is still removing.
 */
export function* readHistory(
  space: KeySpace,
  options: HistoryOptions,
  slice: Slice,
): Steps<KeyHistory> {
  const { revision, compactedRevision } = space;
  const entry = space.tree.get(options.key);
  const page: Page = { changes: [], more: false, oldest: undefined };
  if (entry !== undefined) {
    yield* findChanges(entry, { revision, compactedRevision }, options, page, slice);
  }
  const versions: KeyVersion[] = [];
  let sizeBytes = 0;
  for (const change of page.changes) {
    if (sizeBytes > options.maxBytes && change.main !== versions.at(-1)?.revision) {
      page.more = true;
      break;
    }
    if (slice.isUsedUp) yield;
    const version = readVersion(space, change, options.keysOnly, slice);
    versions.push(version);
    sizeBytes += version.value.length;
  }
  const { oldest } = page;
  let first = oldest === page.changes[versions.length - 1] ? versions.at(-1) : undefined;
  if (first === undefined && oldest !== undefined) {
    if (slice.isUsedUp) yield;
    first = readVersion(space, oldest, true, slice);
  }
  return {
    revision,
    compactedRevision,
    versions,
    more: page.more,
    isComplete: first === undefined ? compactedRevision <= 0 : first.version === 1,
    missingVersions: Math.max(0, (first?.version ?? 0) - 1),
  };
}

/** Adds the requested changes to `page`, and determines what is before them. */
function* findChanges(
  entry: KeyEntry,
  { revision, compactedRevision }: Pick<KeyHistory, 'revision' | 'compactedRevision'>,
  { limit, before }: HistoryOptions,
  page: Page,
  slice: Slice,
): Steps<void> {
  const end = before > 0 ? Math.min(before, revision + 1) : revision + 1;
  /** Returns false if no older versions need to be read. */
  const take = (main: number, sized: number): boolean => {
    if (main > revision) return true;
    if (main < compactedRevision && isTombstoneCode(codeOf(sized))) return false;
    page.oldest = { main, sized };
    if (main < end) {
      const { changes } = page;
      if (changes.length < limit || changes.at(-1)?.main === main) changes.push(page.oldest);
      else page.more = true;
    }
    return main > compactedRevision;
  };
  for (let at = entry.olderCount; at >= 0; at--) {
    const main = entry.mainAt(at);
    const sized = entry.sizedAt(at);
    if (!take(main, sized)) return;
    slice.countLookups();
    if (!slice.isUsedUp) continue;
    // This version is after the compacted revision, so the row stays. Its position may change.
    yield;
    at = entry.countBefore(main, sized);
  }
}

function readVersion(
  space: KeySpace,
  { main, sized }: Change,
  keysOnly: boolean,
  slice: Slice,
): KeyVersion {
  const sizeBytes = sizeOf(sized);
  if (isTombstoneCode(codeOf(sized))) {
    return {
      revision: main,
      isDeletion: true,
      createRevision: 0,
      version: 0,
      lease: 0n,
      value: NO_VALUE,
      valueBytes: 0,
      sizeBytes,
    };
  }
  const { records } = space;
  const fetched = records.fetches;
  const record = records.at(main, codeOf(sized));
  slice.read(1, records.fetches - fetched);
  const meta = readRecordMeta(record);
  const { createRevision, version, lease, valueOffset, valueLength } = meta;
  const value = keysOnly ? NO_VALUE : record.subarray(valueOffset, valueOffset + valueLength);
  return {
    revision: main,
    isDeletion: false,
    createRevision,
    version,
    lease,
    value,
    valueBytes: valueLength,
    sizeBytes,
  };
}
