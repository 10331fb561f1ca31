import { join } from 'node:path';
import { errorText } from '../../base/errors.js';
import { backendFolder } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import type { Cluster } from '../../membership/index.js';
import { CorruptStoreError } from '../../mvcc/index.js';
import { type Backend, BackendCorruptError, damageBehind } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { Snapshotter } from '../../storage/snap/index.js';
import {
  nodeDisk,
  WalDirectoryError,
  WalError,
  WalFailedError,
  walExists,
} from '../../storage/wal/index.js';
import type { MemberData, RaftLog } from '../member-data.js';
import { MemberMetrics } from '../metrics.js';
import { findEtcdRollback } from '../migration/etcd-rollback.js';
import {
  hasOwnData,
  isBehindLog,
  type TakeOverDependencies,
  takeOverEtcdData,
} from '../migration/take-over.js';
import type { ServerDependencies, ServerOptions } from '../options.js';
import {
  type RecoveryDependencies,
  recoverStagedBackend,
  StagingFolder,
} from '../snapshots/index.js';
import { openBackend, restoreState } from '../state/state.js';
import { replaceAdvice, restoreAdvice } from './advice.js';
import { type MemberFolders, prepareDataDirectory } from './data-directory.js';
import { DataDirectoryError } from './directory/errors.js';
import { logMismatch } from './directory/log-mismatch.js';
import { forceNewCluster, refuseIfQuorumLives } from './force-new-cluster.js';
import { RestoredAside, takeRestored } from './origin.js';
import { openRaftLog } from './raft-log.js';
import { appliedPosition } from './raft-node.js';
import { StoreRepair } from './store-repair.js';

export type MemberDataDependencies = ServerDependencies & {
  /** Called when a later write fails. */
  readonly failed: (error: Error) => void;
};

/** A start gives up after so many repairs, each of which has left a damaged store. */
const MAX_REPAIRS = 3;

/**
 * Opens the data directory: the backend, the log, and the state stored in the backend. A damaged backend is
 * repaired first. If the data cannot be used, it closes everything and throws; DataDirectoryError means
 * that the data is damaged or incomplete.
 */
export async function openMemberData(
  options: ServerOptions,
  dependencies: MemberDataDependencies,
): Promise<MemberData> {
  const { repairs, disk = nodeDisk } = dependencies;
  const folders = await prepareDataDirectory(options.dataDir, options.walDir, { disk });
  try {
    for (let repairsLeft = MAX_REPAIRS; ; repairsLeft--) {
      // Until the data is open, a failure belongs to this attempt.
      const early: Error[] = [];
      let failed = (error: Error): void => void early.push(error);
      try {
        const data = await openAll(options, folders, { ...dependencies, failed: (e) => failed(e) });
        failed = dependencies.failed;
        early.forEach(failed);
        if (repairs !== undefined) repairs.isUnderWay = false;
        return data;
      } catch (error) {
        const damage = storeDamage(error);
        if (damage === undefined || repairsLeft === 0) throw error;
        await new StoreRepair(options, folders, { ...dependencies, disk }).run(damage);
      }
    }
  } catch (error) {
    if (error instanceof RestoredAside) {
      await takeRestored(options.dataDir, disk);
      // With this flag, every member would go on alone with the restored data.
      return await openMemberData({ ...options, forceNewCluster: false }, dependencies);
    }
    const isLogDamaged = error instanceof WalError && !(error instanceof WalFailedError);
    if (!isLogDamaged && storeDamage(error) === undefined) throw error;
    const hasLog = await walExists(disk, folders.walFolder);
    const situation = { hasLog, unixMs: dependencies.clock.unixMs() };
    const advice = [replaceAdvice(options, situation), restoreAdvice(options, situation)];
    throw new DataDirectoryError([errorText(error), ...advice].join('; '), { cause: error });
  }
}

const storeDamage = (error: unknown): Error | undefined =>
  error instanceof CorruptStoreError ? error : damageBehind(error);

async function openAll(
  options: ServerOptions,
  { walFolder, snapFolder, etcdDatabase }: MemberFolders,
  dependencies: MemberDataDependencies,
): Promise<MemberData> {
  const { clock, logger, random, disk = nodeDisk } = dependencies;
  const { dataDir } = options;
  const metrics = new MemberMetrics();
  const snapshotter = new Snapshotter(
    { directory: snapFolder, maxSnapshots: options.maxSnapshots },
    {
      disk,
      clock,
      logger: logger.child('storage/snap'),
      onSaved: ({ encode, sync, total }) => {
        metrics.snapEncodes.observe(encode);
        metrics.snapSyncs.observe(sync);
        metrics.snapSaves.observe(total);
      },
    },
  );
  const staging = new StagingFolder(join(dataDir, 'member'), disk);
  const places = { walFolder, etcdDatabase, backendPath: backendFolder(dataDir) };
  const tools = { staging, snapshotter, disk, clock, logger, random };
  const backend = await completeBackend(places, tools, () =>
    openBackend(options, {
      ...dependencies,
      onBatchWritten: (seconds) => metrics.backendCommits.observe(seconds),
      onDefragmented: (seconds) => metrics.defragments.observe(seconds),
      onExported: (seconds) => metrics.databaseSnapshots.observe(seconds),
    }),
  );
  let log: RaftLog | undefined;
  try {
    await defragmentIfWorthwhile(backend, options.bootstrapDefragThresholdBytes, logger);
    const { consistentIndex: appliedIndex } = backend;
    await refuseWithoutLog(backend, dataDir, walFolder, disk);
    const logOptions = { ...options, walFolder, appliedIndex };
    log = await openRaftLog(logOptions, { ...dependencies, disk, metrics });
    checkConsistency(log, backend, dataDir, walFolder);
    await snapshotter.prepare();
    const state = await restoreState(options, dependencies, backend, log.clusterId);
    warnIfFoundedAlone(options, log, state.cluster, logger);
    // Without entries there is no cluster that could be created anew; this start founds or joins one.
    if (options.forceNewCluster && log.storage.lastIndex() > 0) {
      await refuseIfQuorumLives(log, state.cluster, dependencies);
      await forceNewCluster(log, appliedPosition(backend), logger);
    }
    const etcdRollback = await findEtcdRollback(etcdDatabase, log, {
      disk,
      logger: logger.child('server/migration'),
    });
    return { log, state, snapshotter, metrics, staging, snapFolder, walFolder, disk, etcdRollback };
  } catch (error) {
    // Ignore errors while closing: they are not the cause of the failure.
    await log?.wal.close().catch(() => {});
    await backend.close().catch(() => {});
    throw error;
  }
}

interface BackendPlaces {
  readonly walFolder: string;
  readonly backendPath: string;
  readonly etcdDatabase: string | undefined;
}

/**
 * Opens the backend. Before that, it converts etcd's data or completes an interrupted snapshot installation,
 * if necessary.
 */
async function completeBackend(
  { etcdDatabase, ...places }: BackendPlaces,
  tools: RecoveryDependencies & TakeOverDependencies,
  open: () => Promise<Backend>,
): Promise<Backend> {
  const { walFolder, backendPath } = places;
  if (etcdDatabase !== undefined && !(await hasOwnData(backendPath, tools.disk))) {
    await takeOverEtcdData({ ...places, etcdDatabase }, tools);
  }
  await recoverStagedBackend(places, tools);
  const backend = await open();
  if (etcdDatabase === undefined) return backend;
  try {
    if (!(await isBehindLog(backend.consistentIndex, walFolder, tools.disk))) return backend;
  } catch (error) {
    await backend.close();
    throw error;
  }
  await backend.close();
  await takeOverEtcdData({ ...places, etcdDatabase }, tools);
  return open();
}

/** `--bootstrap-defrag-threshold-megabytes`: frees the space of deleted records if there is enough of it. */
async function defragmentIfWorthwhile(
  backend: Backend,
  thresholdBytes: number,
  logger: Logger,
): Promise<void> {
  if (thresholdBytes === 0) return;
  const sizeBytes = backend.sizeBytes();
  const inUseBytes = backend.sizeInUseBytes();
  const fields = {
    'current-db-size-bytes': sizeBytes,
    'current-db-size-in-use-bytes': inUseBytes,
    'bootstrap-defrag-threshold-bytes': thresholdBytes,
  };
  if (sizeBytes - inUseBytes < thresholdBytes) {
    logger.info('Skipping defragmentation', fields);
    return;
  }
  logger.info('defragmenting at startup', fields);
  try {
    await backend.defragment();
  } catch (error) {
    if (backend.failure !== undefined) throw error;
    logger.warn('the store is not defragmented', { error: errorText(error) });
    return;
  }
  logger.info('defragmented', { 'current-db-size-bytes': backend.sizeBytes() });
}

/** Throws if the backend does not belong to the log; see {@link logMismatch}. */
function checkConsistency(
  { storage, snapshotIndex }: RaftLog,
  backend: Backend,
  dataDir: string,
  walFolder: string,
): void {
  const mismatch = logMismatch(backend, {
    snapshotIndex,
    lastIndex: storage.lastIndex(),
    termOf: (index) => storage.term(index),
  });
  if (mismatch === undefined) return;
  const text = `${positionText(backend, dataDir)}, but the log ${walFolder} ${mismatch}`;
  if (backend.consistentIndex < snapshotIndex) throw new BackendCorruptError(text);
  throw new WalDirectoryError(`${text}; ${FIND_LOG}`);
}

/**
 * `--initial-cluster` counts only at the first start. Members that were started before it was set have founded a cluster of
 * one each, and every one of them looks healthy.
 */
function warnIfFoundedAlone(
  { initialMembers, dataDir }: Pick<ServerOptions, 'initialMembers' | 'dataDir'>,
  { memberId }: Pick<RaftLog, 'memberId'>,
  cluster: Pick<Cluster, 'members' | 'removedIds'>,
  logger: Logger,
): void {
  const [first, ...others] = cluster.members();
  const hadOthers = others.length > 0 || cluster.removedIds().length > 0;
  if (initialMembers.length < 2 || first?.id !== memberId || hadOthers) return;
  logger.warn(
    'this member is a cluster of its own and does not join the others in --initial-cluster, which counts only at the first ' +
      'start. After a restore, add the others with "etcdctl member add". If it was only started too early, stop it, empty ' +
      'its data directory and start it again',
    { 'data-dir': dataDir, 'initial-cluster': initialMembers.map(({ name }) => name) },
  );
}

/** Without this check, the member would get a new log there, although its own may be in another folder. */
async function refuseWithoutLog(
  backend: Backend,
  dataDir: string,
  walFolder: string,
  disk: Disk,
): Promise<void> {
  if (backend.consistentIndex === 0 || (await walExists(disk, walFolder))) return;
  throw new WalDirectoryError(
    `${positionText(backend, dataDir)}, but its log is missing: there is none in ${walFolder}; ${FIND_LOG}`,
  );
}

const FIND_LOG = 'if the log is in another folder, set --wal-dir and do nothing else';

const positionText = ({ consistentIndex }: Backend, dataDir: string): string =>
  `the backend ${backendFolder(dataDir)} has applied entry ${consistentIndex}`;
