import type { KeyEntry } from '../key-index/key-entry.js';
import { keyRange } from '../key-range.js';
import type { KeySpace } from '../key-space.js';
import { isTombstoneCode } from '../revision-key.js';
import { codeOf } from '../sized-code.js';
import type { Slice, Steps } from '../slice.js';
import { endOfPrefix } from './prefixes.js';

/** Keeps a page of 1,000 revisions at about a megabyte. */
const MAX_KEY_BYTES = 1024;

export interface RevisionsOptions {
  /** The key and the range end of a request. */
  readonly start: string;
  readonly end: string;
  readonly limit: number;
  /** Only revisions between these two; 0 means no bound. */
  readonly after: number;
  readonly before: number;
}

/** What one revision has done to the requested keys. */
export interface RevisionSummary {
  readonly revision: number;
  puts: number;
  deletions: number;
  readonly firstKey: string;
}

export interface RecentRevisions {
  readonly revision: number;
  readonly compactedRevision: number;
  /** Newest first. */
  readonly revisions: readonly RevisionSummary[];
  /** There are older ones. */
  readonly more: boolean;
  /** Some key has changed more than once between the bounds. */
  readonly repeatsKey: boolean;
}

/** Finds the newest revisions that have changed a range of keys, from the index alone, as of the moment of the call. */
export function* findRevisions(
  space: KeySpace,
  options: RevisionsOptions,
  slice: Slice,
): Steps<RecentRevisions> {
  const { revision, compactedRevision } = space;
  const { limit, after, before } = options;
  const last = before > 0 ? Math.min(before - 1, revision) : revision;
  // One more than the limit shows whether older ones follow.
  const newest = new NewestRevisions(limit + 1, Math.max(after, compactedRevision), last);
  const range = keyRange(options.start, options.end);
  const end = range.single ? `${range.start}\0` : (range.end ?? endOfPrefix(''));
  for (let next: string | undefined = range.start; next !== undefined && next < end;) {
    // The tree may have changed since the last turn.
    const { leaf, index } = space.tree.seek(next);
    const stop = leaf.stopAt(end);
    let at = index;
    while (at < stop && !slice.isUsedUp) newest.add(leaf.entryAt(at++), slice);
    next = leaf.keyFrom(at);
    if (slice.isUsedUp) yield;
  }
  const found = newest.sorted();
  const page = { revisions: found.slice(0, limit), more: found.length > limit };
  return { revision, compactedRevision, ...page, repeatsKey: newest.repeatsKey };
}

/** Sums up the changes of the highest revisions. It holds at most twice as many as it is asked for. */
class NewestRevisions {
  repeatsKey = false;
  readonly #count: number;
  readonly #after: number;
  readonly #last: number;
  readonly #summaries = new Map<number, RevisionSummary>();
  /** Revisions up to this one cannot be among the highest. */
  #floor: number;

  constructor(count: number, after: number, last: number) {
    this.#count = count;
    this.#after = after;
    this.#last = last;
    this.#floor = after;
  }

  add(entry: KeyEntry, slice: Slice): void {
    const end = entry.countUpTo(this.#last);
    slice.countLookups();
    this.repeatsKey ||= end > 1 && entry.mainAt(end - 2) > this.#after;
    for (let at = end - 1; at >= 0 && entry.mainAt(at) > this.#floor; at--) {
      const summary = this.#summaryOf(entry.mainAt(at), entry);
      if (isTombstoneCode(codeOf(entry.sizedAt(at)))) summary.deletions++;
      else summary.puts++;
      slice.read(1);
      if (this.#summaries.size >= 2 * this.#count) this.#dropOldest();
    }
  }

  /** Newest first. */
  sorted(): RevisionSummary[] {
    return [...this.#summaries.values()].sort((a, b) => b.revision - a.revision);
  }

  #summaryOf(revision: number, entry: KeyEntry): RevisionSummary {
    let summary = this.#summaries.get(revision);
    if (summary === undefined) {
      summary = { revision, puts: 0, deletions: 0, firstKey: entry.key.slice(0, MAX_KEY_BYTES) };
      this.#summaries.set(revision, summary);
    }
    return summary;
  }

  #dropOldest(): void {
    for (const { revision } of this.sorted().slice(this.#count)) {
      this.#summaries.delete(revision);
      this.#floor = Math.max(this.#floor, revision);
    }
  }
}
