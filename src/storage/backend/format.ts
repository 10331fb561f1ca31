import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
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
import type { StoreRange } from './key-value-store.js';
import { decodeNumber, encodeNumber } from './numbers.js';
import { PurgeTraces } from './purges.js';
import { RecordChecksums, storedChecksum } from './record-checksum.js';
import { prefixedRange } from './scan.js';
import { SplitDatabase, type SplitDependencies } from './split-database.js';

/**
 * The format of a member's data that this version writes. Raise it by one if earlier versions would misread the data,
 * in this store or in a file next to it, and say here what has changed. From its first start with the new version, a
 * member cannot go back to them: they refuse a higher number than they know. Snapshots do not contain the number,
 * because they are in etcd's format. A refusal names the first version that reads the data, so a new
 * format needs a new version (`test/package/version.test.ts`).
 *
 * - 0: not stored; the data of versions before this number.
 * - 1: the number itself.
 * - 2: each record has a checksum (`record-checksum.ts`).
 * - 3: all but the revisions is in a second LevelDB, which also lists deleted revisions (`split-database.ts`).
 */
export const DATA_FORMAT = 3;
/** The first version that reads it. */
export const FIRST_VERSION = '0.3.0';
const FIRST_WITH_CHECKSUMS = 2;
const RECORDS_PER_READ = 1000;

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
    if (format < DATA_FORMAT) await makeDurableDirectory(metadataPath, disk);
    else if (!(await disk.exists(metadataPath))) {
      throw new BackendCorruptError(`backend: ${metadataPath} is missing`);
    }
    metadata = await open(metadataPath);
    if (format < DATA_FORMAT) await migrate({ path, format, logger }, revisions, metadata);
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

/**
 * Migrates a store, or creates an empty one. No revision is copied.
 *
 * 1. All other records are copied to the metadata, which is synced. After a crash this is repeated, and
 *    an earlier version can still open the store.
 * 2. The new format is stored, in a table of its own.
 *
 * The rest is done while the store is in use: `removeOldMetadata` deletes the originals, and
 * `addChecksums` rewrites the revisions that have no checksum.
 */
async function migrate(
  { path, format, logger }: { path: string; format: number; logger: Logger },
  revisions: Database,
  metadata: Database,
): Promise<void> {
  const checksums = new RecordChecksums();
  const lacksChecksums = format < FIRST_WITH_CHECKSUMS;
  const damage = new BackendCorruptError(`backend: the number of the format in ${path} is damaged`);
  let hasOriginals = false;
  for await (const pairs of originalsIn(revisions)) {
    if (lacksChecksums && pairs.some(([key, value]) => checksums.holdsFor(key, value)))
      throw damage;
    hasOriginals ||= pairs.length > 0;
    if (hasOriginals && !lacksChecksums) break;
  }
  for await (const earlier of recordsIn(metadata, METADATA_PREFIXES)) {
    if (!hasOriginals && earlier.some(([key]) => !key.equals(LAST_KEY))) throw damage;
    const batch = metadata.batch();
    for (const [key] of earlier) batch.del(key);
    await batch.write();
  }
  const originals = originalsIn(revisions);
  for await (const pairs of lacksChecksums && hasOriginals ? withChecksums(originals) : originals) {
    await putAll(metadata, pairs);
  }
  const lastKey = (await revisions.lastKey(prefixedRange('key'))) ?? NO_REVISION;
  await putAll(metadata, [[LAST_KEY, checksums.stored(LAST_KEY, lastKey)]]);
  await metadata.writeTables();
  await metadata.sync();
  if (hasOriginals) {
    logger.warn(
      `migrating the store to data format ${DATA_FORMAT}: from now on, versions before ${FIRST_VERSION} refuse it, and there is no way back`,
      { path, 'from-format': format, 'to-format': DATA_FORMAT },
    );
  }
  const claim = Buffer.concat([encodeNumber(DATA_FORMAT), Buffer.from(FIRST_VERSION)]);
  await putAll(revisions, [[FORMAT_KEY, claim]]);
  await revisions.writeTables();
  await revisions.sync();
}

async function putAll(database: Database, pairs: readonly Pair[]): Promise<void> {
  const batch = database.batch();
  for (const [key, value] of pairs) batch.put(key, value);
  await batch.write();
}

async function* originalsIn(revisions: Database): AsyncGenerator<Pair[]> {
  for await (const pairs of recordsIn(revisions, METADATA_PREFIXES)) {
    yield pairs.filter(([key]) => !key.equals(FORMAT_KEY) && !key.equals(MARK_KEY));
  }
}

/** The records of format 0 or 1 as format 2 has them. */
async function* withChecksums(records: AsyncIterable<Pair[]>): AsyncGenerator<Pair[]> {
  const checksums = new RecordChecksums();
  const checked = ([key, value]: Pair): Pair => [key, checksums.stored(key, value)];
  let sum = 0;
  for await (const pairs of records) {
    const converted = pairs.map(checked);
    for (const [key, value] of converted)
      if (isSmall(key[0] as number)) sum ^= storedChecksum(value);
    yield converted;
  }
  const sumBytes = Buffer.alloc(4);
  sumBytes.writeInt32LE(sum);
  yield [checked([SUM_KEY, sumBytes]), checked([BARE_FROM_KEY, Buffer.alloc(1)])];
}

/** In parts, because a store can have a million leases. */
async function* recordsIn(database: Database, prefixes: number[]): AsyncGenerator<Pair[]> {
  for (const prefix of prefixes) {
    const range = rangeOf(prefix);
    // A view does not verify the checksums of tables.
    await database.visitAll(range, () => {});
    const view = database.view(range);
    try {
      for (;;) {
        const pairs = await view.nextv(RECORDS_PER_READ);
        if (pairs.length === 0) break;
        yield pairs;
      }
    } finally {
      await view.close();
    }
  }
}

const rangeOf = (prefix: number): StoreRange => ({
  gte: Buffer.from([prefix]),
  lt: Buffer.from([prefix + 1]),
});
