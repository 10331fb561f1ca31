/** Finds the keys that `undo` takes back to an earlier state. */
import type { KeyValue } from '../../proto/generated/mvccpb.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import type { Plan } from './plan.js';
import type { Selection } from './selection.js';
import { keyAfter, keysIn, newerKeys, type State, type Wanted } from './state.js';
import { shortKey } from './tally.js';

type Keys = Pick<Selection, 'rangesIn'>;

/**
 * Adds the keys that exist now, but not in `past`. Returns a doubt about the source, if there is one.
 * @throws Error if it would delete keys in spite of that doubt
 */
export async function addNewerKeys(
  plan: Plan,
  keys: Keys,
  past: State,
  deletes: boolean,
): Promise<string | undefined> {
  const { present } = plan;
  let doubt: string | undefined;
  for await (const current of newerKeys(past, present, await keys.rangesIn(present), !deletes)) {
    doubt ??= doubtAbout(past, current);
    if (doubt !== undefined && deletes)
      throw new Error(`${doubt}. So --delete-newer cannot tell what is newer`);
    await plan.addNewer(current, past, deletes);
  }
  return doubt;
}

const doubtAbout = (past: State, current: KeyValue): string | undefined =>
  current.createRevision > past.revision
    ? undefined
    : `the source is not this cluster's past: it lacks ${shortKey(current.key)}, which existed at its revision`;

/** The keys of `past` that are deleted or written again by `end`. */
export async function* changedKeys(keys: Keys, past: State, end: State): AsyncGenerator<KeyValue> {
  for await (const range of changedRanges(past, end, await keys.rangesIn(past)))
    yield* keysIn(past, [range]);
}

export async function* ofOwnPast(keys: AsyncIterable<KeyValue>): AsyncGenerator<Wanted> {
  for await (const pair of keys) yield { ...pair, ownRevision: pair.modRevision };
}

/** Reads no values, and joins neighbours into one range. */
async function* changedRanges(
  past: State,
  end: State,
  ranges: readonly KeyRange[],
): AsyncGenerator<KeyRange> {
  for (const range of ranges) {
    const laterKeys = keysIn(end, [range], true);
    let later = (await laterKeys.next()).value;
    let run: KeyRange | undefined;
    for await (const { key, modRevision } of keysIn(past, [range], true)) {
      while (later !== undefined && later.key.compare(key) < 0)
        later = (await laterKeys.next()).value;
      if (later?.key.equals(key) !== true || later.modRevision !== modRevision) {
        run = { key: run?.key ?? key, rangeEnd: keyAfter(key) };
      } else if (run !== undefined) {
        yield run;
        run = undefined;
      }
    }
    if (run !== undefined) yield run;
  }
}
