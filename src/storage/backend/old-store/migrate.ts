/**
 * Migrates an old store by one copy, within its own directory.
 *
 * 1. The store is verified and measured. A copy that would not fit is refused.
 * 2. The records are copied into a new store in a scratch directory, which is synced and read back.
 * 3. Its tables and its metadata move beside the old files. The old manifest does not list them, so they do not count.
 * 4. A new manifest lists only them. LevelDB removes the old files when it opens.
 *
 * Until `CURRENT` names that manifest, the old store is as it was, and the version that wrote it can still open it.
 * After a crash before that, the next start begins again.
 */
import { join } from 'node:path';
import { causesOf, isNoSpace } from '../../../base/errors.js';
import { METADATA_DIRECTORY } from '../../../base/layout.js';
import type { Disk } from '../../disk.js';
import { freeSpaceIn } from '../../free-bytes.js';
import type { BucketName } from '../buckets.js';
import { type DatabaseDependencies, hasDatabases } from '../database.js';
import { BackendError } from '../errors.js';
import { DATA_FORMAT, FIRST_VERSION } from '../format.js';
import { assertNotInUse, removeUnlisted, whileLocked } from '../level-start.js';
import { adoptTables, ManifestReader } from '../leveldb/index.js';
import { BackendSpaceError, COPY, RECORD_OVERHEAD_BYTES } from './layout.js';
import { readOldStore } from './read.js';

/** The index and the block trailers of a table. */
const TABLE_OVERHEAD = 1.02;
/** Records that are in a log of LevelDB and in a table at once. */
const MAX_LOG_BYTES = 16 << 20;

/** The part of `Backend` that a migration uses. */
interface NewStore extends AsyncDisposable {
  readonly consistentIndex: number;
  put(bucket: BucketName, key: Buffer, value: Buffer): void;
  closeEntry(index: number, term: number): void;
  whenWritten(): Promise<void>;
  sync(): Promise<void>;
  close(): Promise<void>;
  visitAll(bucket: 'key', visit: () => void): Promise<void>;
}

export interface MigrationDependencies extends DatabaseDependencies {
  /** Opens or creates a store of today's format. */
  open(path: string): Promise<NewStore>;
}

/** @throws BackendSpaceError, BackendLockedError, BackendCorruptError, BackendFormatError */
export async function migrate(path: string, dependencies: MigrationDependencies): Promise<void> {
  const { disk, logger } = dependencies;
  await assertNotInUse(path, disk);
  const manifest = new ManifestReader(disk, path);
  // On a full disk, the lock needs the block of this text file.
  await disk.removeTree(join(path, COPY, 'LOG'));
  await whileLocked(manifest, async () => {
    const { format, copyBytes } = await measure(path, dependencies);
    if (format === DATA_FORMAT) return;
    // What an interrupted migration has left takes space. The copy shows that the metadata is stale, so it goes last.
    for (const name of [METADATA_DIRECTORY, COPY]) await disk.removeTree(join(path, name));
    await removeUnlisted(manifest, true);
    if ((await freeSpaceIn(disk, path, 'rescue')) < copyBytes)
      throw new BackendSpaceError(path, copyBytes);
    if (copyBytes > 0) {
      logger.warn(
        `migrating the store to data format ${DATA_FORMAT}: from now on, versions before ${FIRST_VERSION} refuse it, and there is no way back`,
        { path, 'from-format': format, 'to-format': DATA_FORMAT, 'needed-bytes': copyBytes },
      );
    }
    await copyStore(path, join(path, COPY), dependencies);
    await takeOver(disk, join(path, COPY), manifest);
  }).catch(async (cause: unknown) => {
    if (!causesOf(cause).some(isNoSpace)) throw cause;
    throw new BackendSpaceError(path, (await measure(path, dependencies)).copyBytes, cause);
  });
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
  await using target = await dependencies.open(copy);
  const { consistentIndex, term } = await readOldStore(path, dependencies, {
    take: (bucket, key, value) => target.put(bucket, Buffer.from(key), Buffer.from(value)),
    // The usual write buffer would add 70 MiB to the peak of memory, and save no time.
    pause: () => target.whenWritten(),
  });
  target.closeEntry(consistentIndex, term);
  await target.sync();
  await target.close();
  // This also moves the last records from LevelDB's logs to tables.
  await using written = await dependencies.open(copy);
  if (written.consistentIndex !== consistentIndex)
    throw new BackendError(`backend: ${copy} was removed`);
  await written.visitAll('key', () => {});
}

/** Steps 3 and 4. */
async function takeOver(disk: Disk, copy: string, manifest: ManifestReader): Promise<void> {
  const { path } = manifest;
  const commit = hasDatabases(disk)
    ? () => disk.moveDatabase(copy, path)
    : await adoptTables(manifest, copy);
  await disk.rename(join(copy, METADATA_DIRECTORY), join(path, METADATA_DIRECTORY));
  await disk.syncDirectory(path);
  await commit();
}
