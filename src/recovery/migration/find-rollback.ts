import { dirname } from 'node:path';
import { errorText } from '../../base/errors.js';
import {
  EtcdRollback,
  type RollbackDependencies,
  retireDatabase,
  retiredDatabase,
} from '../../server/etcd-rollback.js';
import { fitsTerm, readDatabaseFacts } from './etcd-database.js';

/** The WAL that this member continues. */
export interface CommonLog {
  /** The WAL starts after this entry. */
  readonly snapshotIndex: number;
  readonly storage: { term(index: number): number | undefined };
}

/**
 * Checks whether the WAL continues from etcd's database. If the database were ahead of the WAL, or belonged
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
    isOfThisLog = term !== undefined && fitsTerm(facts, term, snapshotIndex);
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
    await retireDatabase(path, dependencies);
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
