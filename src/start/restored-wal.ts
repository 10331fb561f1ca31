/**
 * A restore without `--wal-dir` writes its WAL to `member/wal`. etcd then starts on an empty `--wal-dir` all
 * the same, so this member moves the WAL there:
 *
 * 1. `member/wal` is renamed to `member/wal.restored`.
 * 2. Its segment is copied, and appears by a rename.
 * 3. `member/wal.restored` is removed. Only then may the member vote.
 *
 * After a crash, the next start goes on from there. Step 1 tells the original from the copy even if
 * `--wal-dir` is another name of `member/wal`.
 */

import { basename, join, resolve } from 'node:path';
import { memberLayoutOf } from '../base/layout.js';
import { shellLine } from '../base/shell-line.js';
import {
  copyRestoredWal,
  type RestoredWal,
  readRestoredWal,
  WalError,
  walExists,
} from '../storage/wal/index.js';
import type { Start } from './context.js';

const innerWalOf = ({ layout }: Start): string =>
  memberLayoutOf(layout.memberDirectory).walDirectory;

/** A member writes the timeline file before it votes, and its votes are in another WAL than this one. */
async function findUnused(
  directory: string,
  { layout, disk }: Start,
): Promise<RestoredWal | undefined> {
  if (await disk.exists(layout.timelineFile)) return undefined;
  return await readRestoredWal(disk, directory).catch((error: unknown) => {
    if (error instanceof WalError) return undefined;
    throw error;
  });
}

/** `readApplied` gives the last entry of the store. If that is a later one, an etcd has run on it with another WAL. */
export async function moveRestoredWal(
  readApplied: () => number | Promise<number>,
  start: Start,
): Promise<void> {
  const { options, layout, disk, logger } = start;
  const { walDirectory, movingWal, memberDirectory } = layout;
  if (options.walDir === '') return;
  const isMoving = await disk.exists(movingWal);
  const hasWal = await walExists(disk, walDirectory);
  if (hasWal && !isMoving) return;
  if (!hasWal) {
    const source = isMoving ? movingWal : innerWalOf(start);
    const restored = await findUnused(source, start);
    if (restored === undefined || (await readApplied()) > restored.hardState.commit) return;
    if (await disk.isLocked(restored.segment.path)) return;
    if (!isMoving) await disk.rename(source, movingWal);
    await disk.syncDirectory(memberDirectory);
    const segment = { ...restored.segment, path: join(movingWal, basename(restored.segment.path)) };
    await copyRestoredWal({ ...restored, segment }, walDirectory, disk);
    logger.warn('moved the WAL of the restore to --wal-dir', {
      from: innerWalOf(start),
      'wal-dir': walDirectory,
    });
  } else if ((await findUnused(walDirectory, start)) === undefined) return;
  // The process that has made the copy may have ended before this.
  await disk.syncDirectory(walDirectory);
  await disk.removeTree(movingWal);
  await disk.syncDirectory(memberDirectory);
}

/** For a start that has failed on its WAL: advice if the data directory has one that the member does not use. */
export async function adviceForInnerWal(start: Start): Promise<string | undefined> {
  const { options, layout, disk, startedUnixMs } = start;
  const inner = (await disk.exists(layout.movingWal)) ? layout.movingWal : innerWalOf(start);
  if (resolve(inner) === resolve(layout.walDirectory) || !(await walExists(disk, inner)))
    return undefined;
  const isRestored = (await findUnused(inner, start)) !== undefined;
  if (isRestored && options.walDir === '')
    return `the WAL of the restore is in ${inner}: start with --wal-dir again, which completes its move`;
  if (isRestored && (await walExists(disk, layout.walDirectory))) {
    const aside = shellLine(
      join(layout.memberDirectory, `wal.old-${Math.floor(startedUnixMs / 1000)}`),
    );
    return (
      `the WAL of the restore is in ${inner}, and --wal-dir has another. To start from the restored data, ` +
      `move that one aside, and start again: mkdir ${aside} && mv ${shellLine(layout.walDirectory)}/*.wal ${aside}`
    );
  }
  return `there is a WAL in ${inner}: if the last run was without --wal-dir, remove that flag; otherwise check that its volume is mounted`;
}
