/** Clusters that have taken another one's place, under a new id. */
import { farthest, type History, mainLineOf, piecesOf, timeName } from '../backup/index.js';
import { formatId } from '../membership/index.js';
import { isBumpedFrom } from '../recovery/backup/revision-bump.js';
import { type FoundingOptions, foundingOf } from '../server/state/founding.js';

/**
 * For a restore without some member. With the old ids, that one could return, be elected for its later
 * term, and put its old data in the place of the new.
 */
export const successorToken = (token: string): string => `${token}-restored`;

/**
 * The id of a cluster that has gone on from the end of this one's backup: its promoted standby, or its
 * own founders with {@link successorToken}. Any other restore may be a mere copy.
 */
export function findSuccessor(
  all: readonly History[],
  options: FoundingOptions,
): string | undefined {
  const idWith = (initialClusterToken: string): string =>
    formatId(foundingOf({ ...options, initialClusterToken }).clusterId);
  const own = idWith(options.initialClusterToken);
  const restored = idWith(successorToken(options.initialClusterToken));
  const last = mainLineOf(all.filter(({ cluster }) => cluster === own)).at(-1);
  const end = last && farthest(piecesOf(last));
  if (end === undefined) return undefined;
  return all.findLast(({ cluster, name, line, bases: [base] }) => {
    if (cluster === own || name <= timeName(end.unixMs) || base === undefined) return false;
    return cluster === restored || (line?.kind === 'promoted' && isBumpedFrom(end.revision, base));
  })?.cluster;
}
