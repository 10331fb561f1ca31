/**
 * The file `member/founding` exists from the moment when a member begins to found a cluster until its next start. Without
 * it, a log in which nothing has happened yet could belong to a member that joined a running cluster.
 *
 * A founder needs its log before it may take part, to answer the others. If it is started again with other settings, for
 * example to join the cluster, it must begin anew: the old log would let it take part at once, with the old ids.
 */
import { join } from 'node:path';
import type { Disk } from '../../storage/disk.js';

const markPath = (dataDir: string): string => join(dataDir, 'member', 'founding');

/** Creates the file durably. Call it before the log is created. */
export async function markFounding(dataDir: string, disk: Disk): Promise<void> {
  const file = await disk.open(markPath(dataDir), 'create');
  await file.close();
  await disk.syncDirectory(join(dataDir, 'member'));
}

export const isMarkedAsFounding = (dataDir: string, disk: Disk): Promise<boolean> =>
  disk.exists(markPath(dataDir));

/** Removes the file if it exists. */
export const removeFoundingMark = (dataDir: string, disk: Disk): Promise<void> =>
  disk.removeTree(markPath(dataDir));
