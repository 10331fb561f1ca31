import { join } from 'node:path';
import { encodeMember, formatId } from '../../../membership/index.js';
import { encodeMainRevision } from '../../../mvcc/revision-key.js';
import { Backend, Bucket } from '../../../storage/backend/index.js';
import { makeFolder } from '../../../storage/make-folder.js';
import { Snapshotter } from '../../../storage/snap/index.js';
import { simpleConfState } from '../../../storage/wal/index.js';
import {
  CLUSTER_VERSION_KEY,
  isLeftAlarm,
  SCHEDULED_COMPACTION_KEY,
} from '../../restore/restore-snapshot.js';
import type { Founding } from '../../start/directory/founding.js';
import {
  FOUNDING_TERM,
  restoredIndex,
  writeFoundingLog,
} from '../../start/directory/founding-log.js';
import { CONF_STATE_KEY, confStateJson } from '../../state/conf-state.js';
import { Replay, type ReplayDependencies } from '../replay.js';

export interface RefoundOptions {
  /** Has `backend`, and gets the rest of a `member` folder. */
  readonly folder: string;
  readonly walDir: string;
  readonly cluster: Founding;
  /** The newest revision of the old cluster. */
  readonly revision: number;
  readonly revisionBump: number;
  /** An earlier attempt was interrupted. */
  readonly isResumed: boolean;
}

/**
 * Changes a store in place to what `restoreSnapshot` would make of it. Each step can be repeated.
 *
 * A start believes no checkpoint of the index that is older than a compaction, and would read the
 * whole store. So one is written between raising the revision and scheduling the compaction.
 */
export async function refoundStore(
  { folder, walDir, cluster, revision, revisionBump, isResumed }: RefoundOptions,
  dependencies: ReplayDependencies,
): Promise<void> {
  const { disk, logger } = dependencies;
  const path = join(folder, 'backend');
  const raised = encodeMainRevision(revision + revisionBump);
  if (revisionBump > 0) {
    await change(path, dependencies, (backend) => {
      // The store counts each put as a new record.
      if (backend.getSync(Bucket.key, raised) === undefined)
        backend.put(Bucket.key, raised, Buffer.alloc(0));
    });
  }
  // After an interruption the checkpoint may exist, and then none would become due.
  if (revisionBump > 0 && !isResumed) {
    const replay = await Replay.open(path, dependencies, { checkpointDueBytes: 1 });
    await replay.whenCheckpointed().finally(() => replay.close());
  }
  const clusterVersion = await change(path, dependencies, async (backend) => {
    await replaceMembers(backend, cluster);
    if (revisionBump > 0) backend.put(Bucket.meta, SCHEDULED_COMPACTION_KEY, raised);
    backend.closeEntry(restoredIndex(cluster), FOUNDING_TERM);
    return backend.getSync(Bucket.cluster, CLUSTER_VERSION_KEY)?.toString();
  });
  for (const name of ['snap', 'wal']) await disk.removeTree(join(folder, name));
  const snapshotter = new Snapshotter({ directory: join(folder, 'snap') }, { disk, logger });
  await snapshotter.prepare();
  if (walDir !== '') await makeFolder(walDir, disk);
  const tools = { ...dependencies, snapshotter, clusterVersion };
  await writeFoundingLog(walDir || join(folder, 'wal'), cluster, tools);
}

async function change<Result>(
  path: string,
  dependencies: ReplayDependencies,
  write: (backend: Backend) => Result | Promise<Result>,
): Promise<Result> {
  const backend = await Backend.open({ path }, dependencies);
  try {
    const result = await write(backend);
    await backend.sync();
    return result;
  } finally {
    await backend.close();
  }
}

async function replaceMembers(backend: Backend, cluster: Founding): Promise<void> {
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
  const voters = simpleConfState(cluster.members.map(({ id }) => id));
  backend.put(Bucket.meta, CONF_STATE_KEY, confStateJson(voters));
}
