/** Finds a cluster that has replaced this one under a new id. */
import { farthest, filesOf, mainLineageOf, type Timeline, timeName } from '../backup/index.js';
import { formatId } from '../membership/index.js';
import { isBumpedFrom } from '../recovery/backup/revision-bump.js';
import { type InitialClusterOptions, initialClusterOf } from '../server/state/initial-cluster.js';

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
  all: readonly Timeline[],
  options: InitialClusterOptions,
): string | undefined {
  const idWith = (initialClusterToken: string): string =>
    formatId(initialClusterOf({ ...options, initialClusterToken }).clusterId);
  const own = idWith(options.initialClusterToken);
  const restored = idWith(successorToken(options.initialClusterToken));
  const last = mainLineageOf(all.filter(({ cluster }) => cluster === own)).at(-1);
  const end = last && farthest(filesOf(last));
  if (end === undefined) return undefined;
  return all.findLast(({ cluster, name, lineage, fullBackups: [full] }) => {
    if (cluster === own || name <= timeName(end.unixMs) || full === undefined) return false;
    return (
      cluster === restored || (lineage?.kind === 'promoted' && isBumpedFrom(end.revision, full))
    );
  })?.cluster;
}
