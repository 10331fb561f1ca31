import { join } from 'node:path';
import {
  BackupError,
  type BackupStorage,
  type History,
  type Moment,
  type Piece,
  type Position,
  planRestore,
  type RestorePlan,
  readBaseFile,
  readLogPart,
} from '../../backup/index.js';
import { type Disk, nodeDisk } from '../../storage/disk.js';
import { makeFolder } from '../../storage/make-folder.js';
import { writeBlocks } from '../../storage/write-blocks.js';
import { foundingOf } from '../bootstrap/founding.js';
import { checkRestoreTargets, NewMember } from '../restore/new-member.js';
import {
  fillMember,
  type RestoreDependencies,
  type RestoreOptions,
} from '../restore/restore-snapshot.js';
import { SnapshotFile } from '../restore/snapshot-file.js';
import { convertDatabase } from '../snapshots/convert.js';
import { Replay, type ReplayDependencies } from './replay.js';
import { chooseRevisionBump } from './revision-bump.js';

export interface BackupRestoreOptions
  extends Omit<RestoreOptions, 'snapshotPath' | 'skipHashCheck' | 'revisionBump'> {
  readonly moment: Moment;
  /** Those of one cluster in the storage. */
  readonly histories: readonly History[];
  /** The newest revision that the cluster is known to have had. */
  readonly newestRevision: number;
  /** By default, revisions continue after all that clients can have seen. */
  readonly revisionBump: number | undefined;
}

/** What was restored. */
export interface Restored extends Position, Pick<RestorePlan, 'isLate' | 'nextUnixMs'> {
  readonly revisionBump: number;
}

/**
 * Makes the data directory of a member out of a continuous backup, as the store was at a moment.
 * The files of the first two steps lie in the unfinished member, and go before it is complete.
 *
 * 1. The nearest base before the moment becomes a backend.
 * 2. What the log has from there on is applied to it, up to the moment.
 * 3. What comes of it is restored as a snapshot is.
 *
 * Tells what was restored.
 * @throws BackupError, RestoreError, or the error of the disk or storage
 */
export async function restoreBackup(
  storage: BackupStorage,
  options: BackupRestoreOptions,
  dependencies: RestoreDependencies,
): Promise<Restored> {
  const { disk = nodeDisk, clock, logger } = dependencies;
  const tools = { disk, clock, logger: logger.child('server/backup') };
  const { dataDir, walDir, histories, newestRevision, initialMembers, moment } = options;
  const cluster = foundingOf(options);
  await checkRestoreTargets(dataDir, walDir, disk);
  const plan = await planRestore(storage, histories, moment);
  const { revisionBump = chooseRevisionBump(plan.base.revision, newestRevision, initialMembers) } =
    options;
  return NewMember.build(options, disk, async (member) => {
    const work = join(member.folder, 'backup');
    await makeFolder(work, disk);
    const snapshotPath = join(work, 'state.db');
    logger.info('reading the last base before that moment', { name: plan.base.name });
    await download(storage, plan.base, snapshotPath, disk);
    const position = await replayTo(moment, snapshotPath, plan, { ...tools, storage });
    const { expectedRevision = position.revision } = moment;
    if (position.revision !== expectedRevision) {
      throw new BackupError(
        `the backup has revision ${position.revision} at that time, not ${expectedRevision}`,
      );
    }
    const file = await SnapshotFile.open(snapshotPath, disk);
    try {
      await file.checkPages();
      // All that it was made of was checked.
      const restored = { ...options, snapshotPath, skipHashCheck: true, revisionBump };
      await fillMember(member, { file, cluster }, restored, dependencies);
    } finally {
      await file.close();
    }
    await disk.removeTree(work);
    const { isLate, nextUnixMs } = plan;
    return { ...position, isLate, nextUnixMs, revisionBump };
  });
}

async function download(
  storage: BackupStorage,
  base: Piece,
  path: string,
  disk: Disk,
): Promise<void> {
  const file = await disk.open(path, 'create');
  try {
    await writeBlocks(file, readBaseFile(storage, base));
  } finally {
    await file.close();
  }
}

/** Puts what the state at `path` became in its place. */
async function replayTo(
  moment: Moment,
  path: string,
  { base, logs, last }: RestorePlan,
  tools: ReplayDependencies & { readonly storage: BackupStorage },
): Promise<Position> {
  const { storage, disk, logger } = tools;
  const backendPath = `${path}.backend`;
  await convertDatabase(path, backendPath, { index: base.index, term: 0 }, tools);
  await disk.removeTree(path);
  const replay = await Replay.open(backendPath, tools);
  const { revision: lastRevision = Number.POSITIVE_INFINITY } = moment;
  const lastIndex = last?.index ?? Number.POSITIVE_INFINITY;
  try {
    let { unixMs } = last ?? base;
    logger.info('applying the log', { files: logs.length, from: base.revision });
    for (const log of logs) {
      const { entries, marks } = await readLogPart(storage, log);
      for (const entry of entries) {
        if (entry.index > lastIndex || replay.revision >= lastRevision) break;
        await replay.apply(entry);
      }
      if (last === undefined)
        unixMs = marks.find(({ index }) => index >= replay.index)?.unixMs ?? unixMs;
    }
    const { index, revision } = replay;
    const isThere = last === undefined ? revision === moment.revision : index === last.index;
    if (!isThere)
      throw new BackupError(`the backup does not lead there: it ends with revision ${revision}`);
    await replay.writeTo(path);
    return { index, revision, unixMs };
  } finally {
    await replay.close();
    await disk.removeTree(backendPath);
  }
}
