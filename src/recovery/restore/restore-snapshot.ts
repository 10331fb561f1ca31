import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { mainOfRevisionKey } from '../../mvcc/revision-key.js';
import type { InitialMember } from '../../server/options.js';
import { convertDatabase } from '../../server/snapshots/convert.js';
import { initialClusterOf } from '../../server/state/initial-cluster.js';
import { type Disk, nodeDisk } from '../../storage/disk.js';
import { bootstrapStore } from '../directory/bootstrap-store.js';
import { checkRestoreTargets, NewMember, type Targets } from '../directory/new-member.js';
import { SnapshotFile } from './snapshot-file.js';

export interface RestoreOptions extends Targets {
  readonly snapshotPath: string;
  readonly name: string;
  /** The members of the new cluster, including this one. */
  readonly initialMembers: readonly InitialMember[];
  readonly initialClusterToken: string;
  /** Accept the file without a SHA-256, or with a wrong one. */
  readonly skipHashCheck: boolean;
  /**
   * Continue at a revision that is higher by this number, and mark everything before as compacted. So clients
   * that have seen later revisions than the backup never see a revision twice. 0: keep the file's revision.
   */
  readonly revisionBump: number;
}

export interface RestoreDependencies {
  /** Default: the operating system's. */
  readonly disk?: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Reports how much of the file's data has been copied. The file is slightly larger than its data. */
  readonly onProgress?: (copiedBytes: number, fileBytes: number) => void;
}

/**
 * Creates a member's data directory from a snapshot file of kvorum or etcd. It contains the file's keys,
 * revisions, leases, users and alarms, but belongs to a new cluster. The whole file is checked before the
 * first byte is written. A failed restore leaves nothing behind.
 *
 * Throws RestoreError, BoltCorruptError, or the disk's error.
 */
export async function restoreSnapshot(
  options: RestoreOptions,
  dependencies: RestoreDependencies,
): Promise<void> {
  const { dataDir, walDir, snapshotPath, revisionBump } = options;
  const { disk = nodeDisk, logger, onProgress } = dependencies;
  const cluster = initialClusterOf(options);
  await checkRestoreTargets(dataDir, walDir, disk);
  const file = await SnapshotFile.open(snapshotPath, disk);
  try {
    if (!options.skipHashCheck) await file.checkDigest();
    await file.checkPages();
  } finally {
    await file.close();
  }
  const fields = { path: snapshotPath, 'data-dir': dataDir };
  logger.info('restoring snapshot', fields);
  await NewMember.build(options, disk, async (member) => {
    let revision = 0;
    const checkRecord = (key: Buffer): void => {
      revision = mainOfRevisionKey(key);
    };
    const tools = { ...dependencies, disk, checkRecord };
    await convertDatabase(snapshotPath, member.layout.backendPath, {}, tools);
    onProgress?.(file.sizeBytes, file.sizeBytes);
    await bootstrapStore(member, { cluster, revision, revisionBump }, tools);
  });
  logger.info('restored snapshot', fields);
}
