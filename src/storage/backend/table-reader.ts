/** Reads a store from its table files, without LevelDB: in another thread or process than the backend's. */
import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import { type Disk, nodeDisk } from '../disk.js';
import { BUCKET_PREFIXES, FIRST_SPLIT_FORMAT, FORMAT_KEY } from './buckets.js';
import { DeletedKeys } from './deleted-keys.js';
import { RecordDamagedError } from './errors.js';
import {
  type CheckProgress,
  checkDirectory,
  type RecordVisitor,
  visitTables,
} from './leveldb/index.js';
import { decodeNumber } from './numbers.js';
import { HEADER_BYTES, isBare, RecordChecksums } from './record-checksum.js';
import { prefixedRange, type ScanRange } from './scan.js';

/** The tables of the key bucket. It can be passed to another thread. */
export interface TableDirectory {
  readonly path: string;
  /** The chunks of {@link DeletedKeys}. */
  readonly deleted: readonly Uint8Array[];
}

/**
 * Visits the records of a range of the key bucket, in ascending order. They include everything
 * that was written before `Backend.writeTables` returned the directory, unless it was deleted meanwhile. After
 * each quarter of a megabyte it awaits `rest`, which can end the iteration with an error. Throws
 * BackendCorruptError.
 */
export async function visitDirectory(
  { path, deleted }: TableDirectory,
  range: ScanRange,
  visit: RecordVisitor,
  rest: () => Promise<void>,
): Promise<void> {
  const { gte, lt } = prefixedRange('key', range);
  const prefix = BUCKET_PREFIXES.key;
  const checksums = new RecordChecksums();
  const checked: RecordVisitor = (key, source, start, end) => {
    if (checksums.holds(prefix, key, 0, source, start, end))
      visit(key, source, start + HEADER_BYTES, end);
    else if (isBare(source, start, end)) visit(key, source, start, end);
    else throw new RecordDamagedError(prefix, key);
  };
  const living = new DeletedKeys(deleted).skipping(checked);
  await visitTables(nodeDisk, path, { from: gte, below: lt }, living, rest);
}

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
