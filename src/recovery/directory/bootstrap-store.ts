import { EMPTY_REVISION } from '../../backup/index.js';
import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { encodeMember, formatId, SIZE_KEY } from '../../membership/index.js';
import { encodeMainRevision } from '../../mvcc/revision-key.js';
import { AlarmMember } from '../../proto/generated/etcdserverpb.js';
import { RESTORED } from '../../server/backup-source.js';
import { writeMarker } from '../../server/member-marker.js';
import { AlarmType } from '../../server/state/alarms.js';
import { CONF_STATE_KEY, confStateJson } from '../../server/state/conf-state.js';
import type { InitialCluster } from '../../server/state/initial-cluster.js';
import { RESTORE_KEY } from '../../server/state/state.js';
import { Backend, Bucket } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { Snapshotter } from '../../storage/snap/index.js';
import { simpleConfState } from '../../storage/wal/index.js';
import { writeSmallFile } from '../../storage/write-blocks.js';
import { BOOTSTRAP_TERM, restoredIndex, writeInitialWal } from './initial-wal.js';
import type { NewMember } from './new-member.js';

export const SCHEDULED_COMPACTION_KEY = Buffer.from('scheduledCompactRev');
const CLUSTER_VERSION_KEY = Buffer.from('clusterVersion');

export interface BootstrapStoreOptions {
  readonly cluster: InitialCluster;
  /** The newest revision of the old cluster. */
  readonly revision: number;
  /** Revisions continue this much higher, and all earlier ones count as compacted. 0 keeps them. */
  readonly revisionBump: number;
  /**
   * Called after the revision is raised, and before the compaction is scheduled. A start trusts no
   * checkpoint of the index that is older than a compaction, so this is the time to write one.
   */
  readonly whenRaised?: (() => Promise<void>) | undefined;
}

export interface BootstrapStoreDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Turns the closed store of `member` into that of a new cluster, in place, and creates its WAL.
 * Every restore and promotion ends here. Each step is durable, and can be repeated.
 */
export async function bootstrapStore(
  member: NewMember,
  options: BootstrapStoreOptions,
  dependencies: BootstrapStoreDependencies,
): Promise<void> {
  const { cluster, revision, revisionBump } = options;
  const { disk, logger } = dependencies;
  const { backendPath, snapDirectory, walDirectory } = member.layout;
  const raised = encodeMainRevision(revision + revisionBump);
  if (revisionBump > 0) {
    logger.info('bumping latest revision', {
      'latest-revision': revision,
      'bump-amount': revisionBump,
      'new-latest-revision': revision + revisionBump,
    });
    await changeStore(backendPath, dependencies, (backend) => {
      // The store counts each put as a new record.
      if (backend.getSync(Bucket.key, raised) === undefined)
        backend.put(Bucket.key, raised, Buffer.alloc(0));
    });
    await options.whenRaised?.();
  }
  const clusterVersion = await changeStore(backendPath, dependencies, async (backend) => {
    await replaceMembers(backend, cluster);
    if (revisionBump > 0) backend.put(Bucket.meta, SCHEDULED_COMPACTION_KEY, raised);
    backend.closeEntry(restoredIndex(cluster), BOOTSTRAP_TERM);
    return backend.getSync(Bucket.cluster, CLUSTER_VERSION_KEY)?.toString();
  });
  for (const left of [snapDirectory, walDirectory]) await disk.removeTree(left);
  const snapshotter = new Snapshotter({ directory: snapDirectory }, { disk, logger });
  await snapshotter.prepare();
  await writeMarker(snapDirectory, disk);
  // Only a store with keys counts as restored. An empty one must not become the main lineage of a
  // backup.
  if (revision > EMPTY_REVISION) await writeSmallFile(disk, member.layout.lineageFile, RESTORED);
  const tools = { ...dependencies, snapshotter, clusterVersion };
  await writeInitialWal(await member.claimWalDirectory(), cluster, tools);
  for (const { id, peerUrls } of cluster.members) {
    logger.info('added member', { 'member-id': formatId(id), 'peer-urls': peerUrls });
  }
}

/** Opens a store for one durable change. */
export async function changeStore<Result>(
  path: string,
  dependencies: BootstrapStoreDependencies,
  write: (backend: Backend) => Result | Promise<Result>,
): Promise<Result> {
  await using backend = await Backend.open({ path }, dependencies);
  const result = await write(backend);
  await backend.sync();
  return result;
}

async function replaceMembers(backend: Backend, cluster: InitialCluster): Promise<void> {
  for (const bucket of [Bucket.members, Bucket.membersRemoved, Bucket.alarm]) {
    for await (const batch of backend.scan(bucket)) {
      for (const [key] of batch) {
        const isOld = bucket !== Bucket.alarm || isLeftAlarm(key, cluster);
        if (isOld) backend.delete(bucket, Buffer.from(key));
      }
    }
  }
  for (const member of cluster.members) {
    backend.put(
      Bucket.members,
      Buffer.from(formatId(member.id)),
      Buffer.from(encodeMember(member)),
    );
  }
  // A backup may be restored at any size.
  for (const key of [SIZE_KEY, RESTORE_KEY]) backend.delete(Bucket.cluster, key);
  const voters = simpleConfState(cluster.members.map(({ id }) => id));
  backend.put(Bucket.meta, CONF_STATE_KEY, confStateJson(voters));
}

/** Only the member itself clears its NOSPACE alarm. Alarms of old members would block writes forever. */
function isLeftAlarm(key: Buffer, { members }: InitialCluster): boolean {
  const { memberId, alarm } = AlarmMember.decode(key);
  return alarm === AlarmType.noSpace && members.every(({ id }) => id !== memberId);
}
