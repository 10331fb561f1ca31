import {
  BackupError,
  type BackupFile,
  type BackupStorage,
  DamageError,
  isUnrelated,
  lineageAt,
  type Moment,
  type Position,
  passedOver,
  planRestore,
  type RestorePlan,
  readFullBackup,
  readSegment,
  type Timeline,
  unrelatedText,
} from '../../backup/index.js';
import { convertDatabase } from '../../server/snapshots/convert.js';
import { initialClusterOf } from '../../server/state/initial-cluster.js';
import { nodeDisk } from '../../storage/disk.js';
import { writeBlocks } from '../../storage/write-blocks.js';
import { bootstrapStore } from '../directory/bootstrap-store.js';
import { checkRestoreTargets, NewMember } from '../directory/new-member.js';
import type { RestoreDependencies, RestoreOptions } from '../restore/restore-snapshot.js';
import { Replay, type ReplayDependencies } from './replay.js';
import { chooseRevisionBump } from './revision-bump.js';

export interface BackupRestoreOptions
  extends Omit<RestoreOptions, 'snapshotPath' | 'skipHashCheck' | 'revisionBump'> {
  readonly moment: Moment;
  /** The timelines of one cluster in the storage. */
  readonly timelines: readonly Timeline[];
  /** The newest revision that the cluster is known to have had. */
  readonly newestRevision: number;
  /** By default, revisions continue after all that clients can have seen. */
  readonly revisionBump: number | undefined;
  readonly observer?: ReplayObserver;
}

/** Sees the states that a restore passes. What it throws ends the restore. */
export interface ReplayObserver {
  /** Called for the full backup, and after each entry. */
  reached(replay: Replay): Promise<void> | undefined;
  /** Called for the state that is restored. */
  ended(replay: Replay): Promise<void>;
}

/** What was restored. */
export interface Restored extends Position, Pick<RestorePlan, 'isLate' | 'nextUnixMs'> {
  readonly revisionBump: number;
}

/**
 * Creates a member's data directory from a continuous backup, with the store as it was at a moment.
 *
 * 1. The last full backup before the moment becomes a backend.
 * 2. The segments after it are applied, up to the moment.
 * 3. The result becomes the store of a new cluster.
 *
 * @throws BackupError, RestoreError, or the error of the disk or storage
 */
export async function restoreBackup(
  storage: BackupStorage,
  options: BackupRestoreOptions,
  dependencies: RestoreDependencies & Pick<ReplayDependencies, 'random'>,
): Promise<Restored> {
  const { disk = nodeDisk, clock, random, logger } = dependencies;
  const tools = { disk, clock, random, logger: logger.child('server/backup') };
  const { dataDir, walDir, timelines, newestRevision, initialMembers, moment } = options;
  const cluster = initialClusterOf(options);
  await checkRestoreTargets(dataDir, walDir, disk);
  const { name } = passedOver(timelines) ?? {};
  const chosen = lineageAt(timelines, moment).at(-1);
  if (isUnrelated(chosen?.lineage)) {
    logger.warn('restoring a cluster that began empty, without the data that was saved before it', {
      history: chosen?.name,
    });
  } else if (name !== undefined) {
    logger.warn('the newest timeline is not restored', {
      reason: unrelatedText(storage.url, name),
    });
  }
  const plan = await planRestore(storage, timelines, moment);
  const { revisionBump = chooseRevisionBump(plan.full.revision, newestRevision, initialMembers) } =
    options;
  return NewMember.build(options, disk, async (member) => {
    const { backendPath } = member.layout;
    logger.info('reading the last full backup before that moment', { name: plan.full.name });
    const position = await replayTo(options, backendPath, plan, { ...tools, storage });
    await bootstrapStore(member, { cluster, revision: position.revision, revisionBump }, tools);
    const { isLate, nextUnixMs } = plan;
    return { ...position, isLate, nextUnixMs, revisionBump };
  });
}

/**
 * Converts a full backup to a backend. The downloaded file is kept beside the backend until that is
 * done.
 * @throws DamageError
 */
export async function unpackFullBackup(
  full: BackupFile,
  backendPath: string,
  tools: ReplayDependencies & { readonly storage: BackupStorage },
): Promise<void> {
  const { storage, disk } = tools;
  const path = `${backendPath}.db`;
  {
    await using file = await disk.open(path, 'create');
    await writeBlocks(file, readFullBackup(storage, full));
  }
  await convertDatabase(path, backendPath, { index: full.index, term: 0 }, tools);
  await disk.removeTree(path);
}

/** Makes a backend with the state at the end of a plan. */
export async function replayTo(
  { moment, observer, timelines }: Pick<BackupRestoreOptions, 'moment' | 'observer' | 'timelines'>,
  backendPath: string,
  { full, segments, last }: RestorePlan,
  tools: ReplayDependencies & { readonly storage: BackupStorage },
): Promise<Position> {
  const { storage, logger } = tools;
  await unpackFullBackup(full, backendPath, tools).catch((error: unknown) => {
    const hasOlder = timelines.some(({ fullBackups }) => fullBackups.indexOf(full) > 0);
    if (!(error instanceof DamageError && hasOlder)) throw error;
    throw new DamageError(
      `${error.message}. To start from the full backup before it, move it out of the backup`,
    );
  });
  await using replay = await Replay.open(backendPath, tools);
  const { revision: lastRevision = Number.POSITIVE_INFINITY } = moment;
  const lastIndex = last?.index ?? Number.POSITIVE_INFINITY;
  let { unixMs } = last ?? full;
  logger.info('applying the log', { files: segments.length, from: full.revision });
  await observer?.reached(replay);
  for (const segment of segments) {
    const { entries, marks } = await readSegment(storage, segment);
    for (const entry of entries) {
      if (entry.index > lastIndex || replay.revision >= lastRevision) break;
      await replay.apply(entry);
      await observer?.reached(replay);
    }
    if (last === undefined)
      unixMs = marks.find(({ index }) => index >= replay.index)?.unixMs ?? unixMs;
  }
  const { index, revision } = replay;
  const isThere = last === undefined ? revision === moment.revision : index === last.index;
  if (!isThere)
    throw new BackupError(`the backup does not lead there: it ends with revision ${revision}`);
  const { expectedRevision = revision } = moment;
  if (revision !== expectedRevision) {
    throw new BackupError(
      `the backup has revision ${revision} at that time, not ${expectedRevision}`,
    );
  }
  await observer?.ended(replay);
  await replay.sync();
  return { index, revision, unixMs };
}
