import { join } from 'node:path';
import {
  AdvisedError,
  BackupError,
  listBackupFiles,
  type Position,
} from '../../../backup/index.js';
import { sleep } from '../../../base/clock.js';
import { errorText } from '../../../base/errors.js';
import { DAMAGED_MEMBER, layoutOf } from '../../../base/layout.js';
import { shellLine } from '../../../base/shell-line.js';
import {
  type InitialCluster,
  type InitialClusterOptions,
  initialClusterOf,
} from '../../../server/state/initial-cluster.js';
import { damageBehind } from '../../../storage/backend/index.js';
import { writeSmallFile } from '../../../storage/write-blocks.js';
import { bootstrapStore } from '../../directory/bootstrap-store.js';
import { LOST_AND_FOUND, NewMember, type Targets } from '../../directory/new-member.js';
import { salvageCommand } from '../../restore/snapshot-file.js';
import { Replay } from '../replay.js';
import { chooseRevisionBump } from '../revision-bump.js';
import { StandbyDirectory, type StandbyState } from './directory.js';
import { Standby, type StandbyDependencies, StandbyStoreError } from './standby.js';

/**
 * A cluster that writes saves a segment every two seconds; if its writer has failed, after four.
 */
const QUIET_MS = 5000;
const LIST_INTERVAL_MS = 500;
const LOCK_INTERVAL_MS = 50;

/** The last entry of a promoted standby. All members of a new cluster need the same. */
export type StandbyPosition = Pick<StandbyState, 'timeline' | 'index'>;

export interface PromoteOptions extends Targets, InitialClusterOptions {
  /** Promote even if the cluster still writes, or the backup's newest state cannot be reached. */
  readonly isForced: boolean;
  /** The position of the member that was promoted first; undefined for the newest. */
  readonly position: StandbyPosition | undefined;
  /** By default, revisions continue after all that clients can have seen. */
  readonly revisionBump: number | undefined;
  /** The flags with which `backup restore` makes the same member. */
  readonly restoreFlags?: readonly string[];
  /** How long to wait for the follower; 0 for no limit. */
  readonly timeoutMs: number;
  /**
   * Makes the user of the follower and the member the owner of a directory, before either uses it
   * again.
   */
  readonly handOver: (dir: string) => Promise<void>;
}

export interface Promoted extends Position, StandbyPosition {
  readonly revisionBump: number;
}

/**
 * Makes a standby the data directory of a new cluster's member, without copying its store.
 *
 * 1. The backup is watched for some seconds: the old cluster must not write any more.
 * 2. The follower releases the directory, and the last segments are applied.
 * 3. `state.json` notes the promotion. If it fails before this, the follower goes on; after this,
 *    only another promotion can complete it.
 * 4. The store gets its new revision and members, and a WAL (`bootstrapStore`).
 * 5. A rename makes it the member.
 *
 * @throws BackupError if it is refused
 */
export async function promoteStandby(
  options: PromoteOptions,
  dependencies: StandbyDependencies,
): Promise<Promoted> {
  const directory = new StandbyDirectory(options.dataDir, dependencies);
  const cluster = initialClusterOf(options);
  const completed = await completePromoted(directory);
  if (completed !== undefined) return completed;
  const seen = await readProgress(directory, options, dependencies);
  await checkWalDir(options, seen, dependencies);
  const mustWatch = !options.isForced && !options.position && seen.revisionBump === undefined;
  if (mustWatch) await checkQuiet(seen, dependencies).catch(withAdvice);
  const unlock = await takeLock(directory, options, dependencies);
  let promoted: Promoted;
  try {
    promoted = await promoteLocked(directory, cluster, options, dependencies);
  } catch (error) {
    if (damageBehind(error) === undefined) throw error;
    await directory.removeState();
    const advice = 'run the command again, which makes a new store of the backup';
    throw new BackupError(`${errorText(error)}: ${advice}`, { cause: error });
  } finally {
    await unlock();
    for (const path of [directory.path, ...(await directory.listKeptPaths())])
      await options.handOver(path);
    await directory.withdrawRequest();
    await directory.warnOfKept();
  }
  await directory.remove();
  return promoted;
}

/** Cleans up after a promotion that was interrupted after its rename, and returns its result. */
async function completePromoted(directory: StandbyDirectory): Promise<Promoted | undefined> {
  if (!(await directory.checkPromoted())) return undefined;
  const state = await directory.readState();
  await directory.warnOfKept();
  await directory.remove();
  if (state?.revisionBump === undefined) return undefined;
  return { ...state, revisionBump: state.revisionBump };
}

async function promoteLocked(
  directory: StandbyDirectory,
  cluster: InitialCluster,
  options: PromoteOptions,
  dependencies: StandbyDependencies,
): Promise<Promoted> {
  const found = await directory.readState();
  const isResumed = found?.revisionBump !== undefined;
  const state = isResumed ? found : await catchUp(directory, options, dependencies);
  const { timeline, index, revision, unixMs, newestRevision } = state;
  const { position = state } = options;
  if (position.timeline !== timeline || position.index !== index) {
    throw new BackupError(
      `this standby is at ${timeline}/${index}, not at --position. Promote the one that is ` +
        'furthest first, or add this member to the new cluster without data',
    );
  }
  const revisionBump =
    state.revisionBump ??
    options.revisionBump ??
    chooseRevisionBump(revision, newestRevision, options.initialMembers);
  if (revisionBump !== (options.revisionBump ?? revisionBump)) {
    throw new BackupError(`an interrupted promotion has used --bump-revision=${revisionBump}`);
  }
  await directory.writeState({ ...state, revisionBump });
  const dir = join(directory.path, state.store);
  const { walDir } = options;
  await NewMember.complete(dir, options, dependencies.disk, async (member) => {
    const { backendPath, promotedMark } = member.layout;
    // After an interruption the checkpoint may exist, and then none would become due.
    const whenRaised = isResumed ? undefined : () => writeCheckpoint(backendPath, dependencies);
    await bootstrapStore(member, { cluster, revision, revisionBump, whenRaised }, dependencies);
    await writeSmallFile(dependencies.disk, promotedMark, '');
    for (const path of walDir === '' ? [dir] : [dir, walDir]) await options.handOver(path);
  });
  return { timeline, index, revision, unixMs, revisionBump };
}

/** Writes a checkpoint of the index. Without it, the first start would read the whole store. */
async function writeCheckpoint(path: string, dependencies: StandbyDependencies): Promise<void> {
  const replay = await Replay.open(path, dependencies, { checkpointDueBytes: 1 });
  await replay.whenCheckpointed().finally(() => replay.close());
}

type Progress = Pick<StandbyState, 'cluster' | 'cursor' | 'revisionBump'>;

async function readProgress(
  directory: StandbyDirectory,
  { position, restoreFlags = [] }: PromoteOptions,
  { storage, keyFlags = [], disk, clock }: StandbyDependencies,
): Promise<Progress> {
  const { dataDir } = directory;
  if (await directory.checkPromoted()) throw new BackupError(`${dataDir} is promoted already`);
  await directory.checkUsable();
  const state = await directory.readState();
  if (state !== undefined) return state;
  const cluster = await directory.findCluster(storage);
  if (cluster !== undefined) return { cluster, cursor: '' };
  if ((await directory.listStores()).length > 0)
    throw beyondRepair(directory, 'its timeline is not there');
  const problem = `${dataDir} has no store of "backup follow"`;
  // A restore might give it another state than the first member has.
  if (position)
    throw new BackupError(`${problem}: add this member to the new cluster without data`);
  const aside = join(dataDir, DAMAGED_MEMBER + Math.floor(clock.unixMs() / 1000));
  const steps = [
    ...((await disk.exists(directory.path)) ? [shellLine('mv', directory.path, aside)] : []),
    shellLine('etcdutl', 'backup', 'restore', storage.url, ...keyFlags, ...restoreFlags),
    shellLine('touch', layoutOf(dataDir).promotedMark),
  ];
  throw new BackupError(`${problem}. Stop that command, and run: ${steps.join(' && ')}`);
}

function beyondRepair({ dataDir }: StandbyDirectory, reason: string): BackupError {
  return new BackupError(
    `the standby is damaged, and the backup cannot repair it: ${reason}. To save what is readable, run: ${salvageCommand(dataDir)}`,
  );
}

/** What an interrupted promotion may have left is not deleted: it could be another member's WAL. */
async function checkWalDir(
  { walDir }: Targets,
  { revisionBump }: Progress,
  { disk }: StandbyDependencies,
): Promise<void> {
  if (walDir === '' || !(await disk.exists(walDir))) return;
  if ((await disk.readDirectory(walDir)).every((name) => name === LOST_AND_FOUND)) return;
  const advice =
    revisionBump === undefined ? '' : '; if it is from the interrupted promotion, empty it first';
  throw new BackupError(`wal-dir ${JSON.stringify(walDir)} is not empty${advice}`);
}

/**
 * Throws if the cluster still writes. It watches for a new file, because the clocks of two sites
 * cannot be compared.
 */
async function checkQuiet(
  { cluster, cursor }: Progress,
  { storage, hiddenStorage, clock, logger }: StandbyDependencies,
): Promise<void> {
  const countFiles = async (): Promise<string> => {
    let count = 0;
    let last = '';
    for (const part of [storage, hiddenStorage]) {
      for await (const { name } of listBackupFiles(part, clock, cluster, cursor)) {
        count++;
        last = name;
      }
    }
    return `${count} ${last}`;
  };
  logger.info('watching whether the cluster still writes', { seconds: QUIET_MS / 1000 });
  const before = await countFiles();
  for (const endMs = clock.nowMs() + QUIET_MS; clock.nowMs() < endMs;) {
    await sleep(clock, LIST_INTERVAL_MS);
    if ((await countFiles()) === before) continue;
    throw new BackupError(`cluster ${cluster} still writes to the backup: stop it first`);
  }
}

function withAdvice(error: unknown): never {
  if (error instanceof StandbyStoreError) throw error;
  const reason = errorText(error).replace(/\.$/, '');
  throw new BackupError(
    `${reason}${error instanceof AdvisedError ? '\n' : '. '}To take over anyway, add --force`,
    { cause: error },
  );
}

async function takeLock(
  directory: StandbyDirectory,
  { timeoutMs, handOver }: PromoteOptions,
  { clock }: StandbyDependencies,
): Promise<() => Promise<void>> {
  const endMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.nowMs() + timeoutMs;
  do {
    await directory.requestPromotion();
    const unlock = await directory.lock();
    if (unlock !== undefined) return unlock;
    await sleep(clock, LOCK_INTERVAL_MS);
  } while (clock.nowMs() < endMs);
  await handOver(directory.path);
  await directory.withdrawRequest();
  throw new BackupError(`"backup follow" does not release ${directory.dataDir}: stop it first`);
}

/** Applies the last segments, and returns the state after them. */
async function catchUp(
  directory: StandbyDirectory,
  options: PromoteOptions,
  dependencies: StandbyDependencies,
): Promise<StandbyState> {
  const { isForced, position } = options;
  const { cluster } = await readProgress(directory, options, dependencies);
  const standby = await Standby.open(cluster, directory, dependencies);
  const limit = position === undefined ? {} : { index: position.index };
  const isThere = (): boolean => (standby.state?.index ?? 0) >= (position?.index ?? Infinity);
  try {
    await standby.checkStore();
    if (!isThere()) {
      if (!(await standby.applyNext(limit)) && !isThere()) await standby.resynchronize(limit);
      if (position === undefined) await standby.checkRightStorage();
    }
  } catch (error) {
    if (standby.state === undefined) throw beyondRepair(directory, errorText(error));
    if (!isForced || error instanceof StandbyStoreError) withAdvice(error);
    dependencies.logger.warn('the standby may lack saved writes', { error: errorText(error) });
  } finally {
    await standby.close();
  }
  const { state, warning: reason } = standby;
  if (state === undefined) throw beyondRepair(directory, 'no store could be made');
  if (reason !== undefined) dependencies.logger.warn('the standby keeps its data', { reason });
  return state;
}
