/** Finds a cluster that has replaced this one under a new id. */
import { farthest, type History, mainLineOf, piecesOf, timeName } from '../backup/index.js';
import { formatId } from '../membership/index.js';
import { isBumpedFrom } from '../recovery/backup/revision-bump.js';
import { type FoundingOptions, foundingOf } from '../server/state/founding.js';

/**
 * The token for a restore while some old member is unreachable. With the old token the ids would
 * stay the same, so that member could return, win an election with its later term, and replace the
 * restored data.
 */
export const successorToken = (token: string): string => `${token}-restored`;

/**
 * The id of a cluster that continues from the end of this one's backup: its promoted standby, or
 * its own initial members with {@link successorToken}. Other restores do not count, because they
 * may be test copies.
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
