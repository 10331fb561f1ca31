import { dirname, join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import { backendDirectory, DATABASE, layoutOf, memberLayoutOf } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { formatId } from '../../membership/index.js';
import { findEtcdDatabase } from '../../server/member-marker.js';
import { decodeMetadata } from '../../server/replication/log-metadata.js';
import { DatabaseSnapshot } from '../../server/snapshots/database-snapshot.js';
import { membershipOf } from '../../server/snapshots/frozen-membership.js';
import { recoverStagedBackend, StagingDirectory } from '../../server/snapshots/index.js';
import { Backend, Bucket, type FrozenState, recordsOf } from '../../storage/backend/index.js';
import { type Disk, promised } from '../../storage/disk.js';
import { makeDurableDirectory } from '../../storage/make-directory.js';
import { Snapshotter } from '../../storage/snap/index.js';
import { createWal, type LogContent } from '../../storage/wal/index.js';
import { writeBlocks } from '../../storage/write-blocks.js';
import { isVacant, NewMember, type Targets } from '../directory/new-member.js';
import { MigrationRefusedError, refuseRemoved } from './errors.js';
import { readDatabasePosition } from './etcd-database.js';
import { readOwnLog } from './own-log.js';
import { retireEtcdDatabase } from './retire.js';
import { markReturned, reclaimReturned } from './returned-mark.js';
import { hasOwnData } from './take-over.js';
import { parseTargetVersion, StateAtVersion } from './target-version.js';

export interface ReturnOptions {
  /** The data directory of a kvorum member that is not running. */
  readonly dataDir: string;
  /** The directory of the WAL; empty: `member/wal` in the data directory. */
  readonly walDir: string;
  /** The new data directory; must be empty or not exist. */
  readonly outputDir: string;
  /** The etcd version that will run there, like `3.6`; undefined: the cluster's version. */
  readonly targetVersion: string | undefined;
}

export interface ReturnDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onProgress?: (writtenBytes: number, allBytes: number) => void;
}

/** The member that etcd can now start. */
export interface Returned {
  readonly memberId: bigint;
  readonly clusterVersion: string | undefined;
}

/**
 * Writes a data directory with which etcd can start as this member, with all its data.
 *
 * 1. The backend is converted to etcd's database.
 * 2. A new WAL is written. It starts with a snapshot record at the database's last entry, followed by the
 *    newer entries. It contains the member's term and vote, because the other members rely on them.
 * 3. A rename moves both to their final location. After a crash before that, no member starts
 *    there, and the next attempt starts over ({@link NewMember}).
 * 4. The old directory gets a mark, so that the member never runs in both (`returned-mark.ts`).
 *
 * @throws MigrationRefusedError; BackendLockedError if the member is running; errors of reading its data
 */
export async function returnToEtcd(
  options: ReturnOptions,
  dependencies: ReturnDependencies,
): Promise<Returned> {
  const { dataDir, outputDir } = options;
  const { disk, clock, logger } = dependencies;
  const path = backendDirectory(dataDir);
  const layout = layoutOf(dataDir, options.walDir);
  const { walDirectory } = layout;
  if (!(await disk.exists(dirname(path))) || !(await hasOwnData(path, disk))) {
    throw new MigrationRefusedError(`${dataDir} contains no data of kvorum`);
  }
  const returned = await reclaimReturned(layout, dependencies);
  if (returned !== undefined) throw new MigrationRefusedError(returned);
  await checkOutput(outputDir, disk);
  const etcdDatabase = await findEtcdDatabase(layout.snapDirectory, disk);
  const etcdPosition = await readDatabasePosition(disk, etcdDatabase);
  await completeInstallation(options.dataDir, walDirectory, dependencies);
  await using backend = await Backend.open(
    { path },
    { disk, clock, logger: logger.child('storage') },
  );
  const log = await readOwnLog(walDirectory, backend, disk);
  const { memberId } = decodeMetadata(log.metadata);
  const state = await stateToWrite(await backend.freeze(), log, options.targetVersion);
  await using database = await DatabaseSnapshot.of(state);
  const removed = await recordsOf(state, Bucket.membersRemoved);
  refuseRemoved(
    memberId,
    removed.map(([id]) => BigInt(`0x${id}`)),
  );
  await retireEtcdDatabase(layout, etcdPosition, dependencies);
  await build(outputDir, database, log, dependencies);
  await markReturned(layout, outputDir, dependencies);
  return { memberId, clusterVersion: await clusterVersionOf(state) };
}

const targetsAt = (dataDir: string): Targets => ({ dataDir, walDir: '', isForEtcd: true });

async function checkOutput(outputDir: string, disk: Disk): Promise<void> {
  if (await isVacant(targetsAt(outputDir), disk)) return;
  throw new MigrationRefusedError(`${outputDir} is not empty: choose another --output-dir`);
}

/** Installs a leader's snapshot that the member has received but not installed yet, like a start does. */
async function completeInstallation(
  dataDir: string,
  walDirectory: string,
  { disk, clock, logger }: ReturnDependencies,
): Promise<void> {
  const { memberDirectory: member, snapDirectory } = layoutOf(dataDir);
  const snapshotter = new Snapshotter({ directory: snapDirectory }, { disk, logger });
  const staging = new StagingDirectory(member, disk);
  const options = { walDirectory, backendPath: backendDirectory(dataDir) };
  await recoverStagedBackend(options, { staging, snapshotter, disk, clock, logger });
}

async function stateToWrite(
  state: FrozenState,
  { entries }: LogContent,
  targetVersion: string | undefined,
): Promise<FrozenState> {
  try {
    if (targetVersion === undefined) return state;
    const clusterVersion = await clusterVersionOf(state);
    const target = parseTargetVersion(targetVersion, clusterVersion);
    if (target === clusterVersion) return state;
    // Only other voters prevent a change of the version: learners accept the data that they are sent.
    const { confState } = await membershipOf(state);
    if (confState.voters.length > 1) {
      throw new MigrationRefusedError(
        `the other members would remain at version ${clusterVersion}: downgrade the whole cluster first, with ` +
          `"etcdctl downgrade enable ${targetVersion}"`,
      );
    }
    // The remaining entries may contain requests that this etcd version does not know, and it could never
    // start.
    if (entries.some(({ data }) => data.length > 0)) {
      throw new MigrationRefusedError(
        'the member was not stopped properly: to choose another version, start it again and stop it with SIGTERM',
      );
    }
    return new StateAtVersion(state, target);
  } catch (error) {
    await state.close();
    throw error;
  }
}

async function clusterVersionOf(state: FrozenState): Promise<string | undefined> {
  const records = await recordsOf(state, Bucket.cluster);
  return records.find(([key]) => key.toString() === 'clusterVersion')?.[1].toString();
}

async function build(
  outputDir: string,
  database: DatabaseSnapshot,
  log: LogContent,
  dependencies: ReturnDependencies,
): Promise<void> {
  const { disk } = dependencies;
  await NewMember.build(targetsAt(outputDir), disk, async ({ directory: dir }) => {
    const { snapDirectory } = memberLayoutOf(dir);
    await makeDurableDirectory(snapDirectory, disk);
    await writeDatabase(join(snapDirectory, DATABASE), database, dependencies);
    await writeLog(dir, database, log, dependencies);
    await disk.syncDirectory(snapDirectory);
  });
}

async function writeDatabase(
  path: string,
  database: DatabaseSnapshot,
  { disk, onProgress }: ReturnDependencies,
): Promise<void> {
  await using file = await disk.open(path, 'create');
  await writeBlocks(file, database.blocks(), (writtenBytes) =>
    onProgress?.(writtenBytes, database.sizeBytes),
  );
}

/** Writes a WAL that starts where the database ends. */
async function writeLog(
  memberDirectory: string,
  database: DatabaseSnapshot,
  { metadata, hardState, entries }: LogContent,
  { disk, clock, logger }: ReturnDependencies,
): Promise<void> {
  const { consistentIndex: index, term } = database;
  const { confState, v2Store } = await database.membership();
  const { walDirectory: directory, snapDirectory } = memberLayoutOf(memberDirectory);
  const wal = await createWal({ directory }, { disk, clock, logger }, metadata);
  try {
    if (index > 0) {
      const snapshotter = new Snapshotter({ directory: snapDirectory }, { disk, logger });
      await snapshotter.save({ index, term, confState, data: v2Store });
      await promised((done) => wal.saveSnapshot({ index, term, confState }, done));
    }
    // Applied entries were committed, even if the hard state has a lower commit index.
    const commit = Math.max(hardState.commit, index);
    await promised((done) => wal.append({ ...hardState, commit }, entries, done));
  } finally {
    await wal.close();
  }
  logger.info('wrote the log of the member', {
    'local-member-id': formatId(decodeMetadata(metadata).memberId),
    'snapshot-index': index,
    entries: entries.length,
  });
}
