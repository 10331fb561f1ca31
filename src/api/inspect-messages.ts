/** Converts results of the store to messages of the Inspect service. */
import type {
  BrowseItem,
  KeySummary,
  KeyVersion,
  PrefixUsage,
  RevisionSummary,
  UsageOrder,
} from '../mvcc/index.js';
import {
  type BrowseEntry,
  type FolderUsage,
  type KeySummary as KeySummaryMessage,
  type KeyVersion as KeyVersionMessage,
  UsageRequest_Order as Order,
  type RevisionSummary as RevisionSummaryMessage,
} from '../proto/generated/kvorumpb.js';
import type { Init } from '../proto/wire.js';
import type { KvorumServer } from '../server/index.js';

type RevisionTime = ReturnType<KvorumServer['revisionTimes']['of']>;

/** The sort orders of the store by their numbers in requests. A client can send any other number, too. */
export const ORDERS: Readonly<Record<number, UsageOrder>> = {
  [Order.BYTES]: 'bytes',
  [Order.WRITES]: 'writes',
  [Order.KEYS]: 'keys',
  [Order.OLD_VERSIONS]: 'oldVersions',
};

export function prefixUsage(usage: PrefixUsage): FolderUsage {
  return { ...usage, name: Buffer.from(usage.name, 'latin1') };
}

export function keySummary(summary: KeySummary): KeySummaryMessage {
  return { ...summary, key: Buffer.from(summary.key, 'latin1') };
}

export function browseEntry(entry: BrowseItem): Init<BrowseEntry> {
  return 'child' in entry
    ? { folder: Buffer.from(entry.child, 'latin1'), keys: entry.keys }
    : { key: keySummary(entry.key) };
}

/** A version of a key with the time at which it was written. */
export function keyVersion(
  { isDeletion, ...version }: KeyVersion,
  { afterUnixMs, byUnixMs }: RevisionTime,
): KeyVersionMessage {
  return {
    ...version,
    deleted: isDeletion,
    writtenAfterUnixMs: afterUnixMs,
    writtenByUnixMs: byUnixMs,
  };
}

export function revisionSummary(
  summary: RevisionSummary,
  { afterUnixMs, byUnixMs }: RevisionTime,
): RevisionSummaryMessage {
  return {
    ...summary,
    firstKey: Buffer.from(summary.firstKey, 'latin1'),
    writtenAfterUnixMs: afterUnixMs,
    writtenByUnixMs: byUnixMs,
  };
}
