import { KVORUM_VERSION } from '../../base/version.js';
import { BUCKET_PREFIXES, LOCAL_PREFIX, localKey, OLD_LOCAL_PREFIX } from './buckets.js';
import { BARE_FROM_KEY, CheckedDatabase, SMALL_BUCKETS } from './checked-database.js';
import type { Database } from './database.js';
import { BackendCorruptError, BackendFormatError } from './errors.js';
import { decodeNumber, encodeNumber } from './numbers.js';
import { RecordChecksums } from './record-checksum.js';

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
 */
export const DATA_FORMAT = 2;

/** The local record with the number, followed by the version that has written it. It has no checksum. */
export const FORMAT_KEY = localKey('format');

/**
 * Opens a database in this version's format. One of an earlier format is converted in one batch, except
 * for its key bucket, whose records get their checksums later (`Backend.addChecksums`).
 * @throws BackendFormatError for a later format; no record has changed then. BackendCorruptError
 */
export async function openInFormat(
  path: string,
  open: () => Promise<Database>,
): Promise<CheckedDatabase> {
  let database = await open();
  try {
    if (await claimFormat(path, database)) {
      // A start reads from the tables, to which opening moves all records.
      await database.close();
      database = await open();
    }
    const checked = new CheckedDatabase(database);
    await checked.load();
    return checked;
  } catch (error) {
    await database.close();
    throw error;
  }
}

/** Returns whether records were converted. */
async function claimFormat(path: string, database: Database): Promise<boolean> {
  const stored = await recordsOf(database, [LOCAL_PREFIX]);
  const record = stored.find(([key]) => key.equals(FORMAT_KEY))?.[1];
  const format = decodeNumber(record?.subarray(0, 8));
  if (format > DATA_FORMAT) {
    throw new BackendFormatError(
      `${path} needs kvorum ${record?.toString('utf8', 8)} or later; this is kvorum ${KVORUM_VERSION}, which cannot read data of format ${format}`,
    );
  }
  if (format === DATA_FORMAT) return false;
  const prefixes = [OLD_LOCAL_PREFIX, ...SMALL_BUCKETS.map((bucket) => BUCKET_PREFIXES[bucket])];
  const records = [...stored, ...(await recordsOf(database, prefixes))].filter(
    ([key]) => !key.equals(FORMAT_KEY),
  );
  const checksums = new RecordChecksums();
  if (
    records.some(([key, value]) => checksums.holds(key[0] ?? 0, key, 1, value, 0, value.length))
  ) {
    throw new BackendCorruptError(`backend: the number of the format in ${path} is damaged`);
  }
  // The same batch takes the number as it is, and all other records with their checksums.
  const plain = database.batch();
  plain.put(FORMAT_KEY, Buffer.concat([encodeNumber(DATA_FORMAT), Buffer.from(KVORUM_VERSION)]));
  const batch = new CheckedDatabase(database).firstBatch(plain);
  for (const [key, value] of records) batch.put(key, value);
  if (records.length > 0) batch.put(BARE_FROM_KEY, Buffer.alloc(1));
  await batch.write();
  return records.length > 0;
}

async function recordsOf(database: Database, prefixes: number[]): Promise<[Buffer, Buffer][]> {
  const records: [Buffer, Buffer][] = [];
  for (const prefix of prefixes) {
    const gte = Buffer.from([prefix]);
    await database.visitAll({ gte, lt: Buffer.from([prefix + 1]) }, (key, source, start, end) => {
      records.push([Buffer.concat([gte, key]), Buffer.from(source.subarray(start, end))]);
    });
  }
  return records;
}
