/**
 * Migrates an old store by one copy. It uses three directories beside the store: `lock`, `copy` and `old`.
 *
 * 1. The store is verified and measured. A copy that would not fit is refused.
 * 2. An empty store in `lock` keeps other processes out. It goes last, so it also shows an interruption.
 * 3. The records are copied into `copy`, which is synced and read back.
 * 4. The store becomes `old`, and `copy` takes its place.
 * 5. `old` is removed.
 *
 * The old store is only read. After a crash before step 4, the copy is discarded: the version that wrote the store may
 * have used it since. After a later crash, the next start goes on.
 */
import { dirname, join } from 'node:path';
import { causesOf, isNoSpace } from '../../../base/errors.js';
import type { Disk } from '../../disk.js';
import { freeSpaceIn } from '../../free-bytes.js';
import { makeDurableDirectory } from '../../make-directory.js';
import { LEAVES_FREE_BYTES } from '../../space-budget.js';
import type { BucketName } from '../buckets.js';
import type { DatabaseDependencies } from '../database.js';
import { BackendError, BackendSpaceError } from '../errors.js';
import { DATA_FORMAT, FIRST_VERSION } from '../format.js';
import { assertNotInUse } from '../level-start.js';
import { readOldStore } from './read.js';

/** The checksum, and what LevelDB adds to a record. */
const RECORD_OVERHEAD_BYTES = 24;
/** The index and the block trailers of a table. */
const TABLE_OVERHEAD = 1.02;
/** Records that are in a log of LevelDB and in a table at once. */
const MAX_LOG_BYTES = 16 << 20;

/** The part of `Backend` that a migration uses. */
interface NewStore {
  put(bucket: BucketName, key: Buffer, value: Buffer): void;
  closeGroup(): void;
  closeEntry(index: number, term: number): void;
  whenNotFull(): Promise<void>;
  sync(): Promise<void>;
  visitAll(bucket: 'key', visit: () => void): Promise<void>;
  close(): Promise<void>;
}

export interface MigrationDependencies extends DatabaseDependencies {
  /** Opens or creates a store of today's format. */
  open(path: string): Promise<NewStore>;
}

const directoriesOf = (path: string): Record<'lock' | 'copy' | 'old', string> => ({
  lock: `${path}.migration-lock`,
  copy: `${path}.migration-copy`,
  old: `${path}.migration-old`,
});

/** @throws BackendSpaceError, BackendLockedError, BackendCorruptError, BackendFormatError */
export async function migrate(path: string, dependencies: MigrationDependencies): Promise<void> {
  const { disk, logger, open } = dependencies;
  const { lock, copy, old } = directoriesOf(path);
  await assertNotInUse(path, disk);
  const { format, copyBytes } = await measure(path, dependencies);
  const refusal = (cause?: unknown): Error => {
    const neededBytes = copyBytes + LEAVES_FREE_BYTES.rescue;
    return new BackendSpaceError(
      `backend: not enough free disk space to migrate ${path} to data format ${DATA_FORMAT}: its copy needs ${neededBytes} bytes (${Math.ceil(neededBytes / 2 ** 20)} MiB). The store is unchanged: free that much or enlarge the volume, and start again`,
      { cause },
    );
  };
  if ((await freeSpaceIn(disk, dirname(path), 'rescue')) < copyBytes) throw refusal();
  if (copyBytes > 0) {
    logger.warn(
      `migrating the store to data format ${DATA_FORMAT}: from now on, versions before ${FIRST_VERSION} refuse it, and there is no way back`,
      { path, 'from-format': format, 'to-format': DATA_FORMAT, 'needed-bytes': copyBytes },
    );
  }
  await makeDurableDirectory(lock, disk);
  // Node.js cannot lock files, so LevelDB takes the old store's lock through a second name. Without links, it
  // keeps out only other migrations.
  await disk.link(join(path, 'LOCK'), join(lock, 'LOCK')).catch(() => {});
  let holder: NewStore | undefined;
  try {
    holder = await open(lock);
    await copyStore(path, copy, dependencies);
    await disk.rename(path, old);
    await disk.syncDirectory(dirname(path));
  } catch (error) {
    throw causesOf(error).some(isNoSpace) ? refusal(error) : error;
  } finally {
    if (holder !== undefined) await finish(path, disk, holder);
  }
}

/** The most that the copy takes while it is written. */
async function measure(
  path: string,
  dependencies: DatabaseDependencies,
): Promise<{ format: number; copyBytes: number }> {
  let sizeBytes = 0;
  const { format } = await readOldStore(path, dependencies, {
    take(bucket, key, value) {
      // LevelDB merges the tables of the metadata, so they can be there twice.
      sizeBytes += (key.length + value.length + RECORD_OVERHEAD_BYTES) * (bucket === 'key' ? 1 : 2);
    },
  });
  const copyBytes = Math.ceil(TABLE_OVERHEAD * sizeBytes) + Math.min(sizeBytes, MAX_LOG_BYTES);
  return { format, copyBytes };
}

async function copyStore(
  path: string,
  copy: string,
  dependencies: MigrationDependencies,
): Promise<void> {
  await dependencies.disk.removeTree(copy);
  const target = await dependencies.open(copy);
  try {
    const { consistentIndex, term } = await readOldStore(path, dependencies, {
      take: (bucket, key, value) => target.put(bucket, Buffer.from(key), Buffer.from(value)),
      pause() {
        target.closeGroup();
        return target.whenNotFull();
      },
    });
    target.closeEntry(consistentIndex, term);
    await target.sync();
  } finally {
    await target.close();
  }
  const written = await dependencies.open(copy);
  await written.visitAll('key', () => {}).finally(() => written.close());
}

/** Call it before a store is opened or looked for. @throws BackendLockedError */
export async function finishInterruptedMigration(path: string, disk: Disk): Promise<void> {
  const { lock } = directoriesOf(path);
  if (!(await disk.exists(lock))) return;
  for (const directory of [lock, path]) await assertNotInUse(directory, disk);
  await finish(path, disk);
}

/** Completes steps 4 and 5 if they have begun, and discards the copy if not. */
async function finish(path: string, disk: Disk, holder?: NewStore): Promise<void> {
  const { lock, copy, old } = directoriesOf(path);
  try {
    if ((await disk.exists(old)) && (await disk.exists(copy))) {
      if (await disk.exists(path)) {
        throw new BackendError(
          `backend: ${path} was created while the migration of the store was interrupted. If a member has served from it, remove ${copy}; otherwise remove ${path}. Then start again`,
        );
      }
      await disk.rename(copy, path);
    }
    await disk.syncDirectory(dirname(path));
    for (const directory of [copy, old]) await disk.removeTree(directory);
    await disk.syncDirectory(dirname(path));
  } finally {
    await holder?.close();
  }
  await disk.removeTree(lock);
}
