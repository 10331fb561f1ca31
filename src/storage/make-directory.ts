import { dirname } from 'node:path';
import type { Disk } from './disk.js';

/**
 * Creates a directory and its parents, accessible only to their owner. Existing ones are not changed. Each
 * directory is durable before the next one is created: otherwise a power failure could remove it together with
 * everything written below it. So of the existing directories only the deepest may not be durable, if the last
 * process ended between the two steps. Rejects with the system's error.
 */
export async function makeDurableDirectory(
  path: string,
  disk: Pick<Disk, 'exists' | 'makeDirectory' | 'syncDirectory'>,
): Promise<void> {
  const parent = dirname(path);
  if (parent === path) return;
  const isThere = await disk.exists(path).catch(() => false);
  if (!isThere) await makeDurableDirectory(parent, disk);
  await disk.makeDirectory(path);
  const synced = disk.syncDirectory(parent);
  // If we may not open the parent directory, this process did not create the directory in it, and the error can be
  // ignored.
  await (isThere ? synced.catch(() => {}) : synced);
}
