import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import type { Disk } from '../disk.js';
import { FIRST_SPLIT_FORMAT, FORMAT_KEY } from './buckets.js';
import { type CheckProgress, checkDirectory, visitTables } from './leveldb/index.js';
import { decodeNumber } from './numbers.js';

/**
 * Verifies the tables of a store of any format, one of the revisions in each step. The store may be in use.
 * @throws BackendCorruptError
 */
export async function* checkStore(disk: Disk, path: string): AsyncGenerator<CheckProgress> {
  const metadataPath = join(path, METADATA_DIRECTORY);
  let format = 0;
  yield* checkDirectory(disk, path);
  const bounds = { from: FORMAT_KEY, below: Buffer.concat([FORMAT_KEY, Buffer.alloc(1)]) };
  await visitTables(disk, path, bounds, (_key, source, start) => {
    format = decodeNumber(source.subarray(start, start + 8));
  });
  if (format >= FIRST_SPLIT_FORMAT) for await (const _ of checkDirectory(disk, metadataPath));
}
