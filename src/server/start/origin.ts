/**
 * An origin names the state with which a cluster begins. All founders must have the same one: their
 * logs begin with the same entries, so Raft would not notice a difference.
 */
import { join } from 'node:path';
import type { Disk } from '../../storage/disk.js';
import { writeBlocks } from '../../storage/write-blocks.js';

/** A store without keys. */
export const EMPTY_ORIGIN = 'empty';
/** What `etcdutl` has restored. Nobody else can tell what that is. */
export const UNKNOWN_ORIGIN = 'unknown';

/** Much more than the name of a moment in a backup takes. */
const MAX_ORIGIN_BYTES = 4096;

/** A restore at the first start makes a data directory here, inside the real one. */
export const asideFolder = (dataDir: string): string => join(dataDir, 'initial-restore');

const originPath = (dataDir: string): string => join(dataDir, 'member', 'origin');

export async function writeOrigin(dataDir: string, origin: string, disk: Disk): Promise<void> {
  const file = await disk.open(originPath(dataDir), 'create');
  try {
    await writeBlocks(file, [Buffer.from(origin)]);
  } finally {
    await file.close();
  }
  await disk.syncDirectory(join(dataDir, 'member'));
}

/** The origin of a data directory that was restored. */
export async function readOrigin(dataDir: string, disk: Disk): Promise<string> {
  if (!(await disk.exists(originPath(dataDir)))) return UNKNOWN_ORIGIN;
  const file = await disk.open(originPath(dataDir), 'read');
  try {
    const bytes = Buffer.alloc(MAX_ORIGIN_BYTES);
    return bytes.toString('utf8', 0, await file.read(bytes, 0, bytes.length, 0));
  } finally {
    await file.close();
  }
}

/** Tells the code that has the blank backend open to close it and call {@link takeRestored}. */
export class RestoredAside extends Error {
  override readonly name = 'RestoredAside';
}

/**
 * Puts the restored data in the place of the blank. After a crash the directory has one of the two
 * or neither, never a part.
 */
export async function takeRestored(dataDir: string, disk: Disk): Promise<void> {
  const aside = asideFolder(dataDir);
  await disk.rename(join(dataDir, 'member'), join(aside, 'blank'));
  await disk.syncDirectory(dataDir);
  await disk.rename(join(aside, 'member'), join(dataDir, 'member'));
  await disk.syncDirectory(dataDir);
  await disk.removeTree(aside);
}
