import { dirname, join } from 'node:path';
import { errorText } from '../base/errors.js';
import { RETIRED_DATABASE } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import type { Disk } from '../storage/disk.js';
import { writeMarker } from './member-marker.js';
import { MIN_CLUSTER_VERSION } from './state/releases.js';

/** Where etcd's database is kept when etcd can no longer start with it. */
export const retiredDatabase = (snapDirectory: string): string =>
  join(snapDirectory, RETIRED_DATABASE);

export interface RollbackDependencies {
  readonly disk: Disk;
  readonly logger: Logger;
}

/**
 * Whether the etcd whose data this member has converted can still start on the directory and
 * continue from this member's state. This is possible as long as the WAL continues from etcd's
 * database, that is, until it is truncated for the first time. Until then, the WAL must contain
 * nothing that etcd does not know, so the cluster version is not raised.
 */
export class EtcdRollback {
  /** The last entry in etcd's database; 0 if it is new, or if the WAL does not continue from it. */
  readonly etcdIndex: number;
  readonly #dependencies: RollbackDependencies;
  /** The path of etcd's database; undefined if etcd cannot start any more. */
  #path: string | undefined;

  constructor(
    database: { readonly path: string; readonly index: number } | undefined,
    dependencies: RollbackDependencies,
  ) {
    this.etcdIndex = database?.index ?? 0;
    this.#path = database?.path;
    this.#dependencies = dependencies;
  }

  get isOpen(): boolean {
    return this.#path !== undefined;
  }

  /**
   * Whether the cluster must keep its version. The lowest version does not count: a cluster has it only until
   * all members have reported theirs.
   */
  pinsClusterVersion(clusterVersion: string | undefined): boolean {
    return this.isOpen && clusterVersion !== undefined && clusterVersion !== MIN_CLUSTER_VERSION;
  }

  /** The WAL was truncated and now starts after etcd's database. */
  close(): void {
    if (this.#path === undefined) return;
    // If the process ends before this is done, the next start does it.
    void retireDatabase(this.#path, this.#dependencies);
    this.#path = undefined;
    this.#dependencies.logger.info(
      'etcd can no longer start with this data directory: to return to it, use "etcdutl migrate --to etcd"; ' +
        '"etcdutl migrate --forget" deletes its old database',
    );
  }
}

/**
 * Replaces an outdated database with the marker. etcd's tools would otherwise mistake it for
 * current data.
 */
export async function retireDatabase(
  path: string,
  { disk, logger }: RollbackDependencies,
): Promise<void> {
  const snapDirectory = dirname(path);
  try {
    await disk.rename(path, retiredDatabase(snapDirectory));
    await writeMarker(snapDirectory, disk);
  } catch (error) {
    logger.warn('cannot set the old database of etcd aside', { path, error: errorText(error) });
  }
}
