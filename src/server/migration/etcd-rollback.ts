import { dirname, join } from 'node:path';
import { errorText } from '../../base/errors.js';
import { RETIRED_DATABASE } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import type { Disk } from '../../storage/disk.js';
import { writeMarker } from '../start/directory/member-marker.js';
import { MIN_CLUSTER_VERSION } from '../state/releases.js';
import { readDatabaseFacts } from './etcd-database.js';

/** Where etcd's database is kept when etcd can no longer start with it. */
export const retiredDatabase = (snapFolder: string): string => join(snapFolder, RETIRED_DATABASE);

interface RollbackDependencies {
  readonly disk: Disk;
  readonly logger: Logger;
}

/**
 * Whether the etcd whose data this member has converted can still start on the directory and continue from
 * this member's state. This is possible as long as the log continues from etcd's database, that is, until it
 * is truncated for the first time. Until then, the log must contain nothing that etcd does not know, so the
 * cluster version is not raised.
 */
export class EtcdRollback {
  /** The last entry in etcd's database; 0 if it is new, or if the log does not continue from it. */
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

  /**
   * Whether the cluster must keep its version. The lowest version does not count: a cluster has it only until
   * all members have reported theirs.
   */
  pinsClusterVersion(clusterVersion: string | undefined): boolean {
    const isOpen = this.#path !== undefined;
    return isOpen && clusterVersion !== undefined && clusterVersion !== MIN_CLUSTER_VERSION;
  }

  /** The log was truncated and now starts after etcd's database. */
  close(): void {
    if (this.#path === undefined) return;
    // If the process ends before this is done, the next start does it.
    void retire(this.#path, this.#dependencies);
    this.#path = undefined;
    this.#dependencies.logger.info(
      'etcd can no longer start with this data directory: to return to it, use "etcdutl migrate --to etcd"; ' +
        '"etcdutl migrate --forget" deletes its old database',
    );
  }
}

/** Puts the marker in the place of an outdated database, which etcd's tools would take for current. */
async function retire(path: string, { disk, logger }: RollbackDependencies): Promise<void> {
  const snapFolder = dirname(path);
  try {
    await disk.rename(path, retiredDatabase(snapFolder));
    await writeMarker(snapFolder, disk);
  } catch (error) {
    logger.warn('cannot set the old database of etcd aside', { path, error: errorText(error) });
  }
}

/** The log that this member continues. */
export interface CommonLog {
  /** The log starts after this entry. */
  readonly snapshotIndex: number;
  readonly storage: { term(index: number): number | undefined };
}

/**
 * Checks whether the log continues from etcd's database. If the database were ahead of the log, or belonged
 * to another one, etcd would start nevertheless, and skip all entries up to the database's index.
 */
export async function findEtcdRollback(
  etcdDatabase: string | undefined,
  { snapshotIndex, storage }: CommonLog,
  dependencies: RollbackDependencies,
): Promise<EtcdRollback> {
  const { disk, logger } = dependencies;
  if (etcdDatabase === undefined) return new EtcdRollback(undefined, dependencies);
  let index = 0;
  let isOfThisLog = false;
  try {
    const facts = await readDatabaseFacts(disk, etcdDatabase);
    index = facts.index;
    const term = storage.term(index);
    isOfThisLog = term !== undefined && (facts.term === 0 || facts.term === term);
  } catch (error) {
    // This member does not need etcd's database, so continue.
    logger.warn('the database of etcd cannot be read', {
      path: etcdDatabase,
      error: errorText(error),
    });
    return new EtcdRollback(undefined, dependencies);
  }
  const path = etcdDatabase;
  if (index < snapshotIndex || !isOfThisLog) {
    logger.info(
      'found an old database of etcd, with which etcd must not start any more; "etcdutl migrate --forget" removes it',
      { path, 'new-path': retiredDatabase(dirname(path)) },
    );
    await retire(path, dependencies);
    return new EtcdRollback(undefined, dependencies);
  }
  logger.info(
    'until the log is truncated, etcd can start here again and continue from the state of this member',
    {
      path,
    },
  );
  return new EtcdRollback({ path, index }, dependencies);
}
