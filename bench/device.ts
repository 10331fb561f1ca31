import { execFile } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
/** Linux's Documentation/block/stat.rst. */
const WRITE_SECTORS_FIELD = 6;
const SECTOR_BYTES = 512;

/**
 * What all processes have written to the block device under a directory so far, after a sync; NaN without a device.
 * `write_bytes` of a process would count a whole large folio for each page that it changes.
 */
export async function deviceWrittenBytes(directory: string): Promise<number> {
  await run('sync', ['--file-system', directory]);
  const { dev } = statSync(directory);
  const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >> 12) & 0xfff00)];
  const path = `/sys/dev/block/${major}:${minor}/stat`;
  if (!existsSync(path)) return Number.NaN;
  return Number(readFileSync(path, 'utf8').trim().split(/\s+/)[WRITE_SECTORS_FIELD]) * SECTOR_BYTES;
}

/** The size of a data directory without its write-ahead log. Starting `du` would stall a load in this process. */
export async function storeMegabytes(path: string): Promise<number> {
  try {
    const stats = await stat(path);
    if (!stats.isDirectory()) return stats.size / 1e6;
    let megabytes = 0;
    for (const name of await readdir(path)) {
      if (name !== 'wal') megabytes += await storeMegabytes(join(path, name));
    }
    return megabytes;
  } catch (error) {
    // A merge has removed it meanwhile.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0;
    throw error;
  }
}

/** Drops the files of a directory from the page cache. No process may have them mapped. */
export async function evictFromPageCache(directory: string): Promise<void> {
  // The kernel keeps dirty pages.
  await run('sync', ['--file-system', directory]);
  const evict = ['dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none'];
  const { stderr } = await run('find', [directory, '-type', 'f', '-exec', ...evict, ';']);
  if (stderr !== '') throw new Error(stderr);
}
