import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type MemberLayout, RETIRED_DATABASE } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { DataDirectoryError } from '../../server/errors.js';
import { findEtcdDatabase, isMarker, writeMarker } from '../../server/member-marker.js';
import type { Disk } from '../../storage/disk.js';
import { listSegments } from '../../storage/wal/index.js';
import { type DatabasePosition, readDatabasePosition } from './etcd-database.js';

export const retiredDatabase = (snapDirectory: string): string =>
  join(snapDirectory, RETIRED_DATABASE);

/** A file that a running etcd holds. It always holds its database and the last file of its WAL. */
export async function findLockedFile(
  database: string,
  walDirectory: string,
  disk: Disk,
): Promise<string | undefined> {
  const last = (await listSegments(disk, walDirectory)).at(-1)?.path;
  if (await disk.isLocked(database)) return database;
  return last !== undefined && (await disk.isLocked(last)) ? last : undefined;
}

/**
 * The last step of a take-over, before the member writes to the WAL. It does nothing if there is no database of etcd.
 *
 * 1. The database gets a second name. After a crash, etcd still starts.
 * 2. One rename puts the marker in its place. From then on, no etcd starts here, and no copy of that file is restored.
 * 3. If an etcd has started since the database was at `seen`, the WAL is not what the caller has read. The database is
 *    put back.
 *
 * @throws DataDirectoryError in that case
 */
export async function retireEtcdDatabase(
  { snapDirectory, walDirectory }: Pick<MemberLayout, 'snapDirectory' | 'walDirectory'>,
  seen: DatabasePosition | undefined,
  { disk, logger }: { readonly disk: Disk; readonly logger: Logger },
): Promise<void> {
  const path = await findEtcdDatabase(snapDirectory, disk);
  if (path === undefined) return;
  const retired = retiredDatabase(snapDirectory);
  await disk.removeTree(retired);
  try {
    await disk.link(path, retired);
    await disk.syncDirectory(snapDirectory);
    await writeMarker(snapDirectory, disk);
  } catch (error) {
    if (await isMarker(path, disk)) throw error;
    // The file system has no links, or is full. The start writes the marker later if it can.
    await disk.removeTree(retired);
    await disk.rename(path, retired);
    await disk.syncDirectory(snapDirectory);
  }
  const isUsed = (await findLockedFile(retired, walDirectory, disk)) !== undefined;
  if (isUsed || !isDeepStrictEqual(seen, await readDatabasePosition(disk, retired))) {
    await disk.rename(retired, path);
    await disk.syncDirectory(snapDirectory);
    throw new DataDirectoryError(`an etcd has started on ${path}: stop it, and try again`);
  }
  logger.info('set the database of etcd aside: the way back is "kvorum migrate --to etcd"', {
    path: retired,
  });
}
