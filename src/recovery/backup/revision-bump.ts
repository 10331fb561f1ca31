import { BackupError, type Position, REVISION_STEP } from '../../backup/index.js';
import type { InitialMember } from '../../server/options.js';

/**
 * Chooses how far revisions jump after a restore, so that clients never see one twice. One step is
 * enough, unless the cluster was restored before and has written later revisions since.
 *
 * All members need the same jump. When the last one is restored, the others may already be writing
 * to the same backup, which looks like a cluster that was restored before. So with several members,
 * only the user can choose.
 * @throws BackupError if the user has to
 */
export function chooseRevisionBump(
  fromRevision: number,
  newestRevision: number,
  members: readonly InitialMember[],
): number {
  const bump =
    (1 + Math.round(Math.max(0, newestRevision - fromRevision) / REVISION_STEP)) * REVISION_STEP;
  if (bump === REVISION_STEP || members.length === 1) return bump;
  throw new BackupError(
    `the backup already has revision ${newestRevision}. If this restore is the first one of the new cluster's members, ` +
      `add --bump-revision=${bump}. Otherwise add the --bump-revision that the first one printed`,
  );
}

/** Whether a cluster can have reached a position by such a jump: an entry makes at most one revision. */
export function isBumpedFrom(fromRevision: number, { revision, index }: Position): boolean {
  return revision >= fromRevision && (revision - fromRevision) % REVISION_STEP <= index;
}
