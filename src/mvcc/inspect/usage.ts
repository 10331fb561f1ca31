import type { KeySpace } from '../key-space.js';
import type { Slice, Steps } from '../slice.js';
import { deepestPrefix, intervalsBelow, type KeyInterval } from './prefixes.js';
import { UsageCount } from './usage-count.js';
import { type UsageOrder, UsageResult, type UsageSums } from './usage-result.js';
import { VersionCount } from './version-count.js';

export interface UsageOptions {
  readonly prefix: string;
  /** Ends a child prefix; must not be empty. */
  readonly delimiter: string;
  /** Maximum number of prefixes. */
  readonly limit: number;
  readonly order: UsageOrder;
  /** Start at the longest prefix that all keys share. */
  readonly descend: boolean;
  /** Keys that the caller may see: ascending ranges without overlaps. */
  readonly allowed: readonly KeyInterval[];
  /**
   * Called when the count starts. Returns the revision after which changes count as writes. It must not be
   * below `oldest`, because older changes may be compacted.
   */
  readonly writesSince: (oldest: number) => number;
}

export interface Usage extends UsageSums {
  readonly revision: number;
  readonly compactedRevision: number;
  readonly prefix: string;
}

/**
 * Computes the space used by each prefix, from the index alone. The result is the state at the moment of the
 * call: later writes are ignored, and so are versions that a running compaction has not removed yet.
 */
export function* countUsage(space: KeySpace, options: UsageOptions, slice: Slice): Steps<Usage> {
  const { delimiter, allowed, descend, limit, order } = options;
  let { prefix } = options;
  let intervals = intervalsBelow(prefix, allowed);
  if (descend) {
    prefix = deepestPrefix(space.tree, intervals, prefix, delimiter);
    intervals = intervalsBelow(prefix, intervals);
  }
  const { revision, compactedRevision, tree } = space;
  const versions = new VersionCount(space, options.writesSince(compactedRevision), slice);
  const result = new UsageResult(limit, order);
  const count = new UsageCount(tree, { prefix, delimiter }, versions, result, slice);
  for (const interval of intervals) yield* count.add(interval);
  count.close();
  return { revision, compactedRevision, prefix, ...result.finish() };
}
