/**
 * Finds out what a data directory holds. It has to open the store for that, to check it and to lock
 * out other processes. The open files are passed on to the plan.
 */

import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { CorruptStoreError } from '../mvcc/index.js';
import { checkConsistency, checkNeverHadLog, FIND_LOG } from '../recovery/directory/log-checks.js';
import {
  type DatabasePosition,
  readDatabasePosition,
} from '../recovery/migration/etcd-database.js';
import { findLockedFile } from '../recovery/migration/retire.js';
import { reclaimReturned } from '../recovery/migration/returned-mark.js';
import { hasOwnData } from '../recovery/migration/take-over.js';
import type { RaftLog } from '../server/member-data.js';
import { findEtcdDatabase } from '../server/member-marker.js';
import { appliedPosition } from '../server/raft-node.js';
import { recoverStagedBackend } from '../server/snapshots/index.js';
import { clusterIdOf } from '../server/state/initial-cluster.js';
import type { MemberAddress } from '../server/state/log-membership.js';
import { type MemberState, openBackend, restoreState } from '../server/state/state.js';
import { assertNotInUse, type Backend, damageBehind } from '../storage/backend/index.js';
import { readWholeFile } from '../storage/disk.js';
import { makeDurableDirectory } from '../storage/make-directory.js';
import { WalError, WalFailedError, walExists } from '../storage/wal/index.js';
import type { Start } from './context.js';
import {
  type BlankDirectory,
  type DamagedDirectory,
  EMPTY_ORIGIN,
  type EtcdDirectory,
  FORCE_REFUSALS,
  UNKNOWN_ORIGIN,
  type UnusableDirectory,
  type WholeDirectory,
} from './facts.js';
import { votersOf } from './force-new-cluster.js';
import { checkForceToken, refusalMark, unusedForceToken } from './force-token.js';
import { isUnusedCluster } from './late-calls.js';
import { findChangedAddress, reportDamaged } from './new-addresses.js';
import { isUnusedBootstrap, removeForeignMark, reopenLog } from './raft-log.js';
import { readOwnLog } from './repair/own-log.js';
import { StoreRepair } from './repair/store-repair.js';
import { adviceForInnerWal, moveRestoredWal } from './restored-wal.js';
import { readTimelineFile } from './timeline-file.js';

export interface OpenBackend {
  readonly backend: Backend;
  /**
   * Called when a write fails. Failures are collected, and stop the member only after {@link
   * passOnFailures}.
   */
  readonly failed: (error: Error) => void;
  readonly passOnFailures: () => void;
  /** That of etcd's database before the WAL was read; undefined if there is none that can be read. */
  readonly etcdPosition?: DatabasePosition | undefined;
}

export interface OpenFiles extends OpenBackend {
  readonly log: RaftLog;
  readonly state: MemberState;
}

export type Inspected =
  | (WholeDirectory &
      OpenFiles & {
        readonly otherVoters: readonly MemberAddress[];
        /** It is restored, and has had no leader since. */
        readonly isRestored: boolean;
      })
  | (BlankDirectory & OpenBackend)
  | (DamagedDirectory & { readonly damage: Error; readonly repair: StoreRepair })
  | (EtcdDirectory & { readonly etcdDatabase: string })
  | (UnusableDirectory & { readonly damage?: unknown });

/** Creates the directories if necessary, and completes what a crash has interrupted. */
export async function inspect(start: Start): Promise<Inspected> {
  const { options, layout, disk } = start;
  const unfinished = await findUnfinished(start);
  if (unfinished !== undefined) return unfinished;
  await makeDurableDirectory(options.dataDir, disk);
  await makeDurableDirectory(layout.snapDirectory, disk);
  try {
    return await inspectMember(start).catch((error: unknown) => inspectDamage(error, start));
  } catch (error) {
    if (!(error instanceof WalError) || error instanceof WalFailedError) throw error;
    const advice = await adviceForInnerWal(start);
    if (advice === undefined) return { kind: 'broken-log', problem: error.message, damage: error };
    // The usual first advice is to set --wal-dir.
    const problem = `${error.message.replace(`; ${FIND_LOG}`, '')}; ${advice}`;
    return { kind: 'broken-log', problem, damage: error };
  }
}

/** Ignores errors, which would hide the reason why the start ends. */
export async function closeDirectory(directory: Inspected): Promise<void> {
  if (directory.kind === 'whole') {
    await directory.state.store.close().catch(() => {});
    await directory.log.wal.close().catch(() => {});
  }
  if ('backend' in directory) await directory.backend.close().catch(() => {});
}

/**
 * Detects a standby or an interrupted restore. Neither has a `member` directory, so a member would
 * start empty there.
 */
async function findUnfinished({ options, layout, disk }: Start): Promise<Inspected | undefined> {
  if (await disk.exists(layout.memberDirectory)) return undefined;
  for (const path of layout.unfinishedRestores) {
    if (!(await disk.exists(path))) continue;
    if (await disk.exists(layout.standbyDirectory)) {
      return {
        kind: 'standby',
        problem: `${options.dataDir} is a standby that has not been promoted: run "kvorum backup promote" first`,
      };
    }
    const advice = 'run the restore again, or delete it to start without data';
    return { kind: 'unfinished', problem: `${path} was left by an interrupted restore: ${advice}` };
  }
  return undefined;
}

async function inspectMember(start: Start): Promise<Inspected> {
  const { layout, disk, progress } = start;
  const returned = await reclaimReturned(layout, start);
  if (returned !== undefined) return { kind: 'locked', problem: returned };
  const etcdDatabase = await findEtcdDatabase(layout.snapDirectory, disk);
  const locked = etcdDatabase && (await findLockedFile(etcdDatabase, layout.walDirectory, disk));
  if (locked)
    return { kind: 'locked', problem: `${locked} is used by a running etcd: stop it first` };
  await removeForeignMark(start);
  const etcdPosition = await readDatabasePosition(disk, etcdDatabase);
  const mayConvert = etcdDatabase !== undefined && !progress.hasConverted;
  if (mayConvert && !(await hasOwnData(layout.backendPath, disk))) {
    // The conversion reports a database that cannot be read.
    await moveRestoredWal(() => etcdPosition?.index ?? Number.POSITIVE_INFINITY, start);
    return { kind: 'etcd', etcdDatabase };
  }
  await recoverStagedBackend(layout, start);
  const opened = { ...(await openStore(start)), etcdPosition };
  const { backend } = opened;
  try {
    // etcd may have run since, even on an old copy of the WAL that was put back. Then the store has another history.
    if (mayConvert && (etcdPosition?.index ?? -1) >= backend.consistentIndex) {
      await backend.close();
      return { kind: 'etcd', etcdDatabase };
    }
    await defragmentIfWorthwhile(
      backend,
      start.options.bootstrapDefragThresholdBytes,
      start.logger,
    );
    return await inspectLog(opened, start);
  } catch (error) {
    await backend.close().catch(() => {});
    throw error;
  }
}

async function openStore(start: Start): Promise<OpenBackend> {
  const { metrics } = start;
  let early: Error[] | undefined = [];
  const failed = (error: Error): void => (early ? void early.push(error) : start.failed(error));
  const passOnFailures = (): void => {
    for (const error of early ?? []) start.failed(error);
    early = undefined;
  };
  const backend = await openBackend(start.options, {
    ...start,
    failed,
    onBatchWritten: (seconds) => metrics.backendCommits.observe(seconds),
    onDefragmented: (seconds) => metrics.defragments.observe(seconds),
    onExported: (seconds) => metrics.databaseSnapshots.observe(seconds),
  });
  return { backend, failed, passOnFailures };
}

async function inspectLog(opened: OpenBackend, start: Start): Promise<Inspected> {
  const { options, layout, disk } = start;
  const { backend, failed } = opened;
  if (backend.consistentIndex > 0) await moveRestoredWal(() => backend.consistentIndex, start);
  if (!(await walExists(disk, layout.walDirectory))) {
    await checkNeverHadLog(backend.consistentIndex, layout, disk);
    return { ...opened, kind: 'blank', hasOtherBootstrap: false };
  }
  const log = await reopenLog(backend.consistentIndex, { ...start, failed });
  let state: MemberState | undefined;
  try {
    if (backend.consistentIndex === 0 && (await isUnusedBootstrap(log, start))) {
      await log.wal.close();
      const hasOtherBootstrap = !start.flags.isExisting && clusterIdOf(options) !== log.clusterId;
      return { ...opened, kind: 'blank', hasOtherBootstrap };
    }
    const { storage, snapshotIndex } = log;
    checkConsistency(
      { consistentIndex: backend.consistentIndex, term: backend.consistentTerm },
      { snapshotIndex, lastIndex: storage.lastIndex(), termOf: (index) => storage.term(index) },
      layout,
    );
    state = await restoreState(options, start, backend, log.clusterId);
    const [exclusion, oldToken] = (await readMark(layout.removedMark, start))?.split('\n') ?? [];
    const refused = await readMark(layout.forceRefusedMark, start);
    const isJustRestored = !['', EMPTY_ORIGIN, UNKNOWN_ORIGIN].includes(log.origin);
    return {
      ...opened,
      ...votersOf(log, appliedPosition(backend), state.cluster.members()),
      kind: 'whole',
      log,
      state,
      isRestored: !['', EMPTY_ORIGIN].includes(log.origin),
      isRemoved: state.cluster.isRemoved(log.memberId) || exclusion === '',
      hasOnlyHeard: !state.cluster.isRemoved(log.memberId),
      outdatedBy: exclusion || undefined,
      forceToken: unusedForceToken(options, log.storage, state.store.revision),
      forceRefusal: FORCE_REFUSALS.find((refusal) => refusalMark(refusal, options) === refused),
      ranWithoutForce: (await readTimelineFile(start))?.ranWithoutForce,
      hasCluster: log.storage.lastIndex() > 0 && !isJustRestored,
      address: await findChangedAddress({ log, state }, start),
      givesWay: start.repairs?.lateCall !== undefined && isUnusedCluster({ log, state }, options),
      forceOnce:
        oldToken && oldToken === options.forceNewClusterOnce
          ? 'outdated'
          : checkForceToken(options, log.storage, state.store.revision),
    };
  } catch (error) {
    await state?.store.close().catch(() => {});
    await log.wal.close().catch(() => {});
    throw error;
  }
}

/** A mark has one sentence, so this is ample. */
const MAX_MARK_BYTES = 65_536;

/** A mark that cannot be read counts as an empty one. */
async function readMark(path: string, { disk }: Start): Promise<string | undefined> {
  if (!(await disk.exists(path))) return undefined;
  const bytes = await readWholeFile(disk, path, MAX_MARK_BYTES).catch(() => []);
  return Buffer.from(bytes).toString();
}

/** Describes a damaged store for the plan. Rethrows any other error. */
async function inspectDamage(error: unknown, start: Start): Promise<Inspected> {
  const { layout, disk, repairs } = start;
  const damage = error instanceof CorruptStoreError ? error : damageBehind(error);
  if (damage === undefined) throw error;
  await assertNotInUse(layout.backendPath, disk);
  const problem = damage.message;
  if (!(await walExists(disk, layout.walDirectory))) return { kind: 'broken-log', problem, damage };
  if (repairs !== undefined) repairs.isUnderWay = true;
  const log = await readOwnLog(start);
  if (log.mayMove) reportDamaged(log, start);
  const reach = log.reachIndex === 0 ? 'complete' : 'partial';
  return {
    kind: 'damaged',
    problem,
    damage,
    wal: log.isShort ? 'short' : reach,
    hasOthers: log.peerUrls.length > 0,
    repair: new StoreRepair(log, damage, start),
  };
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
