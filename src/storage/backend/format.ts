import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import { KVORUM_VERSION } from '../../base/version.js';
import type { Disk } from '../disk.js';
import { makeDurableDirectory } from '../make-directory.js';
import { FORMAT_KEY, LOCAL_PREFIX } from './buckets.js';
import { CheckedDatabase } from './checked-database.js';
import { LAST_KEY, NO_REVISION } from './commit-records.js';
import type { Database } from './database.js';
import { BackendCorruptError, BackendFormatError } from './errors.js';
import { FIRST_KEY } from './level-store.js';
import { decodeNumber, encodeNumber } from './numbers.js';
import { assertNotOneDatabase, OldStoreError } from './old-store/layout.js';
import { removeOldMetadata, settleBareRecords } from './old-store/leftovers.js';
import { PurgeTraces } from './purges.js';
import { RecordChecksums } from './record-checksum.js';
import { SplitDatabase, type SplitDependencies } from './split-database.js';

/**
 * The format of a member's data that this version writes. Raise it by one if earlier versions would misread the data,
 * in this store or in a file next to it. From its first start with the new version, a
 * member cannot go back to them: they refuse a higher number than they know. Snapshots do not contain the number,
 * because they are in etcd's format. A refusal names the first version that reads the data, so a new
 * format needs a new version (`test/package/version.test.ts`), and `old-store/` must learn to read the old one.
 */
export const DATA_FORMAT = 3;
/** The first version that reads it. */
export const FIRST_VERSION = '0.3.0';

export interface FormatDependencies extends SplitDependencies {
  readonly disk: Disk;
  /** Opens or creates the database in a directory. */
  open(path: string): Promise<Database>;
}

const LOCAL_RECORDS = { gte: Buffer.of(LOCAL_PREFIX), lt: Buffer.of(LOCAL_PREFIX + 1) };

/**
 * Opens a store in this version's format, or creates it.
 * @throws OldStoreError or BackendFormatError for another format; no record has changed then. BackendCorruptError
 */
export async function openInFormat(
  path: string,
  { disk, open, ...dependencies }: FormatDependencies,
): Promise<CheckedDatabase> {
  await assertNotOneDatabase(disk, path);
  const revisions = await open(path);
  let metadata: Database | undefined;
  try {
    const metadataPath = join(path, METADATA_DIRECTORY);
    const isNew = (await formatOf(path, revisions)) < DATA_FORMAT;
    if (isNew) {
      await revisions.visitAll({ gte: FIRST_KEY, lt: LOCAL_RECORDS.gte }, () => {
        throw new OldStoreError(path);
      });
      await makeDurableDirectory(metadataPath, disk);
    } else if (!(await disk.exists(metadataPath))) throw metadataMissing(path);
    metadata = await open(metadataPath);
    if (isNew) await create(path, revisions, metadata);
    const purges = new PurgeTraces(disk, path);
    const split = await SplitDatabase.open(revisions, metadata, { ...dependencies, purges });
    await settleBareRecords(path, split, { disk, purges });
    const checked = new CheckedDatabase(split);
    await checked.load(await purges.readMark());
    await removeOldMetadata(split);
    return checked;
  } catch (error) {
    await Promise.allSettled([metadata?.close()]);
    await revisions.close();
    throw error;
  }
}

export const metadataMissing = (path: string): Error =>
  new BackendCorruptError(`backend: ${join(path, METADATA_DIRECTORY)} is missing`);

/** The format comes last, in a table of its own. After a crash before that, this is repeated. */
async function create(path: string, revisions: Database, metadata: Database): Promise<void> {
  await metadata.visitAll({ gte: FIRST_KEY, lt: LOCAL_RECORDS.gte }, () => {
    throw new BackendCorruptError(`backend: the number of the format in ${path} is damaged`);
  });
  const format = Buffer.concat([encodeNumber(DATA_FORMAT), Buffer.from(FIRST_VERSION)]);
  for (const [database, key, value] of [
    [metadata, LAST_KEY, new RecordChecksums().stored(LAST_KEY, NO_REVISION)],
    [revisions, FORMAT_KEY, format],
  ] as const) {
    const batch = database.batch();
    batch.put(key, value);
    await batch.write();
    await database.writeTables();
    await database.sync();
  }
}

/** 0 if none is stored. @throws BackendFormatError for a later format */
export async function formatOf(path: string, part: Pick<Database, 'visitAll'>): Promise<number> {
  const records: Buffer[] = [];
  await part.visitAll(LOCAL_RECORDS, (key, source, start, end) => {
    if (FORMAT_KEY.subarray(1).equals(key)) records.push(Buffer.from(source.subarray(start, end)));
  });
  const [record] = records;
  const format = decodeNumber(record?.subarray(0, 8));
  if (format <= DATA_FORMAT) return format;
  throw new BackendFormatError(
    `${path} needs kvorum ${record?.toString('utf8', 8)} or later; this is kvorum ${KVORUM_VERSION}, which cannot read data of format ${format}`,
  );
}
