import { join } from 'node:path';
import type { Disk } from './disk.js';
import { type DiskSpace, freeSpaceFor, type Work } from './space-budget.js';
import { writeBlocks } from './write-blocks.js';

const PROBE = 'free-space.probe';
/** More than a file system keeps in an inode. */
const PROBE_BYTES = 64 << 10;
/** Of its reserve, ext4 keeps this much even from root. */
const UNUSABLE_BYTES = 16 << 20;
/** Work of unknown size asks for free space in steps of this size. */
export const SPACE_STEP_BYTES = 1 << 20;

export async function spaceIn(disk: Disk, directory: string): Promise<DiskSpace> {
  const freeBytes = await freeBytesIn(disk, directory);
  const large = { freeBytes, sizeBytes: Infinity };
  // Only the size of a tiny disk matters.
  if (freeSpaceFor('besideReader', large) > 0) return large;
  return { freeBytes, sizeBytes: (await disk.sizeBytes?.(directory).catch(() => 0)) || Infinity };
}

/** See {@link freeSpaceFor}. */
export async function freeSpaceIn(disk: Disk, directory: string, work: Work): Promise<number> {
  return freeSpaceFor(work, await spaceIn(disk, directory));
}

/** For files that grow. Await the result before each write; it rejects with `refusal` if that does not fit. */
export function spaceGuard(
  freeSpace: () => Promise<number>,
  refusal: () => Error,
): (sizeBytes: number) => Promise<void> {
  let allowedBytes = 0;
  return async (sizeBytes) => {
    if (sizeBytes > allowedBytes) {
      allowedBytes = Math.min(sizeBytes + SPACE_STEP_BYTES, await freeSpace());
      if (sizeBytes > allowedBytes) throw refusal();
    }
    allowedBytes -= sizeBytes;
  };
}

/** The blocks of a file in this directory, for as long as `work` has free space for them. */
export async function* whileSpaceLasts<Block extends Uint8Array>(
  blocks: AsyncIterable<Block> | Iterable<Block>,
  disk: Disk,
  directory: string,
  work: Work,
): AsyncGenerator<Block> {
  const take = spaceGuard(
    // The writer may still hold the blocks of the last step.
    async () => (await freeSpaceIn(disk, directory, work)) - SPACE_STEP_BYTES,
    () => new Error(`${directory} has too little free space`),
  );
  for await (const block of blocks) {
    await take(block.length);
    yield block;
  }
}

/**
 * The free space in a directory; infinite if it is unknown. A report of 0 need not be true: some file systems of FUSE
 * never report more, and an overlay hides whose the reserve below it is. A write shows whether it is.
 */
export async function freeBytesIn(disk: Disk, directory: string): Promise<number> {
  // If the directory is gone or the disk is broken, the caller's next step reports that.
  const ask = (): Promise<number> =>
    disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY);
  const reportedBytes = await ask();
  if (reportedBytes > 0 || !(await canWrite(disk, join(directory, PROBE)))) return reportedBytes;
  // Somebody may have freed space since the first report. Then the write says nothing about a reserve.
  const laterBytes = await ask();
  if (laterBytes > 0) return laterBytes;
  const reservedBytes = (await disk.reservedBytes?.(directory).catch(() => 0)) ?? 0;
  return reservedBytes > 0 ? Math.max(0, reservedBytes - UNUSABLE_BYTES) : Number.POSITIVE_INFINITY;
}

async function canWrite(disk: Disk, path: string): Promise<boolean> {
  try {
    const file = await disk.open(path, 'create');
    await writeBlocks(file, [Buffer.alloc(PROBE_BYTES, 1)]).finally(() => file.close());
    return true;
  } catch {
    return false;
  } finally {
    await disk.removeTree(path).catch(() => {});
  }
}
