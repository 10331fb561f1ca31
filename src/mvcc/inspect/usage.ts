import type { KeySpace } from '../key-space.js';
import type { Slice, Steps } from '../slice.js';
import { deepestPrefix, endOfPrefix, intervalsBelow, type KeyInterval } from './prefixes.js';
import { countByKey } from './usage-by-key.js';
import { countByRow } from './usage-by-row.js';
import { type UsageOrder, UsageResult, type UsageSums } from './usage-result.js';
import { VersionCount } from './version-count.js';

/** Counting by row visits every key of the store, so it is worthwhile if at least this share of them counts. */
const MIN_SHARE_BY_ROW = 1 / 4;
/** Prefixes that counting by row may have open, which takes about a megabyte. */
const MAX_PREFIXES_BY_ROW = 10_000;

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
  let result = new UsageResult(limit, order);
  const query = { prefix, delimiter, intervals, maxPrefixes: MAX_PREFIXES_BY_ROW };
  const isCounted =
    prefersRows(space, prefix, intervals) &&
    (yield* countByRow(tree.rows, query, { versions, result, slice }));
  if (!isCounted) {
    result = new UsageResult(limit, order);
    yield* countByKey(tree, query, { versions, result, slice });
  }
  return { revision, compactedRevision, prefix, ...result.finish() };
}

/** Whether the caller asks for most keys of the store and may see all that he asks for. */
function prefersRows(
  { tree }: KeySpace,
  prefix: string,
  intervals: readonly KeyInterval[],
): boolean {
  const end = endOfPrefix(prefix);
  const [only, ...others] = intervals;
  if (only === undefined || others.length > 0) return false;
  if (only.start !== prefix || only.end !== end) return false;
  return tree.liveBelow(end) - tree.liveBelow(prefix) >= tree.size * MIN_SHARE_BY_ROW;
}
