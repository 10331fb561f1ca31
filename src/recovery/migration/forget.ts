import { layoutOf } from '../../base/layout.js';
import { findEtcdDatabase } from '../../server/member-marker.js';
import type { Disk } from '../../storage/disk.js';
import { MigrationRefusedError } from './errors.js';
import { retiredDatabase } from './retire.js';

/** The removed file. */
export interface Forgotten {
  readonly path: string;
  readonly sizeBytes: number;
}

/**
 * Deletes the database of the etcd that ran here before.
 *
 * @throws MigrationRefusedError if there is none, or if it may contain data that this member does not have
 */
export async function forgetEtcd(dataDir: string, disk: Disk): Promise<Forgotten> {
  const { snapDirectory, backendPath } = layoutOf(dataDir);
  const current = await findEtcdDatabase(snapDirectory, disk);
  if (current !== undefined) {
    throw new MigrationRefusedError(
      `${current} may be the only data of this member: start kvorum first, which takes it over`,
    );
  }
  const path = retiredDatabase(snapDirectory);
  if (!(await disk.exists(path))) {
    throw new MigrationRefusedError(`there is no database of etcd in ${snapDirectory}`);
  }
  if (!(await disk.exists(backendPath))) {
    throw new MigrationRefusedError(`${path} is outdated, but the only database of this member`);
  }
  const sizeBytes = await disk.fileSizeBytes(path);
  await disk.remove(path);
  await disk.syncDirectory(snapDirectory);
  return { path, sizeBytes };
}
