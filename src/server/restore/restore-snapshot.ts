import { join } from 'node:path';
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
import { Snapshotter } from '../../storage/snap/index.js';
import { simpleConfState } from '../../storage/wal/index.js';
import type { InitialMember } from '../options.js';
import { type Founding, foundingOf } from '../start/directory/founding.js';
import { FOUNDING_TERM, restoredIndex, writeFoundingLog } from '../start/directory/founding-log.js';
import { checkRestoreTargets, NewMember, type Targets } from '../start/directory/new-member.js';
import { AlarmType } from '../state/alarms.js';
import { CONF_STATE_KEY, confStateJson } from '../state/conf-state.js';
import { SnapshotFile } from './snapshot-file.js';

export interface RestoreOptions extends Targets {
  readonly snapshotPath: string;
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

export const SCHEDULED_COMPACTION_KEY = Buffer.from('scheduledCompactRev');
export const CLUSTER_VERSION_KEY = Buffer.from('clusterVersion');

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
    await NewMember.build(options, disk, (member) =>
      fillMember(member, { file, cluster }, options, dependencies),
    );
  } finally {
    await file.close();
  }
  dependencies.logger.info('restored snapshot', {
    path: options.snapshotPath,
    'data-dir': dataDir,
  });
}

/** A checked snapshot file, and the cluster that starts with it. */
interface Source {
  readonly file: SnapshotFile;
  readonly cluster: Founding;
}

/** Writes the backend and the log of a restored member. */
export async function fillMember(
  member: NewMember,
  source: Source,
  options: RestoreOptions,
  dependencies: RestoreDependencies,
): Promise<void> {
  const { disk = nodeDisk, clock } = dependencies;
  const { folder } = member;
  const fields = { path: options.snapshotPath, 'data-dir': options.dataDir };
  dependencies.logger.info('restoring snapshot', fields);
  const clusterVersion = await fillBackend(join(folder, 'backend'), options, dependencies, source);
  const logger = dependencies.logger.child('storage');
  const snapshotter = new Snapshotter({ directory: join(folder, 'snap') }, { disk, logger });
  await snapshotter.prepare();
  const tools = { disk, clock, logger, snapshotter, clusterVersion };
  await writeFoundingLog(await member.claimWalFolder(), source.cluster, tools);
  for (const { id, peerUrls } of source.cluster.members) {
    const added = { 'member-id': id.toString(16), 'peer-urls': peerUrls };
    dependencies.logger.info('added member', added);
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
  { file, cluster }: Source,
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
export function isLeftAlarm(key: Buffer, { members }: Founding): boolean {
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
