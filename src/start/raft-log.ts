/** Creates and opens a member's WAL. */

import { formatId } from '../membership/index.js';
import type { Standing } from '../peer/index.js';
import { EMPTY_CONF_STATE, MemoryStorage } from '../raft/index.js';
import type { MemberData, RaftLog } from '../server/member-data.js';
import { decodeMetadata, encodeMetadata } from '../server/replication/log-metadata.js';
import {
  bootstrapPeersOf,
  changedSizeOf,
  type InitialCluster,
  type InitialClusterOptions,
  initialClusterOf,
} from '../server/state/initial-cluster.js';
import { readWholeFile } from '../storage/disk.js';
import {
  createWal,
  listSegments,
  openWal,
  removeMarkOfRestored,
  removeWal,
  startingSnapshot,
  type WalDependencies,
  type WalOptions,
  walExists,
} from '../storage/wal/index.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import type { Start } from './context.js';
import { EMPTY_ORIGIN, UNKNOWN_ORIGIN } from './facts.js';
import { forceTokenOf } from './force-token.js';

/** An origin is one short line of JSON, so this is ample. */
const MAX_ORIGIN_BYTES = 4096;

export function walParts(start: Start): [WalOptions, WalDependencies] {
  const { options, layout, disk, clock, metrics } = start;
  return [
    {
      directory: layout.walDirectory,
      unsafeNoSync: options.unsafeNoFsync,
      keepsSyncMark: true,
      ...(options.walSegmentBytes && { segmentSizeBytes: options.walSegmentBytes }),
    },
    {
      disk,
      clock,
      logger: start.logger.child('storage/wal'),
      onFailure: start.failed,
      metrics: {
        syncTook: (seconds) => metrics.walSyncs.observe(seconds),
        writeTook: (seconds) => metrics.walWrites.observe(seconds),
        wroteBytes(sizeBytes) {
          metrics.walWrittenBytes += sizeBytes;
        },
      },
    },
  ];
}

/** Creates the WAL of a member without data. An unused WAL of an earlier start is replaced. */
export async function createLog(
  cluster: InitialCluster,
  role: 'bootstraps' | 'joins',
  start: Start,
): Promise<RaftLog> {
  const { layout, disk, logger } = start;
  const { memberId, clusterId, members } = cluster;
  const isInitialMember = role === 'bootstraps';
  if (await walExists(disk, layout.walDirectory)) await removeWal(disk, layout.walDirectory);
  if (isInitialMember) await writeSmallFile(disk, layout.bootstrapMark, '');
  else await disk.removeTree(layout.bootstrapMark);
  const wal = await createWal(...walParts(start), encodeMetadata(memberId, clusterId));
  logger.info('starting local member', {
    'local-member-id': formatId(memberId),
    'cluster-id': formatId(clusterId),
  });
  return {
    wal,
    memberId,
    clusterId,
    storage: new MemoryStorage(),
    bootstrapPeers: isInitialMember ? bootstrapPeersOf(cluster) : [],
    remotes: isInitialMember ? [] : members.filter(({ id }) => id !== memberId),
    origin: isInitialMember ? EMPTY_ORIGIN : '',
    confState: EMPTY_CONF_STATE,
    snapshotIndex: 0,
  };
}

/**
 * A restored directory can have the sync mark of the member whose directory it replaced while that still ran. A member
 * with data writes the timeline file before it votes or takes entries, so without that file the mark protects nothing.
 */
export async function removeForeignMark({ layout, disk, logger }: Start): Promise<void> {
  if (await disk.exists(layout.timelineFile)) return;
  if (await removeMarkOfRestored(disk, layout.walDirectory))
    logger.warn('removed the sync mark of another WAL from the restored one', {
      'wal-dir': layout.walDirectory,
    });
}

/** Opens the log for a store that ends at `appliedIndex`. Throws the log's typed errors. */
export async function reopenLog(appliedIndex: number, start: Start): Promise<RaftLog> {
  const { layout, disk } = start;
  const snapshot = await startingSnapshot(disk, layout.walDirectory, appliedIndex);
  const segment = (await listSegments(disk, layout.walDirectory)).at(-1);
  const unixMs = segment && (await disk.writtenUnixMs(segment.path));
  const { wal, metadata, hardState, entries } = await openWal(...walParts(start), snapshot);
  const { index, term, confState = EMPTY_CONF_STATE } = snapshot;
  const storage = new MemoryStorage();
  if (index > 0)
    storage.applySnapshot({ data: Buffer.alloc(0), metadata: { index, term, confState } });
  storage.setHardState(hardState);
  storage.append(entries);
  return {
    ...decodeMetadata(metadata),
    wal,
    storage,
    confState,
    snapshotIndex: index,
    bootstrapPeers: [],
    remotes: [],
    origin: await originOf(storage, start),
    earlier: unixMs === undefined ? undefined : { index: storage.lastIndex(), unixMs },
  };
}

/**
 * The initial state of a cluster that has not had a leader; otherwise ''. Before the first leader,
 * only a restored log begins with a snapshot.
 */
async function originOf(storage: MemoryStorage, { layout, disk }: Start): Promise<string> {
  if (storage.term(storage.lastIndex()) !== 1) return '';
  if (storage.firstIndex() === 1) return EMPTY_ORIGIN;
  if (!(await disk.exists(layout.originFile))) return UNKNOWN_ORIGIN;
  return Buffer.from(await readWholeFile(disk, layout.originFile, MAX_ORIGIN_BYTES)).toString();
}

/**
 * Whether this WAL is left from a bootstrap in which the member never took part. An initial member
 * creates its WAL early, to answer the others. If it was never used, the next start must begin
 * again: otherwise the member would skip the checks of a bootstrap, and keep ids from the old flags.
 * A member that has joined or voted keeps its WAL.
 */
export async function isUnusedBootstrap(log: RaftLog, start: Start): Promise<boolean> {
  const { options, flags, layout, disk } = start;
  if (log.snapshotIndex > 0 || log.storage.initialState().hardState.term > 0) return false;
  if (await disk.exists(layout.bootstrapMark)) return true;
  // etcd writes no such mark, so compare the ids with the flags. A member that has joined may not
  // be in --initial-cluster at all.
  if (!flags.initialNames.includes(flags.name)) return false;
  const { memberId, clusterId } = initialClusterOf(options);
  return memberId === log.memberId && clusterId === log.clusterId;
}

/** Removes the files that only a first start needs, and logs where the member continues. */
export async function resumeLog(
  { log, state }: Pick<MemberData, 'log' | 'state'>,
  { options, layout, disk, logger }: Start,
): Promise<void> {
  const { storage, snapshotIndex } = log;
  await disk.removeTree(layout.bootstrapMark);
  await disk.removeTree(layout.knownClusterFile);
  const forceToken = forceTokenOf(options.name, storage, state.store.revision);
  logger.info('restarting local member', {
    'cluster-id': formatId(log.clusterId),
    'local-member-id': formatId(log.memberId),
    'commit-index': storage.initialState().hardState.commit,
    'snapshot-index': snapshotIndex,
    entries: storage.lastIndex() - snapshotIndex,
    // Of several survivors of a lost quorum, the one with the newest last entry has the most writes.
    'last-term': storage.term(storage.lastIndex()),
    'last-index': storage.lastIndex(),
    'force-token': forceToken,
  });
}

/** The bootstrap entries have term 1, so any later term comes from a leader. */
export const hasHadLeader = ({ storage }: RaftLog): boolean =>
  (storage.term(storage.lastIndex()) ?? 0) > 1;

export function standingOf(log: RaftLog, options: InitialClusterOptions): Standing {
  const { clusterId, origin } = log;
  // It has joined a cluster, and has got nothing from it yet.
  if (origin === '' && log.storage.lastIndex() === 0)
    return { clusterId, stage: 'running', origin: EMPTY_ORIGIN };
  if (hasHadLeader(log) || origin === '') return { clusterId, stage: 'running', origin: '' };
  return { clusterId, stage: 'founded', origin, size: changedSizeOf(options) };
}
