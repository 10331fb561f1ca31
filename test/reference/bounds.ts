/**
 * The tables of src/BOUNDS.md. Each limit is the constant that the code uses. Sizes that
 * follow from a data structure or from LevelDB have no constant, and are plain text.
 */
import './large-machine.js';
import * as snapshot from '../../src/api/snapshot.js';
import * as applyTimes from '../../src/backup/apply-times.js';
import * as backup from '../../src/backup/backup.js';
import * as fullBackup from '../../src/backup/full-backup-writer.js';
import * as segmentList from '../../src/backup/segment-list.js';
import * as clientLimits from '../../src/base/client-limits.js';
import * as sharedWork from '../../src/base/shared-work.js';
import { FLAG_TABLE } from '../../src/config/flags.js';
import * as lessor from '../../src/lease/lessor.js';
import * as compactor from '../../src/mvcc/compaction/compactor.js';
import * as deadBytes from '../../src/mvcc/compaction/dead-bytes.js';
import * as reclaimer from '../../src/mvcc/compaction/space-reclaimer.js';
import * as mvcc from '../../src/mvcc/defaults.js';
import * as hashes from '../../src/mvcc/hashes.js';
import * as keyRows from '../../src/mvcc/key-index/key-rows.js';
import * as listViews from '../../src/mvcc/list-views.js';
import * as revisionKey from '../../src/mvcc/revision-key.js';
import { type PeerTransportOptions, toSettings } from '../../src/peer/options.js';
import * as sender from '../../src/peer/snapshot-sender.js';
import * as follow from '../../src/recovery/backup/standby/follow.js';
import * as raftNode from '../../src/server/raft-node.js';
import * as gate from '../../src/server/replication/append-gate.js';
import * as diskLog from '../../src/server/replication/disk-log.js';
import * as truncator from '../../src/server/replication/log-truncator.js';
import * as revisionTimes from '../../src/server/services/revision-times.js';
import * as incoming from '../../src/server/snapshots/incoming-snapshots.js';
import * as logRetention from '../../src/server/snapshots/log-retention.js';
import * as outgoing from '../../src/server/snapshots/outgoing-snapshots.js';
import * as donor from '../../src/server/snapshots/state-donor.js';
import * as peerSpace from '../../src/server/space/peer-space.js';
import * as quota from '../../src/server/state/quota.js';
import * as database from '../../src/storage/backend/database.js';
import * as defragment from '../../src/storage/backend/defragment.js';
import * as deletedKeys from '../../src/storage/backend/deleted-keys.js';
import * as levelDatabase from '../../src/storage/backend/level-database.js';
import * as levelStart from '../../src/storage/backend/level-start.js';
import * as openStore from '../../src/storage/backend/open-store.js';
import * as revisionBatch from '../../src/storage/backend/revision-batch.js';
import * as space from '../../src/storage/backend/space.js';
import * as views from '../../src/storage/backend/views.js';
import { LEAVES_FREE_BYTES, type Work } from '../../src/storage/space-budget.js';
import * as wal from '../../src/storage/wal/wal.js';
import { count, flag, size, time } from './limits.js';
import { type Parts, table } from './page.js';

export const BOUNDS_PAGE = 'src/BOUNDS.md';

/** With this much, each limit is its share of the memory. */
const SMALL_MEMORY_BYTES = 256 << 20;

const share = (smallBytes: number): string => `1/${SMALL_MEMORY_BYTES / smallBytes} of the memory`;
const minutes = (valueMs: number): number => valueMs / 60_000;
const { snapshotIdleTimeoutMs } = toSettings({} as PeerTransportOptions);

/** Loads a second copy of the modules whose limits shrink with the memory. */
async function loadInSmallContainer() {
  const load = <Module>(path: string): Promise<Module> => import(`../../src/${path}.js?small`);
  const { constrainedMemory } = process;
  process.constrainedMemory = () => SMALL_MEMORY_BYTES;
  try {
    return {
      clientLimits: await load<typeof clientLimits>('base/client-limits'),
      gate: await load<typeof gate>('server/replication/append-gate'),
      raftNode: await load<typeof raftNode>('server/raft-node'),
      listViews: await load<typeof listViews>('mvcc/list-views'),
      openStore: await load<typeof openStore>('storage/backend/open-store'),
      truncator: await load<typeof truncator>('server/replication/log-truncator'),
    };
  } finally {
    process.constrainedMemory = constrainedMemory;
  }
}

type Small = Awaited<ReturnType<typeof loadInSmallContainer>>;
type Bound = readonly [what: string, bound: string, enforcedBy: string, quota: string];

export async function boundsFromCode(): Promise<Parts> {
  const small = await loadInSmallContainer();
  const head = ['what grows', 'bound', 'enforced by', 'quota'];
  return {
    'bounds: databases': table(head, databaseBounds(small)),
    'bounds: log': table(head, logBounds(small)),
    'bounds: index': table(head, indexBounds(small)),
    'bounds: readers': table(head, readerBounds(small)),
  };
}

const leaves = (work: Work): string => size(LEAVES_FREE_BYTES[work]);

const databaseBounds = (small: Small): Bound[] => [
  ['live revisions', 'the quota', '`Quota`', 'disk'],
  [
    'dead revisions in tables',
    `${reclaimer.TOLERATED_SHARE} times the live ones plus ${size(mvcc.withDefaults({}).toleratedDeadBytes)}, and no more than is free beyond ${leaves('optional')}`,
    '`SpaceReclaimer`. Quicker writers exceed that, until the budget makes them wait',
    'headroom',
  ],
  [
    'the number of tables',
    `each further one in a region counts as ${size(deadBytes.TABLE_OVERHEAD_BYTES)} of dead revisions`,
    '`SpaceReclaimer`',
    'headroom',
  ],
  [
    'the list of deleted revisions',
    `${share(small.openStore.DEFAULT_LIST_LIMIT_BYTES.value)}, at most ${size(openStore.DEFAULT_LIST_LIMIT_BYTES.value)}. A compaction can exceed that by what it takes from the index`,
    '`SpaceReclaimer`',
    'reserve; the excess is memory',
  ],
  [
    'dead parts of that list in tables',
    `twice the list, plus ${size(space.TOLERATED_LIST_TABLE_BYTES.value)}`,
    '`SpaceReclaimer`',
    'headroom',
  ],
  [
    'other dead metadata',
    'the most that was ever live, plus about 25 MiB',
    "LevelDB's merges; `defrag`",
    'headroom',
  ],
  [
    'uncommitted revisions',
    `one commit and one entry. A start lists them at ${size(revisionKey.KEY_LENGTH + deletedKeys.LENGTH_BYTES)} each, and does not write them again`,
    '`SplitDatabase`',
    'reserve',
  ],
  [
    'memtables and logs',
    `two of ${size(openStore.MEMTABLE_BYTES.value)} and two of ${size(openStore.METADATA_MEMORY_BYTES.value)}. A larger entry is written in parts of ${size(revisionBatch.PART_BYTES.value)}`,
    'LevelDB, `RevisionBatch`',
    'reserve, headroom',
  ],
  [
    'a merge',
    `${size(4 * database.MAX_TABLE_BYTES)} of revisions, or ${size(defragment.METADATA_MERGE_BYTES)} of metadata`,
    'the size of tables, which are written in ascending order',
    'headroom',
  ],
  [
    'each manifest and `LOG`',
    `${size(levelDatabase.DEFAULT_MANIFEST_GROWTH_BYTES.value)} of growth, and about five times that`,
    `\`OpenStore\` reopens that LevelDB; new views wait ${time(views.VIEW_WAIT_MS.first)} to ${time(views.VIEW_WAIT_MS.max)} for open ones. A start shortens a manifest that is ${size(levelStart.LONG_MANIFEST_BYTES)} longer than its tables need`,
    'headroom',
  ],
  ['`*.log.broken`', 'those of one power failure', '`repairLogs`', 'headroom'],
  [
    'old tables that a reader keeps',
    'the size of the store for each reader',
    'the budget',
    'headroom',
  ],
];

const logBounds = (small: Small): Bound[] => [
  [
    'WAL files',
    `${flag('max-wals')} of ${wal.SEGMENT_SIZE_BYTES / 1e6} MB (\`--max-wals\`; 0 keeps all), or those that are still needed; no more than is free beyond ${leaves('optional')}`,
    '`LogTruncator` deletes the others after each truncation; `space/freeing.ts`',
    'headroom',
  ],
  [
    'WAL since the last truncation, which a start reads',
    `${count(flag('snapshot-count'))} applied entries (\`--snapshot-count\`) or ${size(truncator.MAX_BYTES_BETWEEN_TRUNCATIONS.value)}, at most ${share(small.truncator.MAX_BYTES_BETWEEN_TRUNCATIONS.value)}`,
    '`LogTruncator`',
    'headroom',
  ],
  [
    'WAL for a lagging member',
    `${Math.floor(truncator.MAX_CATCHUP_BYTES.value / wal.SEGMENT_SIZE_BYTES)} files; the member then gets a snapshot. For one that is short of space: what the budget allows, until it makes no progress for ${time(peerSpace.WAL_PATIENCE_MS.value)}`,
    '`LogTruncator`',
    'headroom',
  ],
  [
    'WAL for the receiver of a snapshot',
    `${minutes(logRetention.MAX_RETENTION_MS) / 60} hours, and what the budget allows; \`--max-wals\` if the disk reports no size`,
    '`LogRetention`, `LogTruncator`',
    'headroom',
  ],
  [
    'WAL for a backup that cannot be written',
    `held for ${time(backup.RETENTION_MS)}, then only within \`--max-wals\``,
    '`backup/backup.ts`',
    'headroom',
  ],
  [
    'entries that are not applied, in memory and at a start',
    `${share(small.gate.MAX_UNAPPLIED_BYTES.value)}, at most ${size(gate.MAX_UNAPPLIED_BYTES.value)}, and one append more. Uncommitted ones of earlier terms may exceed that. On a leader ${size(raftNode.MAX_UNCOMMITTED_BYTES.value)} uncommitted`,
    '`AppendGate`, Raft',
    'reserve',
  ],
  [
    'entries in flight to a follower, at the leader',
    `${size(raftNode.MAX_INFLIGHT_BYTES.value)}, at most ${share(small.raftNode.MAX_INFLIGHT_BYTES.value)}`,
    'Raft',
    'reserve',
  ],
  [
    'appends that wait for memory or disk space',
    `${size(gate.MAX_WAITING_APPEND_BYTES.value)} and one append; the rest stays in the socket or is dropped`,
    '`AppendGate`',
    'reserve',
  ],
  [
    'applied entries in memory',
    `${size(2 * truncator.MEMORY_BYTES.value)}, and ${diskLog.MAX_PIECES.value} pieces of ${size(diskLog.PIECE_BYTES.value)} read back from the WAL`,
    '`LogTruncator`, `DiskLog`',
    'reserve',
  ],
  ['`wal/*.wal.broken`', 'one segment, if the budget allows', '`repairWal`', 'headroom'],
  [
    '`snap/*.snap`, `snap/*.snap.db`',
    `${flag('max-snapshots')} of each (\`--max-snapshots\`)`,
    '`Snapshotter`',
    'headroom',
  ],
  [
    'received snapshots',
    `one in transfer, dropped after ${time(snapshotIdleTimeoutMs)} of silence; a new one is refused while ${incoming.MAX_AWAITED} wait. A bbolt file needs its size twice`,
    '`IncomingSnapshots`; a start removes the remains',
    'headroom',
  ],
];

const indexBounds = (small: Small): Bound[] => [
  ['key index: keys, old versions, leased keys', '`--quota-memory-bytes`', '`NOSPACE`', 'memory'],
  [
    'key index: rows of removed keys',
    'about 60 bytes for each key of the peak since the start; new keys reuse them',
    'the memory quota at that peak',
    'reserve',
  ],
  [
    'key index: spare capacity for keys and versions',
    'given back when half of it (keys) or three quarters (versions) are unused',
    '`KeyBytes`, `Histories`',
    'memory, as an estimate',
  ],
  [
    'deletions at the compacted revision',
    'those of one revision, until the next compaction',
    '`Compactor`',
    'memory; half when it is nearly full',
  ],
  [
    '`index.checkpoint`',
    'one, and one being written, if the budget allows. A stale one is deleted at once, a half-written one at the start',
    '`CheckpointFile`, `Checkpointer`',
    'headroom',
  ],
  [
    'waiting compactions',
    `${compactor.MAX_WAITING_JOBS.value}; later ones are merged into the last`,
    '`Compactor`',
    'reserve',
  ],
  [
    'versions that a compaction has dropped',
    '20 bytes each, for one compaction',
    `the memory quota, which counted ${keyRows.BYTES_PER_OLDER_VERSION}`,
    'reserve',
  ],
  [
    'versions that a sweep keeps',
    '8 to 36 bytes for each key, for one sweep',
    'the memory quota',
    'reserve',
  ],
  [
    'hashes',
    `${hashes.MAX_STORED} of compactions; one is computed while ${sharedWork.MAX_WAITING} wait`,
    '`Hashes`',
    'reserve',
  ],
  [
    'times of revisions',
    `${count(revisionTimes.MAX_MARKS)} marks; older ones are thinned`,
    '`RevisionTimes`',
    'reserve',
  ],
  [
    'leases',
    `\`--max-leases\`: ${size(clientLimits.LEASE_BYTES)} each in ${share(small.clientLimits.DEFAULT_CLIENT_LIMITS.maxLeases * clientLimits.LEASE_BYTES)}, at most ${count(flag('max-leases'))}. Revoked ones in the expiry queue: as many as there are leases, plus ${count(lessor.MAX_REVOKED_IN_QUEUE.value)}`,
    'the API, `Lessor`',
    `disk, ${size(quota.LEASE_COST_BYTES)} each`,
  ],
  ['ids of removed members', 'none, as in etcd: one small record for each removal', '', ''],
];

const readerBounds = (small: Small): Bound[] => [
  [
    'a list that is being sent',
    `gives way to a compaction; its view lasts ${minutes(listViews.VIEW_LIFETIME_MS)} minutes. At most ${listViews.MAX_LIST_VIEWS.value} views, one for each ${size(SMALL_MEMORY_BYTES / small.listViews.MAX_LIST_VIEWS.value)} of memory`,
    '`ListViews`',
    'reserve',
  ],
  [
    'tables kept for `snapshot save`',
    `${snapshot.MAX_OPEN} states. A client that reads nothing is ended after ${time(snapshot.PATIENCE_MS)} if others wait, and after ${time(snapshot.STALLED_MS)} if less than ${leaves('besideReader')} are free`,
    '`api/snapshot.ts`',
    'headroom',
  ],
  [
    'tables kept for other members',
    `${outgoing.MAX_CONCURRENT.value} states for snapshots and one for each silent member, each until ${time(snapshotIdleTimeoutMs)} without progress, or about ${minutes(sender.MAX_PIECE_WAIT_MS)} minutes if its receiver still answers; one for a repair, until ${time(donor.IDLE_MS)} of silence`,
    '`OutgoingSnapshots`, `StateDonor`',
    'headroom',
  ],
  [
    'tables kept for a full backup',
    `one state, until the storage has accepted nothing for ${minutes(fullBackup.STALL_MS)} to ${minutes(2 * fullBackup.STALL_MS)} minutes`,
    '`backup/full-backup-writer.ts`',
    'headroom',
  ],
  [
    'files of the backup',
    `\`--backup-retention\` (\`${FLAG_TABLE['backup-retention'].defaultText}\`; 0 keeps all), back to the full backup before that`,
    '`backup/expired.ts`',
    '',
  ],
  [
    'memory of the backup',
    `${count(applyTimes.MAX_MARKS)} times of entries; ${size(segmentList.NUMBERS * Float64Array.BYTES_PER_ELEMENT)} for each segment since the last full backup`,
    '`ApplyTimes`, `--backup-base-interval`',
    'reserve',
  ],
  [
    'old stores of a standby',
    `${follow.MAX_KEPT_STORES}, each of full size`,
    '`backup follow`',
    'headroom',
  ],
  [
    '`backend.damaged`, `member.damaged-log`',
    'one of each, of full size',
    'the next repair replaces it',
    'headroom',
  ],
  [
    '`member.damaged-<time>`',
    'one for each that the operator or a promotion sets aside',
    'the operator',
    'headroom',
  ],
  ['`scratch`, `initial-restore`', 'one store each', 'a start removes them', 'headroom'],
];
