import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import {
  assertNotInUse,
  Backend,
  hasReplaced,
  moveIntoPlace,
  type ReplaceStep,
  removeReplaced,
} from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import type { Snapshotter } from '../../storage/snap/index.js';
import {
  NO_SNAPSHOT,
  newestSnapshotEntry,
  type WalSnapshot,
  walExists,
} from '../../storage/wal/index.js';
import { convertDatabase } from './convert.js';
import type { StagingDirectory } from './staging.js';

export interface RecoveryOptions {
  readonly walDirectory: string;
  /** The path of the live backend, which must not be open. */
  readonly backendPath: string;
}

export interface RecoveryDependencies {
  readonly staging: StagingDirectory;
  readonly snapshotter: Snapshotter;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly step?: (name: ReplaceStep) => void;
}

/**
 * Completes the installation of a snapshot at the start, if a crash has interrupted it. This is the
 * case if the WAL starts at a snapshot that the backend has not reached, and the backend for
 * exactly that snapshot is staged, or its database is in the snap directory, where etcd puts it.
 * Also removes the files of other interrupted work. Otherwise nothing changes. Throws the errors of
 * opening or converting a database.
 */
export async function recoverStagedBackend(
  options: RecoveryOptions,
  dependencies: RecoveryDependencies,
): Promise<void> {
  const { staging, snapshotter, disk, logger, step } = dependencies;
  const { walDirectory, backendPath } = options;
  const staged = await staging.indexes();
  const received = await snapshotter.databaseIndexes();
  const hasLeftovers =
    (await staging.hasParts()) ||
    (await snapshotter.hasParts()) ||
    (await hasReplaced(disk, backendPath));
  // In a normal start, do not open the backend and read the WAL here.
  if (staged.length + received.length === 0 && !hasLeftovers) return;
  // If the data is in use by another process, this throws before anything is changed.
  await assertNotInUse(backendPath, disk);
  // Opening the backend needs some space, which these files may take.
  await staging.removeParts();
  await snapshotter.prepare();
  const consistentIndex = await consistentIndexOf(backendPath, dependencies);
  const newest = await newestSnapshot(disk, walDirectory);
  const { index } = newest;
  const isAvailable = staged.includes(index) || received.includes(index);
  if (isAvailable && consistentIndex < index) {
    if (!staged.includes(index)) await stageReceived(newest, dependencies);
    await moveIntoPlace(disk, backendPath, staging.finishedPath(index), step);
    logger.info('completed the installation of a snapshot', { 'snapshot-index': index });
  }
  await staging.clean();
  // If there is no live store, keep the old one, so that the cause can be examined.
  if (await disk.exists(backendPath)) await removeReplaced(disk, backendPath);
}

/** The snapshot from which a start reads the WAL. */
async function newestSnapshot(disk: Disk, walDirectory: string): Promise<WalSnapshot> {
  if (!(await walExists(disk, walDirectory))) return NO_SNAPSHOT;
  return newestSnapshotEntry(disk, walDirectory);
}

/** The consistent index of the backend at `path`; 0 if there is none. */
export async function consistentIndexOf(
  path: string,
  dependencies: Pick<RecoveryDependencies, 'disk' | 'clock' | 'logger'>,
): Promise<number> {
  const { disk, clock, logger } = dependencies;
  if (!(await disk.exists(path))) return 0;
  await using backend = await Backend.open({ path }, { clock, logger, disk });
  return backend.consistentIndex;
}

async function stageReceived(
  snapshot: WalSnapshot,
  dependencies: RecoveryDependencies,
): Promise<void> {
  const { index } = snapshot;
  const { staging, snapshotter, disk, clock, logger } = dependencies;
  const database = snapshotter.databasePath(index);
  await convertDatabase(database, staging.partPath(index), snapshot, { disk, clock, logger });
  await staging.finish(index);
}
