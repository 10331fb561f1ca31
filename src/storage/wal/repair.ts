/** Removes an incomplete record at the end of a WAL. */
import { join } from 'node:path';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Disk } from '../disk.js';
import { promised } from '../disk.js';
import { freeSpaceIn } from '../free-bytes.js';
import { WalDirectoryError, WalTornError } from './errors.js';
import { readRecords } from './record-reader.js';
import { listSegments } from './segments.js';

const COPY_SUFFIX = '.broken';
const COPY_CHUNK_BYTES = 1 << 18;
const ZEROS = Buffer.alloc(COPY_CHUNK_BYTES);

/**
 * Repairs the last segment if it ends with an incomplete record: the file is copied to `<name>.broken`, if there is
 * free space, and truncated after the last complete record. Resolves to whether anything was removed. If the damage was not
 * caused by an interrupted write, throws WalCorruptError and leaves the files unchanged.
 */
export async function repairWal(disk: Disk, directory: string, logger: Logger): Promise<boolean> {
  const last = (await listSegments(disk, directory)).at(-1);
  if (last === undefined)
    throw new WalDirectoryError(`wal: no segment files found: in ${directory}`);
  try {
    await readRecords(disk, [last], () => {});
    return false;
  } catch (error) {
    if (!(error instanceof WalTornError)) throw error;
    logger.warn('repairing a torn WAL segment', { path: last.path, offset: error.offset });
    await keepCopy(disk, directory, last.path, logger);
    await using file = await disk.open(last.path, 'write');
    await file.truncate(error.offset);
    await promised((done) => file.sync(done));
    await disk.syncDirectory(directory);
    logger.info('repaired', { path: last.path });
    return true;
  }
}

/**
 * A full disk is often why the record is incomplete, so the repair must not need more than there is. Any kill
 * can tear a write, so the copy replaces those of earlier repairs.
 */
async function keepCopy(
  disk: Disk,
  directory: string,
  path: string,
  logger: Logger,
): Promise<void> {
  const copy = path + COPY_SUFFIX;
  try {
    for (const name of await disk.readDirectory(directory)) {
      if (name.endsWith(`.wal${COPY_SUFFIX}`)) await disk.remove(join(directory, name));
    }
    if ((await freeSpaceIn(disk, directory, 'optional')) < (await disk.fileSizeBytes(path))) {
      throw new Error('too little free space');
    }
    await copyFile(disk, path, copy);
  } catch (error) {
    logger.warn('no copy of the torn WAL segment is kept', { path, error: errorText(error) });
    await disk.removeTree(copy);
  }
}

async function copyFile(disk: Disk, from: string, to: string): Promise<void> {
  await using source = await disk.open(from, 'read');
  await using target = await disk.open(to, 'create');
  const chunk = Buffer.allocUnsafeSlow(COPY_CHUNK_BYTES);
  for (let position = 0; ;) {
    const count = await source.read(chunk, 0, chunk.length, position);
    if (count === 0) break;
    const at = position;
    position += count;
    // Most of a segment is often a hole.
    if (chunk.subarray(0, count).equals(ZEROS.subarray(0, count))) continue;
    await promised((done) => target.write(chunk, count, at, done));
  }
  await target.truncate(await source.sizeBytes());
  await promised((done) => target.sync(done));
}
