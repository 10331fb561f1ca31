/** Reads an old store as its LevelDB would, and verifies all that its format can prove. It changes no file. */
import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../../base/layout.js';
import {
  BUCKET_NAMES,
  BUCKET_PREFIXES,
  type BucketName,
  CONSISTENT_INDEX_KEY,
  LIVE_KEY,
  localKey,
  TERM_KEY,
} from '../buckets.js';
import { SUM_KEY } from '../checked-database.js';
import { type Database, type DatabaseDependencies, hasDatabases } from '../database.js';
import { BackendCorruptError, RecordCountError, RecordDamagedError } from '../errors.js';
import { formatOf, metadataMissing } from '../format.js';
import { DryRunDisk } from '../leveldb/dry-run.js';
import { decodeNumber } from '../numbers.js';
import { commitLimitsOf } from '../open-store.js';
import { PurgeTraces } from '../purges.js';
import { HEADER_BYTES, RecordChecksums, storedChecksum } from '../record-checksum.js';
import { prefixedRange, type SnapshotPosition } from '../scan.js';
import { SplitDatabase } from '../split-database.js';
import { BARE_FROM_KEY, FIRST_SPLIT_FORMAT, isBare } from './layout.js';
import { assertNotBehindPurge } from './leftovers.js';

const FIRST_FORMAT_WITH_CHECKSUMS = 2;

export interface RecordSink {
  /** The buffers are valid only during the call. */
  take(bucket: BucketName, key: Buffer, value: Buffer): void;
  /** Awaited after about each quarter of a megabyte. */
  pause?(): Promise<void>;
}

export interface OldStore extends SnapshotPosition {
  readonly format: number;
}

/**
 * Passes on each record, in ascending order.
 * @throws BackendCorruptError, BackendFormatError
 */
export async function readOldStore(
  path: string,
  dependencies: DatabaseDependencies,
  sink: RecordSink,
): Promise<OldStore> {
  const { disk, clock } = dependencies;
  const reader = hasDatabases(disk) ? disk : new DryRunDisk(disk, sink.pause);
  await using opened = new AsyncDisposableStack();
  const open = async (path: string): Promise<Database> =>
    opened.adopt(await reader.openDatabase({ path, cacheSizeBytes: 0 }, dependencies), (database) =>
      database.close(),
    );
  const revisions = await open(path);
  const format = await formatOf(path, revisions);
  if (format < FIRST_SPLIT_FORMAT) return await readRecords(revisions, format, sink);
  const metadataPath = join(path, METADATA_DIRECTORY);
  if (!(await disk.exists(metadataPath))) throw metadataMissing(path);
  const purges = new PurgeTraces(disk, path);
  const parts = { clock, purges, limits: commitLimitsOf({ path }) };
  const database = await SplitDatabase.open(revisions, await open(metadataPath), parts);
  await assertNotBehindPurge(database, purges);
  return await readRecords(database, format, sink);
}

async function readRecords(
  database: Pick<Database, 'getSync' | 'visitAll'>,
  format: number,
  sink: RecordSink,
): Promise<OldStore> {
  const checksums = new RecordChecksums();
  const hasChecksums = format >= FIRST_FORMAT_WITH_CHECKSUMS;
  const headerBytes = hasChecksums ? HEADER_BYTES : 0;
  const get = (key: Buffer): Buffer | undefined => {
    const stored = database.getSync(key);
    if (stored !== undefined && checksums.matchesFor(key, stored) !== hasChecksums)
      throw new RecordDamagedError(key[0] as number, key.subarray(1));
    return stored?.subarray(headerBytes);
  };
  const bareFrom = get(BARE_FROM_KEY);
  const mayBeBare = !hasChecksums || Boolean(bareFrom?.length);
  let count = 0;
  let sum = 0;
  for (const bucket of BUCKET_NAMES) {
    const prefix = BUCKET_PREFIXES[bucket];
    await database.visitAll(prefixedRange(bucket), (key, source, start, end) => {
      const isChecked = checksums.matches(prefix, key, 0, source, start, end);
      const isSound = isChecked
        ? hasChecksums
        : bucket === 'key'
          ? mayBeBare && isBare(source, start, end)
          : !hasChecksums;
      if (!isSound) throw new RecordDamagedError(prefix, key);
      if (bucket === 'key') count++;
      else if (isChecked) sum ^= storedChecksum(source, start);
      sink.take(bucket, key, source.subarray(isChecked ? start + HEADER_BYTES : start, end));
    });
  }
  if (sum !== (get(SUM_KEY)?.readInt32LE() ?? 0)) {
    throw new BackendCorruptError(
      'backend: a lease, user, member or setting is missing or outdated',
    );
  }
  if (hasChecksums && bareFrom === undefined) {
    const counted = decodeNumber(get(localKey(LIVE_KEY))?.subarray(0, 8));
    if (count !== counted) throw new RecordCountError(count, counted);
  }
  const numberOf = (key: Buffer): number =>
    decodeNumber(get(Buffer.concat([Buffer.of(BUCKET_PREFIXES.meta), key])));
  const consistentIndex = numberOf(CONSISTENT_INDEX_KEY);
  // A store of format 3 without checksums looks like format 0 if it has lost its format record, but has no index here.
  if (count > 0 && consistentIndex === 0)
    throw new BackendCorruptError('backend: the store has keys, but no consistent index');
  return { format, consistentIndex, term: numberOf(TERM_KEY) };
}
