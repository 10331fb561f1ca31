import { join } from 'node:path';
import type { Disk } from './disk.js';
import { writeBlocks } from './write-blocks.js';

const PROBE = 'free-space.probe';
/** More than a file system keeps in an inode. */
const PROBE_BYTES = 64 << 10;

/**
 * The free space in a directory; infinite if it is unknown. Some file systems, such as ramfs and many of FUSE,
 * always report 0. A write shows whether that is true.
 */
export async function freeBytesIn(disk: Disk, directory: string): Promise<number> {
  // If the directory is gone or the disk is broken, the caller's next step reports that.
  const reportedBytes = await disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY);
  if (reportedBytes > 0) return reportedBytes;
  const path = join(directory, PROBE);
  try {
    const file = await disk.open(path, 'create');
    await writeBlocks(file, [Buffer.alloc(PROBE_BYTES, 1)]).finally(() => file.close());
    return Number.POSITIVE_INFINITY;
  } catch {
    return 0;
  } finally {
    await disk.removeTree(path).catch(() => {});
  }
}
