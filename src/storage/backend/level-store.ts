/** Opens LevelDB, and describes its methods that abstract-level does not have. */

import { Level } from 'level';
import { errorText } from '../../base/errors.js';
import { replaceAliasInError } from '../anchors.js';
import type { Disk, PinnedDirectory } from '../disk.js';
import { reserveDirectory } from '../file-locks.js';
import { type DatabaseOptions, MAX_TABLE_BYTES } from './database.js';
import { BackendCorruptError, BackendError, BackendLockedError } from './errors.js';
import type { StoreRange, StoreView } from './key-value-store.js';
import { BATCH_BYTES } from './scan.js';

/**
 * Methods of LevelDB that abstract-level does not have. On Node.js, `level` is classic-level, which provides
 * them.
 */
interface RangeMethods {
  /** Approximate size of the range [start, end) in the table files. */
  approximateSize(start: Buffer, end: Buffer): Promise<number>;
  /** Rewrites the tables of [start, end) without deleted data. */
  compactRange(start: Buffer, end: Buffer): Promise<void>;
}

export type LevelStore = Level<Buffer, Buffer> &
  RangeMethods & {
    /** Throws an error of this store, with the path that the operator knows. */
    rethrow(error: unknown): never;
  };

type PinningDisk = Pick<Disk, 'pin'>;

/**
 * LevelDB maps up to 1,000 tables and closes their files. That is enough for 4 GiB in tables of one memtable each. It
 * keeps further ones open within a fifth of the process's limit.
 */
const MAX_OPEN_TABLES = 2500;
/** Keys before and after all records. */
export const FIRST_KEY = Buffer.from([0]);
export const BEYOND_LAST_KEY = Buffer.from([0xff]);

/**
 * Opens a database, or creates it. With `mustExist`, fails instead of creating one: LevelDB takes any error while it
 * looks for a database as "there is none", and would then delete all tables. Throws {@link BackendLockedError},
 * {@link BackendCorruptError} or {@link BackendError}.
 */
export async function openLevel(
  options: DatabaseOptions,
  { mustExist = false, disk = {} }: { mustExist?: boolean; disk?: PinningDisk } = {},
): Promise<LevelStore> {
  const { path, release } = await reserve(options.path, disk);
  const store = new Level<Buffer, Buffer>(path, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    createIfMissing: !mustExist,
    cacheSize: options.cacheSizeBytes,
    // For an option that is undefined, the binding uses uninitialized memory, not its default.
    writeBufferSize: options.memtableBytes ?? 4 << 20,
    maxFileSize: options.tableBytes ?? MAX_TABLE_BYTES,
    maxOpenFiles: MAX_OPEN_TABLES,
    // The quota limits the stored size, which should reflect the size of the data.
    compression: false,
  });
  try {
    await store.open();
  } catch (error) {
    await release();
    throw openError(options.path, replaceAliasInError(error, path, options.path));
  }
  if (!hasRangeMethods(store)) throw new BackendError('level is not backed by classic-level');
  const close = store.close.bind(store);
  let released: Promise<void> | undefined;
  return Object.assign(store, {
    async close(): Promise<void> {
      await close();
      released ??= release();
      await released;
    },
    rethrow(error: unknown): never {
      throw replaceAliasInError(error, path, options.path);
    },
  });
}

/**
 * The records of a range at this moment.
 *
 * LevelDB 1.20 must not merge tables while there is a snapshot of an earlier state. It then keeps a deletion and the
 * deleted record, may place them in two tables, and later moves only the first one, so that the record is back. An
 * iterator of its binding holds such a snapshot until it is closed. So this one is created from a snapshot that ends at
 * once: what it reads does not need it, because an iterator keeps the files that existed when it was created.
 */
export function openView(store: LevelStore, range: StoreRange): StoreView {
  const snapshot = store.snapshot();
  try {
    // The binding would refuse to read after the snapshot has been closed, if these methods counted its users.
    const uncounted: typeof snapshot = Object.create(snapshot, {
      ref: { value() {} },
      unref: { value() {} },
    });
    const options = { ...range, highWaterMarkBytes: BATCH_BYTES.value };
    return store.iterator({ ...options, snapshot: uncounted });
  } finally {
    // This releases LevelDB's snapshot before it returns.
    void snapshot.close();
  }
}

/**
 * Throws {@link BackendLockedError} if the database is open elsewhere, without changing any of its files. It
 * tries to open the database with an option that fails if it exists; before that, LevelDB takes its lock, and
 * releases it again.
 */
export async function assertUnlocked(directory: string, disk: PinningDisk = {}): Promise<void> {
  const { path, release } = await reserve(directory, disk);
  const probe = new Level<Buffer, Buffer>(path, { errorIfExists: true, createIfMissing: false });
  try {
    await probe.open();
    await probe.close();
  } catch (error) {
    if (causeCode(error) === 'LEVEL_LOCKED')
      throw openError(directory, replaceAliasInError(error, path, directory));
  } finally {
    await release();
  }
}

/**
 * LevelDB itself would refuse to open a database twice in one process, but release its lock in doing so. Then another
 * process could write to the open database.
 *
 * Its own threads create and delete files by path at any time, so it gets a path that follows the directory.
 */
async function reserve(path: string, disk: PinningDisk): Promise<PinnedDirectory> {
  const endReservation = await reserveDirectory(path);
  if (endReservation === undefined)
    throw new BackendLockedError(`backend: ${path} is in use by this process`);
  try {
    const pinned = await disk.pin?.(path);
    const release = async (): Promise<void> => {
      endReservation();
      await pinned?.release();
    };
    return { path: pinned?.path ?? path, release };
  } catch (error) {
    endReservation();
    throw error;
  }
}

function hasRangeMethods(
  store: Level<Buffer, Buffer>,
): store is Level<Buffer, Buffer> & RangeMethods {
  return 'approximateSize' in store && 'compactRange' in store;
}

function openError(path: string, error: unknown): BackendError {
  const code = causeCode(error);
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const reason = errorText(cause);
  if (code === 'LEVEL_LOCKED') {
    // ENOLCK does not mean that another process holds the lock.
    const problem = reason.includes('No locks available')
      ? 'is on a file system that cannot lock files, such as NFS without its lock service'
      : 'is in use by another process';
    return new BackendLockedError(`backend: ${path} ${problem}: ${reason}`, { cause: error });
  }
  if (code === 'LEVEL_CORRUPTION') {
    return new BackendCorruptError(`backend: ${path} is damaged: ${reason}`, { cause: error });
  }
  return new BackendError(`backend: cannot open ${path}: ${reason}`, { cause: error });
}

function causeCode(error: unknown): unknown {
  if (!(error instanceof Error) || !(error.cause instanceof Error)) return undefined;
  return 'code' in error.cause ? error.cause.code : undefined;
}
