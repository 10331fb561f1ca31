import { join, relative, sep } from 'node:path';
import {
  CERTIFICATES,
  DAMAGED_MEMBER,
  INITIAL_RESTORE,
  layoutOf,
  MEMBER_DIRECTORY,
  type MemberLayout,
  memberLayoutOf,
  STANDBY_DIRECTORY,
  UNFINISHED_FOR_ETCD,
  UNFINISHED_MEMBER,
} from '../../base/layout.js';
import { shellLine } from '../../base/shell-line.js';
import { RestoreError } from '../../server/errors.js';
import type { Disk } from '../../storage/disk.js';
import { makeDurableDirectory } from '../../storage/make-directory.js';

/** A new ext4 file system has this directory. */
export const LOST_AND_FOUND = 'lost+found';

/** Where a member's data goes. */
export interface Targets {
  /** Must be empty or not exist. */
  readonly dataDir: string;
  /** Empty: `member/wal` in the data directory. Otherwise it must be empty or not exist. */
  readonly walDir: string;
  /** The data is for etcd, which must not start on a part of it either. */
  readonly isForEtcd?: boolean;
}

/** Whether a data directory has nothing but what a new volume or an interrupted command leaves, or damaged files. */
export async function isVacant(targets: Targets, disk: Disk): Promise<boolean> {
  const { dataDir, walDir, isForEtcd } = targets;
  const names = await contentOf(dataDir, disk);
  const remains = [UNFINISHED_MEMBER, INITIAL_RESTORE, CERTIFICATES];
  if (isForEtcd && names.includes(UNFINISHED_MEMBER)) remains.push(UNFINISHED_FOR_ETCD);
  // `member.part` shows that the operator has chosen this directory for a restore. Other files are
  // then allowed, such as an audit log or a saved snapshot.
  if (names.includes(UNFINISHED_MEMBER)) {
    const ofMembers = [MEMBER_DIRECTORY, STANDBY_DIRECTORY, UNFINISHED_FOR_ETCD];
    remains.push(...names.filter((name) => !ofMembers.includes(name)));
  }
  // The volume of the WAL may be mounted in this one.
  const logName = walDir === '' ? undefined : relative(dataDir, walDir).split(sep)[0];
  if (logName !== undefined && logName !== MEMBER_DIRECTORY) remains.push(logName);
  return names.every((name) => remains.includes(name) || name.startsWith(DAMAGED_MEMBER));
}

/** @throws RestoreError if one of the targets is in use */
export async function checkRestoreTargets(
  dataDir: string,
  walDir: string,
  disk: Disk,
): Promise<void> {
  if (!(await isVacant({ dataDir, walDir }, disk).catch(() => false))) {
    const refusal = `data-dir ${JSON.stringify(dataDir)} not empty or could not be read`;
    throw new RestoreError(refusal + (await vacatingAdvice(dataDir, disk)));
  }
  if (walDir === '') return;
  await checkWalDir(walDir, disk, await disk.exists(join(dataDir, UNFINISHED_MEMBER)));
}

async function vacatingAdvice(dataDir: string, disk: Disk): Promise<string> {
  const names = await contentOf(dataDir, disk).catch((): string[] => []);
  const [only, ...others] = names.filter(
    (name) => name !== UNFINISHED_MEMBER && !name.startsWith(DAMAGED_MEMBER),
  );
  if (others.length > 0 || (only !== MEMBER_DIRECTORY && only !== STANDBY_DIRECTORY)) return '';
  let number = 1;
  while (names.includes(DAMAGED_MEMBER + number)) number++;
  const move = shellLine('mv', join(dataDir, only), join(dataDir, DAMAGED_MEMBER + number));
  return `. To set its ${only} aside, stop that, and run: ${move}`;
}

/**
 * The directory `member` of a data directory while a command writes it. Nothing is written outside the
 * targets, because each may be a volume in a container whose root is read-only.
 *
 * 1. `member.part` is created in the data directory. While it exists, no member starts there.
 * 2. The command fills it, and the directory of the WAL if that is elsewhere.
 * 3. One rename makes it `member`.
 *
 * For etcd, `member.part` stays empty, and {@link UNFINISHED_FOR_ETCD} is filled and renamed.
 *
 * After a crash, the next attempt empties `member.part`, but does not remove it even if it fails.
 * Otherwise a member could start without data.
 */
export class NewMember {
  /** Becomes `member`. */
  readonly directory: string;
  /** The paths in that directory. */
  readonly layout: MemberLayout;
  readonly #targets: Targets;
  readonly #disk: Disk;
  #undoLog: (() => Promise<void>) | undefined;

  private constructor(directory: string, targets: Targets, disk: Disk) {
    this.directory = directory;
    this.layout = memberLayoutOf(directory);
    this.#targets = targets;
    this.#disk = disk;
  }

  /** `fill` must make its files durable. If it fails, what it wrote is removed. */
  static async build<T>(
    targets: Targets,
    disk: Disk,
    fill: (member: NewMember) => Promise<T>,
  ): Promise<T> {
    const { dataDir } = targets;
    const directory = join(dataDir, targets.isForEtcd ? UNFINISHED_FOR_ETCD : UNFINISHED_MEMBER);
    const isNew = !(await disk.exists(dataDir));
    const marker = join(dataDir, UNFINISHED_MEMBER);
    const wasInterrupted = await disk.exists(marker);
    await makeDurableDirectory(marker, disk);
    let result: T;
    try {
      if (directory !== marker) await makeDurableDirectory(directory, disk);
      await empty(directory, disk);
      result = await NewMember.complete(directory, targets, disk, fill);
    } catch (error) {
      if (wasInterrupted) await empty(directory, disk);
      else for (const path of new Set([directory, marker])) await disk.removeTree(path);
      // A server may have been started there meanwhile, so do not delete its data.
      if (isNew && (await disk.readDirectory(dataDir)).length === 0) await disk.removeTree(dataDir);
      throw error;
    }
    if (directory !== marker) await disk.removeTree(marker);
    return result;
  }

  /** Steps 2 and 3 for a directory within the data directory. If `fill` fails, the directory stays. */
  static async complete<T>(
    directory: string,
    targets: Targets,
    disk: Disk,
    fill: (member: NewMember) => Promise<T>,
  ): Promise<T> {
    const member = new NewMember(directory, targets, disk);
    let result: T;
    try {
      result = await fill(member);
      await disk.syncDirectory(directory);
      await disk.rename(directory, layoutOf(targets.dataDir).memberDirectory);
    } catch (error) {
      await member.#undoLog?.();
      throw error;
    }
    await disk.syncDirectory(targets.dataDir);
    return result;
  }

  /**
   * Returns the directory for the WAL.
   * @throws RestoreError if a member has been started with it meanwhile
   */
  async claimWalDirectory(): Promise<string> {
    const { walDir } = this.#targets;
    const disk = this.#disk;
    if (walDir === '') return this.layout.walDirectory;
    await checkWalDir(walDir, disk, false);
    const isNew = !(await disk.exists(walDir));
    await makeDurableDirectory(walDir, disk);
    this.#undoLog = () => (isNew ? disk.removeTree(walDir) : empty(walDir, disk));
    return walDir;
  }
}

/** What an interrupted restore may have left is not deleted: it could be another member's WAL. */
async function checkWalDir(walDir: string, disk: Disk, wasInterrupted: boolean): Promise<void> {
  const names = await contentOf(walDir, disk).catch(() => undefined);
  if (names?.length === 0) return;
  const advice = wasInterrupted ? '; if it is from the interrupted restore, empty it first' : '';
  throw new RestoreError(`wal-dir ${JSON.stringify(walDir)} exists${advice}`);
}

async function contentOf(directory: string, disk: Disk): Promise<string[]> {
  if (!(await disk.exists(directory))) return [];
  return (await disk.readDirectory(directory)).filter((name) => name !== LOST_AND_FOUND);
}

async function empty(directory: string, disk: Disk): Promise<void> {
  for (const name of await contentOf(directory, disk)) await disk.removeTree(join(directory, name));
}
