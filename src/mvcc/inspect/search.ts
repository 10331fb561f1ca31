import type { KeySpace } from '../key-space.js';
import type { Slice, Steps } from '../slice.js';
import { type KeySummary, settled, summaryOf } from './browse.js';
import { intervalsBelow, type KeyInterval, MAX_NAMES_BYTES } from './prefixes.js';

/**
 * The cost of comparing a key with the text, in key look-ups: a fixed part, and one part per this many bytes.
 */
const LOOKUPS_PER_KEY = 2;
const BYTES_PER_LOOKUP = 256;

export interface SearchOptions {
  readonly prefix: string;
  /** The text to search for, after the prefix. */
  readonly text: string;
  /** Treat A–Z and a–z as equal. */
  readonly ignoreCase: boolean;
  /** Maximum number of keys. */
  readonly limit: number;
  /** Approximate limit of keys that are examined. */
  readonly maxExamined: number;
  /** Where to continue: `next` of the previous response, or empty. */
  readonly from: string;
  /** Keys that the caller may see: ascending ranges without overlaps. */
  readonly allowed: readonly KeyInterval[];
}

export interface FoundKeys {
  readonly revision: number;
  readonly keys: readonly KeySummary[];
  /** Where to continue; empty if all keys were examined. */
  readonly next: string;
  readonly examined: number;
}

/**
 * Searches for keys that contain a text. Each turn sees the current keys, not those at the start of the
 * search.
 */
export function* searchKeys(
  space: KeySpace,
  options: SearchOptions,
  slice: Slice,
): Steps<FoundKeys> {
  const { from, limit, maxExamined } = options;
  const fits = matcher(options);
  const keys: KeySummary[] = [];
  let namesBytes = 0;
  let examined = 0;
  const answer = (next: string): FoundKeys => ({ revision: space.revision, keys, next, examined });
  for (const { start, end } of intervalsBelow(options.prefix, options.allowed)) {
    if (end <= from) continue;
    let next: string | undefined = start > from ? start : from;
    while (next !== undefined) {
      yield* settled(space);
      const { leaf, index } = space.tree.seek(next);
      const stop = leaf.stopAt(end);
      for (let at = index; at < stop; at++) {
        const key = leaf.keyAt(at);
        slice.countLookups(LOOKUPS_PER_KEY + key.length / BYTES_PER_LOOKUP);
        if (!fits(key) || !leaf.isLiveAt(at)) continue;
        if (keys.length === limit || namesBytes > MAX_NAMES_BYTES) return answer(key);
        keys.push(summaryOf(leaf.entryAt(at)));
        namesBytes += key.length;
      }
      examined += stop - index;
      next = stop < leaf.length ? undefined : leaf.next?.keyAt(0);
      // The next key may be one that the caller may not see.
      if (next !== undefined && next >= end) next = undefined;
      if (next !== undefined && examined >= maxExamined) return answer(next);
      if (slice.isUsedUp) yield;
    }
  }
  return answer('');
}

/** Returns a function that tests whether a key contains the text. */
function matcher({ prefix, text, ignoreCase }: SearchOptions): (key: string) => boolean {
  const start = prefix.length;
  if (!ignoreCase) return (key) => key.includes(text, start);
  const wanted = withLowerCaseLetters(text);
  return (key) => withLowerCaseLetters(key).includes(wanted, start);
}

/** Converts only A–Z: `toLowerCase` would also change bytes of UTF-8 characters. */
function withLowerCaseLetters(text: string): string {
  return text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}
