import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import { KVORUM_VERSION } from '../../base/version.js';
import type { Disk } from '../disk.js';
import { makeDurableDirectory } from '../make-directory.js';
import {
  BUCKET_PREFIXES,
  FORMAT_KEY,
  LOCAL_PREFIX,
  localKey,
  OLD_LOCAL_PREFIX,
} from './buckets.js';
import {
  BARE_FROM_KEY,
  CheckedDatabase,
  isSmall,
  SMALL_BUCKETS,
  SUM_KEY,
} from './checked-database.js';
import { LAST_KEY, NO_REVISION } from './commit-records.js';
import type { Database } from './database.js';
import { BackendCorruptError, BackendFormatError } from './errors.js';
import { decodeNumber, encodeNumber } from './numbers.js';
import { RecordChecksums, storedChecksum } from './record-checksum.js';
import { prefixedRange } from './scan.js';
import { SplitDatabase, type SplitDependencies } from './split-database.js';

/**
 * The format of a member's data that this version writes. Raise it by one if earlier versions would misread the data,
 * in this store or in a file next to it, and say here what has changed. From its first start with the new version, a
 * member cannot go back to them: they refuse a higher number than they know. Snapshots do not contain the number,
 * because they are in etcd's format. A refusal names the version that wrote the data, so a new
 * format needs a new version (`test/package/version.test.ts`).
 *
 * - 0: not stored; the data of versions before this number.
 * - 1: the number itself.
 * - 2: each record has a checksum (`record-checksum.ts`).
 * - 3: all but the revisions is in a second LevelDB, which also lists deleted revisions (`split-database.ts`).
 */
export const DATA_FORMAT = 3;
const FIRST_WITH_CHECKSUMS = 2;

/** A local record of earlier formats that has no use and no checksum. */
const MARK_KEY = localKey('mark');
const METADATA_PREFIXES = [
  OLD_LOCAL_PREFIX,
  LOCAL_PREFIX,
  ...SMALL_BUCKETS.map((bucket) => BUCKET_PREFIXES[bucket]),
];

type Pair = [key: Buffer, value: Buffer];

export interface FormatDependencies extends SplitDependencies {
  readonly disk: Disk;
  /** Opens or creates the database in a directory. */
  open(path: string): Promise<Database>;
}

/**
 * Opens a store in this version's format, or creates it. One of an earlier format is migrated.
 * @throws BackendFormatError for a later format; no record has changed then. BackendCorruptError
 */
export async function openInFormat(
  path: string,
  { disk, open, ...dependencies }: FormatDependencies,
): Promise<CheckedDatabase> {
  const revisions = await open(path);
  let metadata: Database | undefined;
  try {
    const format = await formatOf(path, revisions);
    const metadataPath = join(path, METADATA_DIRECTORY);
    if (format < DATA_FORMAT) await makeDurableDirectory(metadataPath, disk);
    else if (!(await disk.exists(metadataPath))) {
      throw new BackendCorruptError(`backend: ${metadataPath} is missing`);
    }
    metadata = await open(metadataPath);
    if (format < DATA_FORMAT) await migrate(path, format, revisions, metadata);
    const checked = new CheckedDatabase(
      await SplitDatabase.open(revisions, metadata, dependencies),
    );
    await checked.load();
    return checked;
  } catch (error) {
    await Promise.allSettled([metadata?.close()]);
    await revisions.close();
    throw error;
  }
}

async function formatOf(path: string, revisions: Database): Promise<number> {
  const stored = await recordsOf(revisions, [LOCAL_PREFIX]);
  const record = stored.find(([key]) => key.equals(FORMAT_KEY))?.[1];
  const format = decodeNumber(record?.subarray(0, 8));
  if (format <= DATA_FORMAT) return format;
  throw new BackendFormatError(
    `${path} needs kvorum ${record?.toString('utf8', 8)} or later; this is kvorum ${KVORUM_VERSION}, which cannot read data of format ${format}`,
  );
}

/**
 * Migrates a store, or creates an empty one. No revision is copied.
 *
 * 1. All other records are copied to the metadata, which is synced. After a crash this is repeated, and
 *    an earlier version can still open the store.
 * 2. The new format is stored, in a table of its own.
 *
 * The rest is done while the store is in use: `separateRevisions` deletes the originals, and
 * `addChecksums` rewrites the revisions that have no checksum.
 */
async function migrate(
  path: string,
  format: number,
  revisions: Database,
  metadata: Database,
): Promise<void> {
  const originals = (await recordsOf(revisions, METADATA_PREFIXES)).filter(
    ([key]) => !key.equals(FORMAT_KEY) && !key.equals(MARK_KEY),
  );
  const earlier = await recordsOf(metadata, METADATA_PREFIXES);
  const checksums = new RecordChecksums();
  const lacksChecksums = format < FIRST_WITH_CHECKSUMS;
  if (
    (lacksChecksums && originals.some(([key, value]) => checksums.holdsFor(key, value))) ||
    (originals.length === 0 && earlier.some(([key]) => !key.equals(LAST_KEY)))
  ) {
    throw new BackendCorruptError(`backend: the number of the format in ${path} is damaged`);
  }
  const batch = metadata.batch();
  for (const [key] of earlier) batch.del(key);
  batch.put(
    LAST_KEY,
    checksums.stored(LAST_KEY, (await revisions.lastKey(prefixedRange('key'))) ?? NO_REVISION),
  );
  for (const [key, value] of lacksChecksums ? withChecksums(originals) : originals) {
    batch.put(key, value);
  }
  await batch.write();
  await metadata.writeTables();
  await metadata.sync();
  const claim = revisions.batch();
  claim.put(FORMAT_KEY, Buffer.concat([encodeNumber(DATA_FORMAT), Buffer.from(KVORUM_VERSION)]));
  await claim.write();
  await revisions.writeTables();
  await revisions.sync();
}

/** The records of format 0 or 1 as format 2 has them. */
function withChecksums(records: readonly Pair[]): Pair[] {
  if (records.length === 0) return [];
  const checksums = new RecordChecksums();
  const checked = ([key, value]: Pair): Pair => [key, checksums.stored(key, value)];
  const converted = records.map(checked);
  let sum = 0;
  for (const [key, value] of converted) if (isSmall(key[0] as number)) sum ^= storedChecksum(value);
  const sumBytes = Buffer.alloc(4);
  sumBytes.writeInt32LE(sum);
  return [...converted, checked([SUM_KEY, sumBytes]), checked([BARE_FROM_KEY, Buffer.alloc(1)])];
}

async function recordsOf(database: Database, prefixes: number[]): Promise<Pair[]> {
  const records: Pair[] = [];
  for (const prefix of prefixes) {
    const gte = Buffer.from([prefix]);
    await database.visitAll({ gte, lt: Buffer.from([prefix + 1]) }, (key, source, start, end) => {
      records.push([Buffer.concat([gte, key]), Buffer.from(source.subarray(start, end))]);
    });
  }
  return records;
}
