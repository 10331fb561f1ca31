import { join, resolve } from 'node:path';
import { STANDBY_FOLDER, UNFINISHED_MEMBER } from '../../base/layout.js';
import type { Disk } from '../../storage/disk.js';
import { makeFolder } from '../../storage/make-folder.js';
import { listSegments } from '../../storage/wal/index.js';
import { DataDirectoryError } from './directory/errors.js';
import { findEtcdDatabase } from './directory/member-marker.js';

/** What an interrupted `backup restore` of an earlier kvorum leaves, next to the data directory. */
const unfinishedRestore = (dataDir: string): string => `${resolve(dataDir)}.restoring`;

/** The folders of a member. */
export interface MemberFolders {
  readonly snapFolder: string;
  readonly walFolder: string;
  /** The database of an etcd that has run here before or after this member; undefined if there is none. */
  readonly etcdDatabase: string | undefined;
}

/**
 * Creates the data directory and its `member/` folders if necessary, accessible only to their owner. Throws
 * {@link DataDirectoryError} if an etcd is running on it.
 */
export async function prepareDataDirectory(
  dataDir: string,
  walDir: string,
  { disk }: { readonly disk: Disk },
): Promise<MemberFolders> {
  const snapFolder = join(dataDir, 'member', 'snap');
  const walFolder = walDir === '' ? join(dataDir, 'member', 'wal') : walDir;
  await checkRestored(dataDir, disk);
  await makeFolder(dataDir, disk);
  await makeFolder(snapFolder, disk);
  const etcdDatabase = await findEtcdDatabase(snapFolder, disk);
  if (etcdDatabase === undefined) return { snapFolder, walFolder, etcdDatabase };
  const segments = await listSegments(disk, walFolder);
  for (const path of [etcdDatabase, ...segments.map((segment) => segment.path)]) {
    if (!(await disk.isLocked(path))) continue;
    throw new DataDirectoryError(`${path} is used by a running etcd: stop it first`);
  }
  return { snapFolder, walFolder, etcdDatabase };
}

/** On a standby, or after an interrupted restore, the member would start without data. */
async function checkRestored(dataDir: string, disk: Disk): Promise<void> {
  if (await disk.exists(join(dataDir, 'member'))) return;
  for (const path of [join(dataDir, UNFINISHED_MEMBER), unfinishedRestore(dataDir)]) {
    if (!(await disk.exists(path))) continue;
    if (await disk.exists(join(dataDir, STANDBY_FOLDER))) {
      throw new DataDirectoryError(
        `${dataDir} is a standby that has not been promoted: run "kvorum backup promote" first`,
      );
    }
    throw new DataDirectoryError(
      `${path} was left by an interrupted restore: run the restore again, or delete it to start without data`,
    );
  }
}
