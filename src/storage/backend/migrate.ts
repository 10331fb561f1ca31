/** Gives the metadata of data formats 0 to 2 a LevelDB of its own. */
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import {
  BUCKET_PREFIXES,
  FORMAT_KEY,
  LOCAL_PREFIX,
  localKey,
  OLD_LOCAL_PREFIX,
} from './buckets.js';
import { BARE_FROM_KEY, isSmall, SMALL_BUCKETS, SUM_KEY } from './checked-database.js';
import { LAST_KEY, NO_REVISION } from './commit-records.js';
import type { Database } from './database.js';
import { BackendCorruptError } from './errors.js';
import type { StoreRange } from './key-value-store.js';
import { encodeNumber } from './numbers.js';
import { RecordChecksums, storedChecksum } from './record-checksum.js';
import { prefixedRange } from './scan.js';

const RECORDS_PER_READ = knob('migrate.RECORDS_PER_READ', 1000, [2]);

/** A local record of earlier formats that has no use and no checksum. */
const MARK_KEY = localKey('mark');
const METADATA_PREFIXES = [
  OLD_LOCAL_PREFIX,
  LOCAL_PREFIX,
  ...SMALL_BUCKETS.map((bucket) => BUCKET_PREFIXES[bucket]),
];

type Pair = [key: Buffer, value: Buffer];

interface Migration {
  readonly path: string;
  readonly format: number;
  readonly lacksChecksums: boolean;
  /** The new format, and the first version that reads it. */
  readonly to: { readonly format: number; readonly version: string };
  readonly logger: Logger;
}

/**
 * Migrates a store, or creates an empty one. No revision is copied.
 *
 * 1. All other records are copied to the metadata, which is synced. After a crash this is repeated, and
 *    the version that wrote it can still open the store.
 * 2. The new format is stored, in a table of its own.
 *
 * The rest is done while the store is in use: `removeOldMetadata` deletes the originals, and
 * `addChecksums` rewrites the revisions that have no checksum.
 */
export async function migrate(
  { path, format, lacksChecksums, to, logger }: Migration,
  revisions: Database,
  metadata: Database,
): Promise<void> {
  const checksums = new RecordChecksums();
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
      `migrating the store to data format ${to.format}: from now on, versions before ${to.version} refuse it, and there is no way back`,
      { path, 'from-format': format, 'to-format': to.format },
    );
  }
  const claim = Buffer.concat([encodeNumber(to.format), Buffer.from(to.version)]);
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
        const pairs = await view.nextv(RECORDS_PER_READ.value);
        if (pairs.length === 0) break;
        yield pairs;
      }
    } finally {
      await view.close();
    }
  }
}

export const rangeOf = (prefix: number): StoreRange => ({
  gte: Buffer.from([prefix]),
  lt: Buffer.from([prefix + 1]),
});
