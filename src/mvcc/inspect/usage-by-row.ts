import { childPrefixOf } from '../../base/prefix-of.js';
import type { KeyRows } from '../key-index/key-rows.js';
import type { Slice, Steps } from '../slice.js';
import type { PrefixUsage, UsageResult } from './usage-result.js';
import type { VersionCount } from './version-count.js';

/** The cost of a change of prefixes, in key look-ups. */
const LOOKUPS_PER_PREFIX = 2;

export interface RowOrderQuery {
  readonly prefix: string;
  readonly delimiter: string;
  /** All prefixes are open until the end, so this bounds their memory. */
  readonly maxPrefixes: number;
}

/**
 * Counts the keys below a prefix in the order of their rows, which is the order in which they were created: they lie
 * next to each other in memory, so this takes a fraction of the time of `countByKey`. Returns false if there are too
 * many prefixes; the result is then incomplete.
 */
export function* countByRow(
  rows: KeyRows,
  { prefix, delimiter, maxPrefixes }: RowOrderQuery,
  tools: { readonly versions: VersionCount; readonly result: UsageResult; readonly slice: Slice },
): Steps<boolean> {
  const { versions, result, slice } = tools;
  const children = new Map<string, PrefixUsage>();
  let last: PrefixUsage | undefined;
  /** The prefix of a key, or a new one for the key itself. */
  const enter = (row: number): PrefixUsage => {
    if (last !== undefined && rows.startsWith(row, last.name)) return last;
    const key = rows.keyOf(row);
    const name = childPrefixOf(key, prefix, delimiter);
    if (name === undefined) return result.open(key, true);
    slice.countLookups(LOOKUPS_PER_PREFIX);
    last = children.get(name);
    if (last === undefined) {
      last = result.open(name, false);
      children.set(name, last);
    }
    return last;
  };
  // What others add meanwhile, in new rows or in those of removed keys, is too new to count.
  const end = rows.length;
  for (let row = 0; row < end; row++) {
    if (slice.isUsedUp) yield;
    // The row of a removed key has an empty one.
    if (rows.keyLength(row) === 0 || !rows.startsWith(row, prefix)) {
      slice.countLookups();
      continue;
    }
    const usage = enter(row);
    if (children.size > maxPrefixes) return false;
    const older = versions.addKey(usage, row);
    if (older !== undefined) yield* versions.addOlder(usage, older);
    if (usage.isKey) result.add(usage);
  }
  for (const usage of children.values()) result.add(usage);
  return true;
}
