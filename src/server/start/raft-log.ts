import { join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { formatId } from '../../membership/index.js';
import { ClusterQueries, type PeerNetwork } from '../../peer/index.js';
import { EMPTY_CONF_STATE, MemoryStorage } from '../../raft/index.js';
import type { Disk } from '../../storage/disk.js';
import {
  createWal,
  listSegments,
  openWal,
  removeWal,
  startingSnapshot,
  syncMarkPath,
  WalDirectoryError,
  type WalFailedError,
  walExists,
} from '../../storage/wal/index.js';
import type { RaftLog } from '../member-data.js';
import type { MemberMetrics } from '../metrics.js';
import type { InitialMember, ServerDependencies } from '../options.js';
import { BootstrapError } from './directory/errors.js';
import { type Founding, foundingOf, foundingPeers, type Identity } from './directory/founding.js';
import { asEntry, decodeMetadata, encodeMetadata } from './directory/log-metadata.js';
import { tryToWriteMarker } from './directory/member-marker.js';
import { FirstStart } from './first-start.js';
import { isMarkedAsFounding, markFounding, removeFoundingMark } from './founding-mark.js';
import { type Joining, joinCluster } from './join.js';
import { asideFolder, EMPTY_ORIGIN, RestoredAside, readOrigin } from './origin.js';

export interface RaftLogOptions {
  readonly dataDir: string;
  readonly walFolder: string;
  /** The last entry that the backend contains. */
  readonly appliedIndex: number;
  readonly name: string;
  readonly initialMembers: readonly InitialMember[];
  readonly initialClusterState: 'new' | 'existing';
  readonly initialClusterToken: string;
  readonly autoReplace?: boolean;
  readonly unsafeNoFsync: boolean;
  readonly walSegmentBytes?: number;
}

export interface RaftLogDependencies extends Pick<ServerDependencies, 'announcer' | 'restorer'> {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly network: PeerNetwork;
  readonly failed: (error: WalFailedError) => void;
  readonly metrics: MemberMetrics;
}

/** Timeout of requests to other members. */
const JOIN_TIMEOUT_MS = 10_000;

/** Opens the log of a member or creates a new one. Throws the log's typed errors, or RestoredAside. */
export async function openRaftLog(
  options: RaftLogOptions,
  dependencies: RaftLogDependencies,
): Promise<RaftLog> {
  const exists = await walExists(dependencies.disk, options.walFolder);
  if (!exists) await refuseIfLogIsLost(options, dependencies.disk);
  const log = await (exists ? reopen : create)(options, dependencies);
  // Not before: without a log, this member has not joined.
  await tryToWriteMarker(join(options.dataDir, 'member', 'snap'), dependencies);
  return log;
}

/**
 * A member may have voted although its backend is still empty. The mark alone does not show that: it
 * stays in `--wal-dir` when a person removes the segments and empties the data directory.
 */
async function refuseIfLogIsLost(
  { dataDir, walFolder }: RaftLogOptions,
  disk: Disk,
): Promise<void> {
  const hasJoined = await disk.exists(join(dataDir, 'member', 'snap', 'db'));
  if (!hasJoined || !(await disk.exists(syncMarkPath(walFolder)))) return;
  throw new WalDirectoryError(`wal: the files of the log are missing: in ${walFolder}`);
}

function walParts(options: RaftLogOptions, dependencies: RaftLogDependencies) {
  const { metrics } = dependencies;
  return [
    {
      directory: options.walFolder,
      unsafeNoSync: options.unsafeNoFsync,
      keepsSyncMark: true,
      ...(options.walSegmentBytes && { segmentSizeBytes: options.walSegmentBytes }),
    },
    {
      disk: dependencies.disk,
      clock: dependencies.clock,
      logger: dependencies.logger.child('storage/wal'),
      onFailure: dependencies.failed,
      metrics: {
        syncTook: (seconds: number) => metrics.walSyncs.observe(seconds),
        writeTook: (seconds: number) => metrics.walWrites.observe(seconds),
        wroteBytes(sizeBytes: number) {
          metrics.walWrittenBytes += sizeBytes;
        },
      },
    },
  ] as const;
}

/** Creates the log of a member without one, in a new or a running cluster. */
async function create(
  options: RaftLogOptions,
  dependencies: RaftLogDependencies,
): Promise<RaftLog> {
  const { logger } = dependencies;
  const identity = await bootstrap(options, dependencies);
  const { memberId, clusterId } = identity;
  const [walOptions, walDependencies] = walParts(options, dependencies);
  const mark = identity.bootstrapPeers.length > 0 ? markFounding : removeFoundingMark;
  await mark(options.dataDir, dependencies.disk);
  const wal = await createWal(walOptions, walDependencies, encodeMetadata(memberId, clusterId));
  logger.info('starting local member', {
    'local-member-id': formatId(memberId),
    'cluster-id': formatId(clusterId),
  });
  const begin = { confState: EMPTY_CONF_STATE, snapshotIndex: 0 };
  return { wal, storage: new MemoryStorage(), ...identity, ...begin };
}

type Identified = Identity & Pick<RaftLog, 'bootstrapPeers' | 'remotes' | 'origin'>;

async function bootstrap(
  options: RaftLogOptions,
  dependencies: RaftLogDependencies,
): Promise<Identified> {
  const { clock, logger, network, restorer } = dependencies;
  const mayRestore = restorer !== undefined && options.initialClusterState === 'new';
  const mayBeReplaced = options.autoReplace === true && options.initialMembers.length > 1;
  if (mayRestore || mayBeReplaced) {
    const beginning = await new FirstStart(options, dependencies).decide();
    if (beginning === 'restored') throw new RestoredAside();
    return beginning === 'empty' ? asIdentified(foundingOf(options)) : asJoined(beginning);
  }
  // A founder asks the others later, when it can answer them too.
  if (options.initialClusterState === 'new') return asIdentified(foundingOf(options));
  const queries = new ClusterQueries({ timeoutMs: JOIN_TIMEOUT_MS }, { clock, network });
  try {
    return asJoined(await joinCluster(options, queries, logger));
  } finally {
    queries.close();
  }
}

function asIdentified(founding: Founding): Identified {
  const { memberId, clusterId } = founding;
  const bootstrapPeers = foundingPeers(founding);
  return { memberId, clusterId, bootstrapPeers, remotes: [], origin: EMPTY_ORIGIN };
}

function asJoined({ members, ...ids }: Joining): Identified {
  const remotes = members.filter((member) => member.id !== ids.memberId);
  return { ...ids, bootstrapPeers: [], remotes, origin: '' };
}

async function reopen(
  options: RaftLogOptions,
  dependencies: RaftLogDependencies,
): Promise<RaftLog> {
  const { dataDir, walFolder, appliedIndex } = options;
  const { disk } = dependencies;
  const start = await startingSnapshot(disk, walFolder, appliedIndex);
  const [walOptions, walDependencies] = walParts(options, dependencies);
  const segment = (await listSegments(disk, walFolder)).at(-1);
  const unixMs = segment && (await disk.writtenUnixMs(segment.path));
  const { wal, metadata, hardState, entries } = await openWal(walOptions, walDependencies, start);
  const ids = decodeMetadata(metadata);
  // A member that joined its cluster late may have voted before it received any entry. Its vote must be kept.
  const hasPromisedNothing = appliedIndex === 0 && start.index === 0 && hardState.term === 0;
  if (hasPromisedNothing && (await isFounding(options, ids, disk))) {
    await wal.close();
    refuseToFoundAlone(options, ids);
    await removeWal(disk, walFolder);
    return create(options, dependencies);
  }
  await removeFoundingMark(dataDir, disk);
  // A crash may have left it after the restored data was put in place.
  if (dependencies.restorer !== undefined) await disk.removeTree(asideFolder(dataDir));
  const storage = new MemoryStorage();
  const confState = start.confState ?? EMPTY_CONF_STATE;
  if (start.index > 0) {
    storage.applySnapshot({
      data: Buffer.alloc(0),
      metadata: { index: start.index, term: start.term, confState },
    });
  }
  storage.setHardState(hardState);
  storage.append(entries.map(asEntry));
  dependencies.logger.info('restarting local member', {
    'cluster-id': ids.clusterId.toString(16),
    'local-member-id': ids.memberId.toString(16),
    'commit-index': hardState.commit,
    'snapshot-index': start.index,
    entries: entries.length,
    // Of several survivors of a lost quorum, the one with the newest last entry has every acknowledged write.
    'last-term': storage.term(storage.lastIndex()),
    'last-index': storage.lastIndex(),
  });
  const earlier = unixMs === undefined ? undefined : { index: storage.lastIndex(), unixMs };
  const begin = { confState, snapshotIndex: start.index, earlier };
  const origin = await originOf(storage, dataDir, disk);
  return { wal, storage, ...ids, bootstrapPeers: [], remotes: [], origin, ...begin };
}

/** It counts only until there is a leader. Until then, only a restored log has a snapshot. */
async function originOf(storage: MemoryStorage, dataDir: string, disk: Disk): Promise<string> {
  const lastIndex = storage.lastIndex();
  if (storage.term(lastIndex) !== 1) return '';
  return storage.firstIndex() > 1 ? await readOrigin(dataDir, disk) : EMPTY_ORIGIN;
}

/** Whether a log in which nothing has happened was created to found a cluster. An etcd leaves no mark. */
async function isFounding(options: RaftLogOptions, ids: Identity, disk: Disk): Promise<boolean> {
  if (await isMarkedAsFounding(options.dataDir, disk)) return true;
  // A member that joined a running cluster may have no such flags.
  if (!options.initialMembers.some((member) => member.name === options.name)) return false;
  const { memberId, clusterId } = foundingOf(options);
  return memberId === ids.memberId && clusterId === ids.clusterId;
}

/** Without `--initial-cluster`, which others ignore after the first start, this member would found another cluster. */
function refuseToFoundAlone(options: RaftLogOptions, { clusterId }: Identity): void {
  const { initialClusterState, initialMembers } = options;
  if (initialClusterState === 'existing' || initialMembers.length > 1) return;
  if (foundingOf(options).clusterId === clusterId) return;
  throw new BootstrapError(
    'this member has not yet founded the cluster of its first start: repeat the --initial-cluster of then, or empty ' +
      'its data directory to found a cluster of one',
  );
}
