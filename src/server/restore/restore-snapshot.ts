import { dirname, join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { encodeMember, formatId } from '../../membership/index.js';
import { encodeMainRevision, mainOfRevisionKey } from '../../mvcc/revision-key.js';
import { AlarmMember } from '../../proto/generated/etcdserverpb.js';
import {
  Backend,
  BUCKET_NAMES,
  Bucket,
  CONSISTENT_INDEX_KEY,
  TERM_KEY,
} from '../../storage/backend/index.js';
import { type Disk, nodeDisk } from '../../storage/disk.js';
import { makeFolder } from '../../storage/make-folder.js';
import { Snapshotter } from '../../storage/snap/index.js';
import { simpleConfState } from '../../storage/wal/index.js';
import { UNFINISHED_MEMBER } from '../bootstrap/data-directory.js';
import { type Founding, foundingOf } from '../bootstrap/founding.js';
import type { InitialMember } from '../options.js';
import { AlarmType } from '../state/alarms.js';
import { CONF_STATE_KEY, confStateJson } from '../state/conf-state.js';
import { RestoreError } from './errors.js';
import { FOUNDING_TERM, restoredIndex, writeFoundingLog } from './founding-log.js';
import { SnapshotFile } from './snapshot-file.js';

export interface RestoreOptions {
  readonly snapshotPath: string;
  /** The directory to create; it must not exist or must be empty. */
  readonly dataDir: string;
  /** Empty: `member/wal` in the data directory. Otherwise a folder that does not exist yet. */
  readonly walDir: string;
  readonly name: string;
  /** The members of the new cluster, including this one. */
  readonly initialMembers: readonly InitialMember[];
  readonly initialClusterToken: string;
  /** Accept the file without a SHA-256, or with a wrong one. */
  readonly skipHashCheck: boolean;
  /**
   * Continue at a revision that is higher by this number, and mark everything before as compacted. So clients
   * that have seen later revisions than the backup never see a revision twice. 0: keep the file's revision.
   */
  readonly revisionBump: number;
}

export interface RestoreDependencies {
  /** Default: the operating system's. */
  readonly disk?: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Reports how much of the file's data has been copied. The file is slightly larger than its data. */
  readonly onProgress?: (copiedBytes: number, fileBytes: number) => void;
}

const SCHEDULED_COMPACTION_KEY = Buffer.from('scheduledCompactRev');
const CLUSTER_VERSION_KEY = Buffer.from('clusterVersion');

/** Buckets and keys that are created for the new cluster instead of being copied. */
const NEW_BUCKETS: ReadonlySet<string> = new Set([Bucket.members, Bucket.membersRemoved]);
const NEW_META_KEYS = [CONSISTENT_INDEX_KEY, TERM_KEY, CONF_STATE_KEY];

/**
 * Creates a member's data directory from a snapshot file of kvorum or etcd. It contains the file's keys,
 * revisions, leases, users and alarms, but belongs to a new cluster. The whole file is checked before the
 * first byte is written. A failed restore leaves nothing behind.
 *
 * Throws RestoreError, BoltCorruptError, or the disk's error.
 */
export async function restoreSnapshot(
  options: RestoreOptions,
  dependencies: RestoreDependencies,
): Promise<void> {
  const { dataDir, walDir } = options;
  const { disk = nodeDisk } = dependencies;
  const cluster = foundingOf(options);
  await checkRestoreTargets(dataDir, walDir, disk);
  const file = await SnapshotFile.open(options.snapshotPath, disk);
  try {
    if (!options.skipHashCheck) await file.checkDigest();
    await file.checkPages();
    const fields = { path: options.snapshotPath, 'data-dir': dataDir };
    dependencies.logger.info('restoring snapshot', fields);
    await build(options, dependencies, file, cluster);
    for (const { id, peerUrls } of cluster.members) {
      const member = { 'member-id': id.toString(16), 'peer-urls': peerUrls };
      dependencies.logger.info('added member', member);
    }
    dependencies.logger.info('restored snapshot', fields);
  } finally {
    await file.close();
  }
}

/** A server may have been started there meanwhile, so do not delete its data. */
export async function removeIfEmpty(folder: string, disk: Disk): Promise<void> {
  const names = await disk.readDirectory(folder).catch(() => undefined);
  if (names?.length === 0) await disk.removeTree(folder);
}

/** @throws RestoreError if one of the targets already exists */
export async function checkRestoreTargets(
  dataDir: string,
  walDir: string,
  disk: Disk,
): Promise<void> {
  const isThere = await disk.exists(dataDir);
  const entries = isThere ? await disk.readDirectory(dataDir).catch(() => undefined) : [];
  // The remains of an interrupted restore may be overwritten.
  if (entries === undefined || entries.some((entry) => entry !== UNFINISHED_MEMBER)) {
    throw new RestoreError(`data-dir ${JSON.stringify(dataDir)} not empty or could not be read`);
  }
  if (walDir !== '') await checkWalDir(walDir, disk, entries.length > 0);
}

/**
 * Does not delete what an interrupted restore may have left there: it could also be the log of a member that was
 * started since.
 */
async function checkWalDir(walDir: string, disk: Disk, wasInterrupted = false): Promise<void> {
  if (!(await disk.exists(walDir))) return;
  const advice = wasInterrupted ? '; if it is from the interrupted restore, delete it first' : '';
  throw new RestoreError(`wal-dir ${JSON.stringify(walDir)} exists${advice}`);
}

async function build(
  options: RestoreOptions,
  dependencies: RestoreDependencies,
  file: SnapshotFile,
  cluster: Founding,
): Promise<void> {
  const { dataDir, walDir } = options;
  const { disk = nodeDisk, clock } = dependencies;
  const isNew = !(await disk.exists(dataDir));
  const part = join(dataDir, UNFINISHED_MEMBER);
  await disk.removeTree(part);
  await makeFolder(part, disk);
  let ownsWalDir = false;
  try {
    const clusterVersion = await fillBackend(join(part, 'backend'), options, dependencies, {
      file,
      cluster,
    });
    const logger = dependencies.logger.child('storage');
    const snapshotter = new Snapshotter({ directory: join(part, 'snap') }, { disk, logger });
    await snapshotter.prepare();
    if (walDir !== '') {
      // A member may have been started meanwhile.
      await checkWalDir(walDir, disk);
      ownsWalDir = true;
      await makeFolder(dirname(walDir), disk);
    }
    const walFolder = walDir === '' ? join(part, 'wal') : walDir;
    await writeFoundingLog(walFolder, cluster, {
      ...{ disk, clock, logger, snapshotter, clusterVersion },
    });
    await disk.syncDirectory(part);
    await disk.rename(part, join(dataDir, 'member'));
    await disk.syncDirectory(dataDir);
    await disk.syncDirectory(dirname(dataDir));
  } catch (error) {
    await disk.removeTree(part);
    if (ownsWalDir) await disk.removeTree(walDir);
    if (isNew) await removeIfEmpty(dataDir, disk);
    throw error;
  }
}

/**
 * Copies the data to keep and adds the new data; it is durable when the promise resolves. Returns the cluster
 * version.
 */
async function fillBackend(
  path: string,
  options: RestoreOptions,
  dependencies: RestoreDependencies,
  { file, cluster }: { readonly file: SnapshotFile; readonly cluster: Founding },
): Promise<string | undefined> {
  const { disk = nodeDisk, clock, logger } = dependencies;
  const backend = await Backend.open(
    { path },
    { disk, clock, logger: logger.child('storage/backend') },
  );
  try {
    const latestRevision = await copyBuckets(file, backend, cluster, dependencies);
    for (const member of cluster.members) {
      const key = Buffer.from(formatId(member.id));
      backend.put(Bucket.members, key, Buffer.from(encodeMember(member)));
    }
    const voters = simpleConfState(cluster.members.map(({ id }) => id));
    backend.put(Bucket.meta, CONF_STATE_KEY, confStateJson(voters));
    if (options.revisionBump > 0) bumpRevision(backend, latestRevision, options, logger);
    backend.closeEntry(restoredIndex(cluster), FOUNDING_TERM);
    await backend.sync();
    return backend.getSync(Bucket.cluster, CLUSTER_VERSION_KEY)?.toString();
  } finally {
    await backend.close();
  }
}

/** Returns the newest revision; 0 if there is none. */
async function copyBuckets(
  file: SnapshotFile,
  backend: Backend,
  cluster: Founding,
  { logger, onProgress }: RestoreDependencies,
): Promise<number> {
  let latestRevision = 0;
  let copiedBytes = 0;
  for (const bucket of await file.buckets()) {
    const name = BUCKET_NAMES.find((known) => known === bucket.name);
    if (name === undefined) {
      logger.warn('skipped an unknown bucket', { bucket: bucket.name });
      continue;
    }
    if (NEW_BUCKETS.has(name)) continue;
    for await (const batch of bucket.scan()) {
      await backend.whenNotFull();
      for (const [key, value] of batch) {
        if (name === Bucket.meta && NEW_META_KEYS.some((own) => own.equals(key))) continue;
        if (name === Bucket.alarm && isLeftAlarm(key, cluster)) continue;
        // Copy the buffers: they are views of the page, and the backend keeps references to them.
        backend.put(name, Buffer.from(key), Buffer.from(value));
        if (name === Bucket.key) latestRevision = mainOfRevisionKey(key);
        copiedBytes += key.length + value.length;
      }
      backend.closeGroup();
      onProgress?.(copiedBytes, file.sizeBytes);
    }
  }
  onProgress?.(file.sizeBytes, file.sizeBytes);
  return latestRevision;
}

/** Only the member itself clears its NOSPACE alarm. Alarms of old members would block writes forever. */
function isLeftAlarm(key: Buffer, { members }: Founding): boolean {
  const { memberId, alarm } = AlarmMember.decode(key);
  return alarm === AlarmType.noSpace && members.every(({ id }) => id !== memberId);
}

/** An empty record gets the new newest revision, and a compaction up to it is scheduled. */
function bumpRevision(
  backend: Backend,
  latestRevision: number,
  { revisionBump }: RestoreOptions,
  logger: Logger,
): void {
  const revision = latestRevision + revisionBump;
  logger.info('bumping latest revision', {
    'latest-revision': latestRevision,
    'bump-amount': revisionBump,
    'new-latest-revision': revision,
  });
  backend.put(Bucket.key, encodeMainRevision(revision), Buffer.alloc(0));
  backend.put(Bucket.meta, SCHEDULED_COMPACTION_KEY, encodeMainRevision(revision));
}
