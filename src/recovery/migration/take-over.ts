import { basename, dirname, join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Random } from '../../base/random.js';
import { DataDirectoryError, REPLACE_MEMBER } from '../../server/errors.js';
import { SnapshotRefusedError } from '../../server/snapshots/errors.js';
import { consistentIndexOf } from '../../server/snapshots/recovery.js';
import { BackendLockedError, moveIntoPlace, removeReplaced } from '../../storage/backend/index.js';
import { BoltCorruptError } from '../../storage/bolt/index.js';
import type { Disk } from '../../storage/disk.js';
import { freeBytesIn } from '../../storage/free-bytes.js';
import { WalError } from '../../storage/wal/index.js';
import { convertSource } from './convert-source.js';
import { MigrationRefusedError, notEnoughSpace } from './errors.js';
import { readDatabaseFacts } from './etcd-database.js';
import { MembershipDamageError } from './etcd-membership.js';
import {
  type DataOfEtcd,
  findSource,
  RefusedDataError,
  type Source,
  type SourceDependencies,
} from './source.js';
import { refuseV2Keys } from './v2-keys.js';

/** The prefix of backends that are being written, in `member/`. */
const PART_PREFIX = 'from-etcd-';

export interface TakeOverOptions extends DataOfEtcd {
  /** The path of the live backend, which must not be open. */
  readonly backendPath: string;
}

export interface TakeOverDependencies extends SourceDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: Random;
  readonly step?: (name: TakeOverStep) => void;
}

/** The steps of a conversion. Each is reported when it is done. */
export type TakeOverStep = 'data checked' | 'backend written' | 'backend in place';

/**
 * Starts on the data of an etcd. Both programs use the same WAL format, so the WAL is continued, and only the
 * database is converted.
 *
 * 1. Database and WAL are checked. Any problem is reported before anything is written.
 * 2. The database is converted to a new backend next to the final location, and made durable.
 * 3. A rename moves it to its final location. After a crash before that, the directory is as etcd left it.
 *
 * etcd's files are only read, so etcd can start here until `retire.ts` has done the last step. If it has run
 * again, its database is converted again.
 *
 * Throws DataDirectoryError with a solution; nothing has changed then.
 */
export async function takeOverEtcdData(
  options: TakeOverOptions,
  dependencies: TakeOverDependencies,
): Promise<void> {
  const { etcdDatabase, backendPath } = options;
  const logger = dependencies.logger.child('server/migration');
  const isFirst = !(await hasOwnData(backendPath, dependencies.disk));
  await removeParts(dirname(backendPath), dependencies);
  try {
    const source = await findSource(options, dependencies);
    if (isFirst) await refuseV2Keys(options, dependencies);
    if (source === undefined) return;
    await install(source, isFirst, options, { ...dependencies, logger });
    logger.info('converted the data of etcd', {
      path: source.path,
      'applied-index': source.facts.index,
    });
  } catch (error) {
    if (error instanceof MigrationRefusedError) throw new DataDirectoryError(error.message);
    if (!isDataError(error)) throw error;
    if (isFirst) throw refusalOf(etcdDatabase, error);
    // A leader's snapshot may still have to be installed, so continue.
    logger.warn('the database of etcd cannot be used', {
      path: etcdDatabase,
      error: errorText(error),
    });
  }
}

/** Writes the backend and moves it to its final location. */
async function install(
  source: Source,
  isFirst: boolean,
  { etcdDatabase, backendPath }: TakeOverOptions,
  dependencies: TakeOverDependencies,
): Promise<void> {
  const { disk, random, step = () => {} } = dependencies;
  const memberDirectory = dirname(backendPath);
  step('data checked');
  // Use a random name, so that another process that starts here at the same time never uses an incomplete
  // backend.
  const part = join(memberDirectory, `${PART_PREFIX}${random.bytes(4).toString('hex')}`);
  try {
    await convertSource(source, part, dependencies);
    step('backend written');
    await refuseIfUsed(source, etcdDatabase, disk);
    // The rename fails if another process was faster.
    if (isFirst) await disk.rename(part, backendPath);
    else await moveIntoPlace(disk, backendPath, part);
  } catch (error) {
    await disk.removeTree(part);
    throw (await fullDiskError(source, memberDirectory, error, disk)) ?? error;
  }
  await disk.syncDirectory(memberDirectory);
  step('backend in place');
  await removeReplaced(disk, backendPath);
}

/**
 * The error if a conversion failed because of too little disk space. Its incomplete output is already
 * deleted.
 */
async function fullDiskError(
  { path }: Source,
  memberDirectory: string,
  cause: unknown,
  disk: Disk,
): Promise<DataDirectoryError | undefined> {
  const neededBytes = await disk.fileSizeBytes(path);
  const freeBytes = await freeBytesIn(disk, memberDirectory);
  if (isDataError(cause) || freeBytes >= neededBytes) return undefined;
  return new DataDirectoryError(
    `${path} could not be converted: ${notEnoughSpace(freeBytes, neededBytes)}. Nothing was changed: free disk space, or start ` +
      `that etcd again (${errorText(cause)})`,
    { cause },
  );
}

/**
 * If an etcd ran while its database was read, it may have reused pages that were not read yet. The result
 * would then be a mixture of two states, even if that etcd has ended. Throws RefusedDataError.
 */
async function refuseIfUsed(
  { path, facts }: Source,
  etcdDatabase: string,
  disk: Disk,
): Promise<void> {
  if (await disk.isLocked(etcdDatabase)) throw new RefusedDataError('is used by a running etcd');
  const { transactionId } = await readDatabaseFacts(disk, path);
  if (transactionId === facts.transactionId) return;
  throw new RefusedDataError('was changed by etcd in the meantime');
}

/**
 * Whether a member has a backend. During a replacement, it has another name that starts with the normal one.
 */
export async function hasOwnData(backendPath: string, disk: Disk): Promise<boolean> {
  const names = await disk.readDirectory(dirname(backendPath));
  return names.some((name) => name.startsWith(basename(backendPath)));
}

/** Removes the remains of interrupted conversions. Throws BackendLockedError if one is in progress. */
async function removeParts(
  memberDirectory: string,
  dependencies: TakeOverDependencies,
): Promise<void> {
  const { disk } = dependencies;
  for (const name of await disk.readDirectory(memberDirectory)) {
    if (!name.startsWith(PART_PREFIX)) continue;
    const path = join(memberDirectory, name);
    await consistentIndexOf(path, dependencies).catch((error: unknown) => {
      if (error instanceof BackendLockedError) throw error;
    });
    await disk.removeTree(path);
  }
}

/** Whether the error means that the data itself cannot be converted. */
export function isDataError(error: unknown): error is Error {
  return (
    error instanceof RefusedDataError ||
    error instanceof BoltCorruptError ||
    error instanceof MembershipDamageError ||
    error instanceof SnapshotRefusedError ||
    error instanceof WalError
  );
}

/** The message for the user: which file is affected, what is wrong with it, and a solution. */
export function refusalOf(etcdDatabase: string, error: Error): DataDirectoryError {
  let problem = `${etcdDatabase} is damaged: ${error.message}`;
  if (error instanceof RefusedDataError) problem = `${etcdDatabase} ${error.message}`;
  else if (error instanceof WalError) problem = error.message;
  return new DataDirectoryError(
    `${problem}. Nothing was changed: if that etcd still starts here, save a snapshot of it with ` +
      `"etcdctl snapshot save" and restore it with "etcdutl snapshot restore"; otherwise ${REPLACE_MEMBER}`,
    { cause: error },
  );
}
