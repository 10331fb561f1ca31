import type { Clock } from '../../base/clock.js';
import { backendDirectory, layoutOf } from '../../base/layout.js';
import { silentLogger } from '../../base/logger.js';
import { CorruptStoreError, type KeyValueHash } from '../../mvcc/index.js';
import { findEtcdDatabase } from '../../server/member-marker.js';
import { BoltCorruptError } from '../../storage/bolt/index.js';
import type { Disk } from '../../storage/disk.js';
import { freeBytesIn } from '../../storage/free-bytes.js';
import { Snapshotter } from '../../storage/snap/index.js';
import { withStoreOfFile } from '../restore/file-hash.js';
import { checkRecord } from './convert-source.js';
import { MigrationRefusedError, notEnoughSpace, refuseRemoved } from './errors.js';
import { type DatabaseFacts, readDatabaseFacts } from './etcd-database.js';
import { unknownReleaseReason } from './releases.js';
import { findLockedFile, retiredDatabase } from './retire.js';
import { findSource } from './source.js';
import { isDataError, refusalOf } from './take-over.js';
import { refuseV2Keys } from './v2-keys.js';

/** The data to examine. */
export type MigrationSubject =
  /** An etcd data directory. An empty `walDir` means `member/wal` in it. */
  | { readonly dataDir: string; readonly walDir: string }
  /** A file written by `etcdctl snapshot save`, which contains no WAL. */
  | { readonly snapshotPath: string };

/** What the first start of kvorum would find, and how much time and memory it would need. */
export interface MigrationCheck {
  /** The path of the database. */
  readonly path: string;
  readonly sizeBytes: number;
  readonly clusterVersion: string | undefined;
  readonly members: readonly string[];
  /** Number of keys that exist at the revision of the hash. */
  readonly keys: number;
  /** etcd and kvorum both return this hash for that revision, unless one of them has compacted meanwhile. */
  readonly hash: KeyValueHash;
  readonly startSeconds: number;
  readonly memoryBytes: number;
}

export interface MigrationCheckDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

/**
 * How much longer a real start takes than this check. A start also writes the data and reads it again.
 * Measured in CPU time, it takes 1.6 times as long with values of 64 bytes, and 3 times with 2 KB.
 */
const START_PER_CHECK = 3;
/** Measured with 1,000,000 and 4,000,000 keys, which needed 430 and 948 MB. */
const MEMORY_BASE_BYTES = 260e6;
const MEMORY_PER_KEY_BYTES = 175;

/**
 * Examines etcd's data like the first start of kvorum would, without changing anything.
 *
 * @throws MigrationRefusedError if kvorum would not start on it, with the reason and a solution
 */
export async function checkMigration(
  subject: MigrationSubject,
  { disk, clock }: MigrationCheckDependencies,
): Promise<MigrationCheck> {
  const startMs = clock.nowMs();
  const { path, facts, members } = await examine(subject, { disk, clock });
  try {
    const found = await withStoreOfFile(
      path,
      async (store) => ({ keys: store.keyCount, hash: await store.hashByRevision(0) }),
      checkRecord,
    );
    const sizeBytes = await disk.fileSizeBytes(path);
    const freeBytes = 'dataDir' in subject ? await freeBytesIn(disk, subject.dataDir) : sizeBytes;
    if (freeBytes < sizeBytes) {
      throw new MigrationRefusedError(notEnoughSpace(freeBytes, sizeBytes));
    }
    return {
      path,
      sizeBytes,
      ...found,
      clusterVersion: facts.clusterVersion,
      members: members.map(({ name, id }) => name || id.toString(16)),
      startSeconds: ((clock.nowMs() - startMs) / 1000) * START_PER_CHECK,
      memoryBytes: MEMORY_BASE_BYTES + found.keys * MEMORY_PER_KEY_BYTES,
    };
  } catch (error) {
    if (error instanceof BoltCorruptError || error instanceof CorruptStoreError) {
      throw new MigrationRefusedError(refusalOf(path, error).message);
    }
    throw error;
  }
}

type Examined = Pick<MigrationCheck, 'path'> & {
  readonly facts: DatabaseFacts;
  readonly members: DatabaseFacts['members'];
};

/** Examines everything except the keys. */
async function examine(
  subject: MigrationSubject,
  { disk, clock }: MigrationCheckDependencies,
): Promise<Examined> {
  if ('dataDir' in subject) return examineDirectory(subject, { disk, clock });
  const path = subject.snapshotPath;
  const facts = await readDatabaseFacts(disk, path);
  const reason = unknownReleaseReason(facts);
  if (reason !== undefined) throw new MigrationRefusedError(`${path} ${reason}`);
  return { path, facts, members: facts.members };
}

async function examineDirectory(
  { dataDir, walDir }: { readonly dataDir: string; readonly walDir: string },
  { disk, clock }: MigrationCheckDependencies,
): Promise<Examined> {
  const { snapDirectory, walDirectory } = layoutOf(dataDir, walDir);
  const etcdDatabase = await findEtcdDatabase(snapDirectory, disk);
  const isKept = etcdDatabase !== undefined || (await disk.exists(retiredDatabase(snapDirectory)));
  if (isKept && (await disk.exists(backendDirectory(dataDir)))) {
    throw new MigrationRefusedError(`kvorum has already converted the data in ${dataDir}`);
  }
  if (etcdDatabase === undefined) {
    throw new MigrationRefusedError(`${dataDir} contains no data of etcd`);
  }
  if (await findLockedFile(etcdDatabase, walDirectory, disk)) {
    throw new MigrationRefusedError(
      `etcd is running on ${dataDir}: stop it, or save a snapshot with "etcdctl snapshot save" and check that file`,
    );
  }
  // The Snapshotter renames damaged files; prevent that here.
  const reading: Disk = { ...disk, rename: async () => {} };
  const snapshotter = new Snapshotter(
    { directory: snapDirectory },
    { disk: reading, logger: silentLogger },
  );
  try {
    const source = await findSource({ etcdDatabase, walDirectory }, { disk: reading, snapshotter });
    await refuseV2Keys({ etcdDatabase, walDirectory }, { disk: reading, snapshotter, clock });
    if (source !== undefined) {
      const { memberId, facts, members } = source;
      // The WAL decides whether it was removed: see forgetRemovals in server/snapshots/convert.ts.
      if (!members.some(({ id }) => id === memberId)) refuseRemoved(memberId, facts.removedIds);
      return source;
    }
  } catch (error) {
    if (isDataError(error)) throw new MigrationRefusedError(refusalOf(etcdDatabase, error).message);
    throw error;
  }
  throw new MigrationRefusedError(`etcd has never stored anything in ${dataDir}`);
}
