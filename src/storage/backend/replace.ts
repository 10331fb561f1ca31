/** Replaces the live store on disk with another one. */
import { dirname } from 'node:path';
import type { Disk } from '../disk.js';

/** The path of the old store between the two renames and until it is removed. */
const replacedDirectory = (path: string): string => `${path}.replaced`;

/**
 * The steps of a replacement. Each is reported when it is done. After a crash at any step, either the old
 * store or the new one is in place, or both are next to `path`.
 */
export type ReplaceStep = 'old store set aside' | 'new store in place' | 'replacement durable';

/**
 * Renames the closed store at `path`, if it exists, and moves the closed, durable store at `directory` to its
 * place. After a crash, calling this again completes the replacement, as long as `directory` still exists.
 * {@link removeReplaced} deletes the old store.
 */
export async function moveIntoPlace(
  disk: Disk,
  path: string,
  directory: string,
  step: (name: ReplaceStep) => void = () => {},
): Promise<void> {
  if (await disk.exists(path)) {
    await removeReplaced(disk, path);
    await disk.rename(path, replacedDirectory(path));
  }
  step('old store set aside');
  await disk.rename(directory, path);
  step('new store in place');
  await disk.syncDirectory(dirname(path));
  step('replacement durable');
}

/** Deletes the old store of a replacement, if there is one. */
export function removeReplaced(disk: Disk, path: string): Promise<void> {
  return disk.removeTree(replacedDirectory(path));
}

/** Whether there is an old store for {@link removeReplaced}. */
export function hasReplaced(disk: Disk, path: string): Promise<boolean> {
  return disk.exists(replacedDirectory(path));
}
