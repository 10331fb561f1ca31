/** Reads a bucket in another thread than the backend's, from its table files and without LevelDB. */
import { nodeDisk } from '../disk.js';
import { BUCKET_PREFIXES, type BucketName } from './buckets.js';
import { RecordDamagedError } from './errors.js';
import { type RecordVisitor, visitTables } from './leveldb/index.js';
import { HEADER_BYTES, isBare, RecordChecksums } from './record-checksum.js';
import { prefixedRange, type ScanRange } from './scan.js';

/**
 * Visits the records of a range in the table files of `folder`, in ascending order. They include everything
 * that was written before `Backend.writeTables` returned the folder, unless it was deleted meanwhile. After
 * each quarter of a megabyte it awaits `rest`, which can end the iteration with an error. Throws
 * BackendCorruptError.
 */
export async function visitFolder(
  folder: string,
  bucket: BucketName,
  range: ScanRange,
  visit: RecordVisitor,
  rest: () => Promise<void>,
): Promise<void> {
  const { gte, lt } = prefixedRange(bucket, range);
  const prefix = BUCKET_PREFIXES[bucket];
  const checksums = new RecordChecksums();
  const checked: RecordVisitor = (key, source, start, end) => {
    if (checksums.holds(prefix, key, 0, source, start, end))
      visit(key, source, start + HEADER_BYTES, end);
    else if (isBare(source, start, end)) visit(key, source, start, end);
    else throw new RecordDamagedError(prefix, key);
  };
  await visitTables(nodeDisk, folder, { from: gte, below: lt }, checked, rest);
}
