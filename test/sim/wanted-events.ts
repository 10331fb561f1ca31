import type { Change, Revisions } from '../support/workload/revisions.js';

/**
 * The events that a watch from `first` to `last` must have been `told`, as `textOf` writes them; it leaves out those
 * that the watch does not ask for.
 *
 * A transaction can change a key twice, and a compaction at its revision keeps only one change of each key, as in etcd.
 * So a watch may lack the earlier one in its first revision, the only one that can be compacted.
 */
export function wantedEvents(
  whole: Revisions,
  { first, last }: { readonly first: number; readonly last: number },
  told: readonly string[],
  textOf: (revision: number, change: Change) => string | undefined,
): string[] {
  // From the end, where the change that must be there comes first.
  const wanted: string[] = [];
  for (let revision = last; revision >= first; revision--) {
    const changedLater = new Set<string>();
    for (const change of whole.at(revision).toReversed()) {
      const text = textOf(revision, change);
      const mayLack = revision === first && changedLater.has(change.key);
      changedLater.add(change.key);
      if (text !== undefined && (!mayLack || told.at(-1 - wanted.length) === text))
        wanted.push(text);
    }
  }
  return wanted.reverse();
}
