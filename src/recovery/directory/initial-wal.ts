import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { ConfChangeType, EMPTY_BYTES, EntryType, encodeConfChange } from '../../raft/index.js';
import { encodeMetadata } from '../../server/replication/log-metadata.js';
import { bootstrapPeersOf, type InitialCluster } from '../../server/state/initial-cluster.js';
import { type Disk, promised } from '../../storage/disk.js';
import type { Snapshotter } from '../../storage/snap/index.js';
import { encodeV2Store } from '../../storage/snap/index.js';
import { createWal, simpleConfState } from '../../storage/wal/index.js';

/** The term of the initial entries. */
export const BOOTSTRAP_TERM = 1;

/** The position of the restored state: see {@link writeInitialWal}. */
export const restoredIndex = ({ members }: InitialCluster): number => members.length + 1;

/**
 * Writes the WAL of a member that starts with a restored state. It has the entries that add all
 * members, one empty entry, and a snapshot record after them, so the state counts as their result.
 * `snapshotter` writes the `.snap` file.
 *
 * The empty entry has two purposes. A member that was started without the restore bootstraps the
 * same cluster with the same first entries; it lacks this entry, so it is sent a snapshot and does
 * not serve its empty store. And a WAL of the old cluster, which may be left in `--wal-dir`, has a
 * later term at this index, and is refused.
 */
export async function writeInitialWal(
  walDirectory: string,
  cluster: InitialCluster,
  dependencies: {
    readonly disk: Disk;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly snapshotter: Snapshotter;
    readonly clusterVersion: string | undefined;
  },
): Promise<void> {
  const { disk, clock, logger, snapshotter, clusterVersion } = dependencies;
  const { members } = cluster;
  const ids = members.map(({ id }) => id);
  const commit = restoredIndex(cluster);
  await using wal = await createWal(
    { directory: walDirectory },
    { disk, clock, logger },
    encodeMetadata(cluster.memberId, cluster.clusterId),
  );
  const entries = bootstrapPeersOf(cluster).map(({ id, context }, position) => ({
    type: EntryType.confChange,
    term: BOOTSTRAP_TERM,
    index: position + 1,
    data: encodeConfChange({ id: 0n, type: ConfChangeType.addNode, nodeId: id, context }),
  }));
  const empty = {
    type: EntryType.normal,
    term: BOOTSTRAP_TERM,
    index: commit,
    data: EMPTY_BYTES,
  };
  const hardState = { term: BOOTSTRAP_TERM, vote: ids[0] ?? 0n, commit };
  await promised((done) => wal.append(hardState, [...entries, empty], done));
  const confState = simpleConfState(ids);
  const snapshot = { index: commit, term: BOOTSTRAP_TERM, confState };
  const data = encodeV2Store({ members, removedIds: [], clusterVersion });
  await snapshotter.save({ ...snapshot, data });
  await promised((done) => wal.saveSnapshot(snapshot, done));
}
