import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { KVORUM_VERSION } from '../../base/version.js';
import type { Disk } from '../disk.js';
import { makeDurableDirectory } from '../make-directory.js';
import { FORMAT_KEY, LOCAL_PREFIX } from './buckets.js';
import { CheckedDatabase } from './checked-database.js';
import type { Database } from './database.js';
import { BackendCorruptError, BackendFormatError } from './errors.js';
import { rangeOf } from './migrate.js';
import { decodeNumber } from './numbers.js';
import { OLD_LAYOUTS } from './old-layouts.js';
import { PurgeTraces } from './purges.js';
import { SplitDatabase, type SplitDependencies } from './split-database.js';

/**
 * The format of a member's data that this version writes. Raise it by one if earlier versions would misread the data,
 * in this store or in a file next to it, and say here what has changed. From its first start with the new version, a
 * member cannot go back to them: they refuse a higher number than they know. Snapshots do not contain the number,
 * because they are in etcd's format. A refusal names the first version that reads the data, so a new
 * format needs a new version (`test/package/version.test.ts`), and the old one a row in `old-layouts.ts`.
 *
 * - 0: not stored; the data of versions before this number.
 * - 1: the number itself.
 * - 2: each record has a checksum (`record-checksum.ts`).
 * - 3: all but the revisions is in a second LevelDB, which also lists deleted revisions (`split-database.ts`).
 */
export const DATA_FORMAT = 3;
/** The first version that reads it. */
export const FIRST_VERSION = '0.3.0';

export interface FormatDependencies extends SplitDependencies {
  readonly disk: Disk;
  readonly logger: Logger;
  /** Opens or creates the database in a directory. */
  open(path: string): Promise<Database>;
}

/**
 * Opens a store in this version's format, or creates it. One of an earlier format is migrated.
 * @throws BackendFormatError for a later format; no record has changed then. BackendCorruptError
 */
export async function openInFormat(
  path: string,
  { disk, logger, open, ...dependencies }: FormatDependencies,
): Promise<CheckedDatabase> {
  const revisions = await open(path);
  let metadata: Database | undefined;
  try {
    const format = await formatOf(path, revisions);
    const metadataPath = join(path, METADATA_DIRECTORY);
    const { oneDatabase, bareRecords } = OLD_LAYOUTS;
    if (oneDatabase.isIn(format)) await makeDurableDirectory(metadataPath, disk);
    else if (!(await disk.exists(metadataPath))) {
      throw new BackendCorruptError(`backend: ${metadataPath} is missing`);
    }
    metadata = await open(metadataPath);
    if (oneDatabase.isIn(format)) {
      const to = { format: DATA_FORMAT, version: FIRST_VERSION };
      const lacksChecksums = bareRecords.isIn(format);
      await oneDatabase.repair({ path, format, lacksChecksums, to, logger }, revisions, metadata);
    }
    const purges = new PurgeTraces(disk, path);
    const checked = new CheckedDatabase(
      await SplitDatabase.open(revisions, metadata, { ...dependencies, purges }),
    );
    await checked.load(await purges.readMark());
    return checked;
  } catch (error) {
    await Promise.allSettled([metadata?.close()]);
    await revisions.close();
    throw error;
  }
}

async function formatOf(path: string, revisions: Database): Promise<number> {
  const records: Buffer[] = [];
  await revisions.visitAll(rangeOf(LOCAL_PREFIX), (key, source, start, end) => {
    if (FORMAT_KEY.subarray(1).equals(key)) records.push(Buffer.from(source.subarray(start, end)));
  });
  const [record] = records;
  const format = decodeNumber(record?.subarray(0, 8));
  if (format <= DATA_FORMAT) return format;
  throw new BackendFormatError(
    `${path} needs kvorum ${record?.toString('utf8', 8)} or later; this is kvorum ${KVORUM_VERSION}, which cannot read data of format ${format}`,
  );
}
