import { lchown, lstat, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { LOST_AND_FOUND, type Targets } from '../../server/restore/new-member.js';

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Runs `work` on the data of a stopped member, and then gives all new files to the user who owns the data
 * directory. These commands are often run as root, and the member's service could not open root's files.
 */
export async function forOwnerOf<T>(dataDir: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } finally {
    await giveToOwnerOf(dataDir, join(dataDir, 'member'));
  }
}

/** The same for a restore, which may put the log elsewhere. If it is refused, nothing changes. */
export async function forOwnersOf<T>(
  { dataDir, walDir }: Targets,
  restore: () => Promise<T>,
): Promise<T> {
  const result = await restore();
  await giveToOwnerOf(dataDir, join(dataDir, 'member'));
  if (walDir !== '') await giveToOwnerOf(dataDir, walDir);
  return result;
}

/** Gives a folder and its content to the owner of the data directory. Does not follow symbolic links. */
export async function giveToOwnerOf(dataDir: string, folder: string): Promise<void> {
  if (process.getuid?.() !== 0) return;
  const owner = await stat(dataDir).catch(() => undefined);
  if (owner === undefined || owner.uid === 0) return;
  if ((await lstat(folder).catch(() => undefined))?.isDirectory() !== true) return;
  await give(folder, owner);
}

async function give(folder: string, { uid, gid }: Owner): Promise<void> {
  await lchown(folder, uid, gid);
  // The file types distinguish directories from links to directories.
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (entry.name === LOST_AND_FOUND) continue;
    const path = join(folder, entry.name);
    if (entry.isDirectory()) await give(path, { uid, gid });
    else await lchown(path, uid, gid);
  }
}
