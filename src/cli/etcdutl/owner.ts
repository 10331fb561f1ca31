import { existsSync } from 'node:fs';
import { lchown, lstat, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { layoutOf } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { LOST_AND_FOUND, type Targets } from '../../recovery/directory/new-member.js';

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
    const owner = await otherOwnerOf(dataDir);
    if (owner !== undefined) await give(layoutOf(dataDir).memberDirectory, owner);
  }
}

/** The same for a restore, which may put the WAL elsewhere. If it is refused, nothing changes. */
export async function forOwnersOf<T>(
  { dataDir, walDir }: Targets,
  logger: Logger,
  restore: () => Promise<T>,
): Promise<T> {
  const handOver = prepareHandOver(dataDir, walDir, logger);
  const result = await restore();
  await handOver(layoutOf(dataDir).memberDirectory);
  if (walDir !== '') await handOver(walDir);
  return result;
}

/**
 * Returns a function that gives a directory and its content to the owner of the data directory.
 * `named` is a directory that the user has chosen: if it exists already, it keeps its own owner.
 */
export function prepareHandOver(
  dataDir: string,
  named: string,
  logger: Logger,
): (directory: string) => Promise<void> {
  const kept = existsSync(named) ? named : undefined;
  return async (directory) => {
    const owner = await otherOwnerOf(dataDir);
    if (owner === undefined) return;
    if (directory !== kept) return await give(directory, owner);
    if ((await lstat(directory)).isDirectory()) await giveContent(directory, owner);
    if ((await stat(directory)).uid === owner.uid) return;
    logger.warn(
      'this directory has another owner than the data directory, and the member must write to it',
      {
        path: directory,
        advice: `chown ${owner.uid}:${owner.gid} ${directory}`,
      },
    );
  };
}

/** Undefined unless root works on the data of another user. */
async function otherOwnerOf(dataDir: string): Promise<Owner | undefined> {
  if (process.getuid?.() !== 0) return undefined;
  const owner = await stat(dataDir).catch(() => undefined);
  return owner?.uid === 0 ? undefined : owner;
}

/**
 * Only files that root owns can come from this command, or from an interrupted run of it. Neither
 * creates symbolic links.
 */
async function give(path: string, owner: Owner): Promise<void> {
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined || found.isSymbolicLink()) return;
  if (found.uid === 0) await lchown(path, owner.uid, owner.gid);
  if (found.isDirectory()) await giveContent(path, owner);
}

async function giveContent(directory: string, owner: Owner): Promise<void> {
  for (const name of await readdir(directory)) {
    if (name !== LOST_AND_FOUND) await give(join(directory, name), owner);
  }
}
