import { type Clock, nextTurn } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { formatId } from '../../membership/index.js';
import type { ConfState } from '../../raft/index.js';
import {
  Backend,
  BUCKET_NAMES,
  Bucket,
  type BucketName,
  CONSISTENT_INDEX_KEY,
  TERM_KEY,
} from '../../storage/backend/index.js';
import { type BoltBucket, BoltFile } from '../../storage/bolt/index.js';
import type { Disk } from '../../storage/disk.js';
import { CONF_STATE_KEY, confStateJson } from '../state/conf-state.js';
import { SnapshotRefusedError } from './errors.js';

/** The expected position of a database's state. */
export interface ExpectedPosition {
  /** The expected consistent index. */
  readonly index: number;
  /** The term of that entry; 0 if only the database could contain it, which databases of etcd 3.4 do not. */
  readonly term: number;
  /**
   * The configuration at that entry. It replaces the one in the database, which may be outdated: etcd does
   * not read it, and a restore leaves that of the old cluster there.
   */
  readonly confState?: ConfState | undefined;
}

export interface ConvertDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Abort it to cancel the conversion. */
  readonly signal?: AbortSignal;
  /**
   * Throws if a pair does not belong in the `key` bucket. This check is needed because bbolt's pages have no
   * checksums.
   */
  readonly checkRecord?: (key: Buffer, value: Buffer) => void;
  /** Rejects if the disk has no free space for so many more bytes. */
  readonly takeSpace?: (sizeBytes: number) => Promise<void>;
  /** Reports how much of the file's data has been copied. The file is slightly larger than its data. */
  readonly onProgress?: (copiedBytes: number, fileBytes: number) => void;
}

/** A small cache is enough: the new store is written once and closed without being read. */
const CACHE_BYTES = 1 << 20;
/** The store is useless until it is complete, so commits are rare. */
const BATCH_LIMIT = knob('convert.BATCH_LIMIT', 100_000, [2]);
const MAX_UNFLUSHED_BYTES = knob('convert.MAX_UNFLUSHED_BYTES', 1 << 20, [200, 1000, 4000]);

/** About a millisecond of work. */
const PAIRS_PER_TURN = knob('convert.PAIRS_PER_TURN', 500, [1, 7]);

const isBucketName = (name: string): name is BucketName =>
  BUCKET_NAMES.some((known) => known === name);

/**
 * Converts the bbolt file `databasePath` to a new backend in `directory`, which is durable and closed
 * afterwards. Processes about a page at a time, so other work can continue. Throws BoltCorruptError,
 * SnapshotRefusedError if the file does not have the `expected` state, or the disk's errors; the content of
 * `directory` is unusable then.
 */
export async function convertDatabase(
  databasePath: string,
  directory: string,
  expected: Partial<ExpectedPosition>,
  dependencies: ConvertDependencies,
): Promise<void> {
  const { disk, clock, logger } = dependencies;
  await using file = await disk.open(databasePath, 'read');
  const bolt = await BoltFile.open(file);
  await using backend = await Backend.open(
    {
      path: directory,
      cacheSizeBytes: CACHE_BYTES,
      batchLimit: BATCH_LIMIT.value,
      maxUnflushedBytes: MAX_UNFLUSHED_BYTES.value,
    },
    { clock, logger, disk },
  );
  const meta = new MetaPosition();
  const target = { backend, meta, fileBytes: bolt.sizeBytes, copiedBytes: 0 };
  for (const bucket of await bolt.buckets()) {
    if (isBucketName(bucket.name)) await copyBucket(bucket, bucket.name, target, dependencies);
    else logger.warn('ignored an unknown bucket of a snapshot', { bucket: bucket.name });
  }
  if (meta.index !== (expected.index ?? meta.index)) {
    throw new SnapshotRefusedError(
      `the database holds the state after entry ${meta.index}, not ${expected.index}`,
    );
  }
  if (expected.confState !== undefined) {
    backend.put(Bucket.meta, CONF_STATE_KEY, confStateJson(expected.confState));
    forgetRemovals(backend, expected.confState);
  }
  backend.closeEntry(meta.index, expected.term || meta.term);
  await backend.sync();
}

/**
 * A member in the configuration was not removed. A restore by etcd 3.4 leaves the removed ids of the old
 * cluster in the database, and its initial members have their old ids again. etcd 3.4 and 3.5 do not read them.
 */
function forgetRemovals(backend: Backend, { voters, learners }: ConfState): void {
  for (const id of [...voters, ...learners]) {
    backend.delete(Bucket.membersRemoved, Buffer.from(formatId(id)));
  }
}

interface CopyTarget {
  readonly backend: Backend;
  readonly meta: MetaPosition;
  readonly fileBytes: number;
  copiedBytes: number;
}

/**
 * The position stored in the meta bucket. The backend writes these records itself, so they are not copied.
 */
class MetaPosition {
  index = 0;
  term = 0;

  /** Returns true if the record is one of the two. */
  take(key: Buffer, value: Buffer): boolean {
    if (key.equals(CONSISTENT_INDEX_KEY)) this.index = readPosition(value);
    else if (key.equals(TERM_KEY)) this.term = readPosition(value);
    else return false;
    return true;
  }
}

/** Reads a u64. Throws SnapshotRefusedError if the value has another format. */
export function readPosition(value: Buffer): number {
  if (value.length !== 8)
    throw new SnapshotRefusedError('the meta bucket contains no valid position');
  return Number(value.readBigUInt64BE(0));
}

async function copyBucket(
  bucket: BoltBucket,
  name: BucketName,
  target: CopyTarget,
  { clock, signal, checkRecord, takeSpace, onProgress }: ConvertDependencies,
): Promise<void> {
  const { backend, meta } = target;
  let untilPause = PAIRS_PER_TURN.value;
  for await (const batch of bucket.scan()) {
    await takeSpace?.(batch.reduce((sum, [key, value]) => sum + key.length + value.length, 0));
    signal?.throwIfAborted();
    if (backend.failure !== undefined) throw backend.failure;
    for (const [key, value] of batch) {
      if (name === 'meta' && meta.take(key, value)) continue;
      if (name === 'key') checkRecord?.(key, value);
      backend.put(name, key, value);
      target.copiedBytes += key.length + value.length;
    }
    onProgress?.(target.copiedBytes, target.fileBytes);
    backend.closeGroup();
    if (backend.isFull) await backend.whenNotFull();
    untilPause -= batch.length;
    if (untilPause > 0) continue;
    // Pages that were read ahead arrive without a pause, so pause explicitly.
    await nextTurn(clock);
    untilPause = PAIRS_PER_TURN.value;
  }
}
