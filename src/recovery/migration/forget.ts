import type { Clock } from '../../base/clock.js';
import { backendDirectory, layoutOf } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { retiredDatabase } from '../../server/etcd-rollback.js';
import { findEtcdDatabase, tryToWriteMarker } from '../../server/member-marker.js';
import { Backend, BackendLockedError } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { newestSnapshotEntry } from '../../storage/wal/index.js';
import { MigrationRefusedError } from './errors.js';
import { readDatabaseFacts } from './etcd-database.js';
import { readOwnLog, refuseWithoutLog } from './own-log.js';

export interface ForgetOptions {
  readonly dataDir: string;
  /** Empty: `member/wal` in the data directory. */
  readonly walDir: string;
}

export interface ForgetDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The removed file. */
export interface Forgotten {
  readonly path: string;
  readonly sizeBytes: number;
}

/**
 * Deletes the database of the etcd that ran here before. This member has converted it, and etcd should not be
 * started again.
 *
 * @throws MigrationRefusedError if there is none, or if it may contain data that this member does not have
 */
export async function forgetEtcd(
  { dataDir, walDir }: ForgetOptions,
  dependencies: ForgetDependencies,
): Promise<Forgotten> {
  const { disk } = dependencies;
  const { snapDirectory, walDirectory } = layoutOf(dataDir, walDir);
  const path = (await findEtcdDatabase(snapDirectory, disk)) ?? retiredDatabase(snapDirectory);
  if (!(await disk.exists(path))) {
    throw new MigrationRefusedError(`there is no database of etcd in ${snapDirectory}`);
  }
  if (await disk.isLocked(path))
    throw new MigrationRefusedError(`${path} is used by a running etcd`);
  if (path !== retiredDatabase(snapDirectory)) {
    await refuseIfNeeded(path, walDirectory, backendDirectory(dataDir), dependencies);
  } else if (!(await disk.exists(backendDirectory(dataDir)))) {
    throw new MigrationRefusedError(`${path} is outdated, but the only database of this member`);
  }
  const sizeBytes = await disk.fileSizeBytes(path);
  await disk.remove(path);
  await disk.syncDirectory(snapDirectory);
  await tryToWriteMarker(snapDirectory, dependencies);
  return { path, sizeBytes };
}

/** The program that ran last has truncated the WAL, so the old data of the other one is no longer usable. */
async function refuseIfNeeded(
  path: string,
  walDirectory: string,
  backendPath: string,
  dependencies: ForgetDependencies,
): Promise<void> {
  const { disk } = dependencies;
  if (!(await disk.exists(backendPath))) {
    throw new MigrationRefusedError(
      `${path} is the only data of this member: start kvorum first, which converts it`,
    );
  }
  await refuseWithoutLog(walDirectory, disk);
  try {
    if (!(await isBehindOwnLog(backendPath, walDirectory, dependencies))) return;
    throw new MigrationRefusedError(
      `${path} is newer than the data of kvorum: start kvorum first, which converts it`,
    );
  } catch (error) {
    if (!(error instanceof BackendLockedError)) throw error;
    const { index } = await readDatabaseFacts(disk, path);
    if (index < (await newestSnapshotEntry(disk, walDirectory)).index) return;
    throw new MigrationRefusedError(
      'kvorum is running here, and etcd could still start with this data: stop kvorum first',
    );
  }
}

/** Whether etcd has run here since and has truncated the WAL. */
async function isBehindOwnLog(
  backendPath: string,
  walDirectory: string,
  dependencies: ForgetDependencies,
): Promise<boolean> {
  const backend = await Backend.open({ path: backendPath }, dependencies);
  try {
    return 'beginsAfter' in (await readOwnLog(walDirectory, backend, dependencies.disk));
  } finally {
    await backend.close();
  }
}
