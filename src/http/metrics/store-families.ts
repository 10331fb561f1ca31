import type { KvorumServer } from '../../server/index.js';
import { DAMAGED_METRIC } from '../starting.js';
import { counter, type Family, gauge, histogram } from './family.js';

/** Metrics of the store and its disk usage. */
export function storeFamilies(server: KvorumServer): Family[] {
  return [
    ...disk(server),
    ...snapFiles(server),
    ...operations(server),
    ...revisions(server),
    ...compactions(server),
    ...hashes(server),
    ...leases(server),
  ];
}

function disk(server: KvorumServer): Family[] {
  const { metrics, backend, store, quota } = server;
  return [
    histogram(
      'etcd_disk_wal_fsync_duration_seconds',
      'Duration of syncs of the write-ahead log.',
      () => metrics.walSyncs,
    ),
    histogram(
      'etcd_disk_wal_write_duration_seconds',
      'Duration of writes to the write-ahead log, without syncs.',
      () => metrics.walWrites,
    ),
    gauge(
      'kvorum_disk_wal_hung_seconds',
      'How long the current write to the write-ahead log has been blocked; 0 if the disk works.',
      () => metrics.logHungMs / 1000,
    ),
    gauge(
      'etcd_disk_wal_write_bytes_total',
      'Bytes written to the write-ahead log.',
      () => metrics.walWrittenBytes,
    ),
    histogram(
      'etcd_disk_backend_commit_duration_seconds',
      'Duration of batch writes to the store.',
      () => metrics.backendCommits,
    ),
    histogram(
      'etcd_disk_backend_defrag_duration_seconds',
      'Duration of defragmentations.',
      () => metrics.defragments,
    ),
    gauge(
      'etcd_disk_defrag_inflight',
      'Number of defragmentations in progress.',
      () => backend.defragmentsUnderWay,
    ),
    gauge('etcd_mvcc_db_total_size_in_bytes', 'Size of the store on disk.', () =>
      backend.sizeBytes(),
    ),
    gauge('etcd_mvcc_db_total_size_in_use_in_bytes', 'Size of the live records in the store.', () =>
      backend.sizeInUseBytes(),
    ),
    gauge(
      'kvorum_index_memory_bytes',
      'Estimated memory of the key index.',
      () => store.indexMemory.memoryBytes,
    ),
    gauge(
      'kvorum_index_memory_quota_ratio',
      'Share of its quota of memory that the key index takes; puts are refused at 1.',
      () => quota.memoryShare,
    ),
    counter(
      'kvorum_index_checkpoints_total',
      'Checkpoints of the key index that were written.',
      () => store.upkeepCounts.checkpoints,
    ),
    counter(
      'kvorum_index_checkpoint_failures_total',
      'Checkpoints of the key index that could not be written.',
      () => store.upkeepCounts.failedCheckpoints,
    ),
    counter(
      'kvorum_store_reclaimed_bytes_total',
      'Disk space of removed revisions that was given back.',
      () => store.upkeepCounts.reclaimedBytes,
    ),
    gauge(DAMAGED_METRIC.name, DAMAGED_METRIC.help, () => 0),
    counter(
      'kvorum_store_repairs_total',
      'Times that the store was damaged and has been repaired.',
      () => server.repairCount,
    ),
    counter(
      'kvorum_state_checks_total',
      'Comparisons of the keys with all other members, begun by this one, that found no difference.',
      () => server.stateCheck.agreements,
    ),
    counter(
      'kvorum_state_checks_incomplete_total',
      'Comparisons of the keys, begun by this member, that failed or had to leave a member out.',
      () => server.stateCheck.incompleteChecks,
    ),
    gauge(
      'kvorum_disk_backend_hung_seconds',
      'How long the current write to the store has been blocked; 0 if the disk works.',
      () => metrics.storeHungMs / 1000,
    ),
    gauge(
      'kvorum_scrub_progress_ratio',
      'How far the current or last check of all checksums of the store has come.',
      () => server.scrub.progress,
    ),
    counter(
      'kvorum_scrub_passes_total',
      'Checks of all checksums of the store that have ended without damage.',
      () => server.scrub.completedPasses,
    ),
    gauge(
      'etcd_mvcc_db_open_read_transactions',
      'Number of open snapshots of the store.',
      () => backend.openViewCount,
    ),
  ];
}

function snapFiles({ metrics, raft }: KvorumServer): Family[] {
  return [
    histogram(
      'etcd_snap_db_save_total_duration_seconds',
      'Time for saving databases received from other members.',
      () => raft.peers.receivedSnapshots.durations,
    ),
    histogram(
      'etcd_disk_backend_snapshot_duration_seconds',
      'How long databases were open for backups and snapshots.',
      () => metrics.databaseSnapshots,
    ),
    histogram(
      'etcd_snap_fsync_duration_seconds',
      'Time for syncing .snap files.',
      () => metrics.snapSyncs,
    ),
    histogram(
      'etcd_debugging_snap_save_marshalling_duration_seconds',
      'Time for encoding .snap files.',
      () => metrics.snapEncodes,
    ),
    histogram(
      'etcd_debugging_snap_save_total_duration_seconds',
      'Total time for saving .snap files.',
      () => metrics.snapSaves,
    ),
  ];
}

function operations(server: KvorumServer): Family[] {
  const { counts } = server.store;
  return [
    counter('etcd_mvcc_range_total', 'Number of range reads on this member.', () => counts.ranges),
    counter('etcd_mvcc_put_total', 'Number of puts seen by this member.', () => counts.puts),
    counter(
      'etcd_mvcc_delete_total',
      'Number of deletes seen by this member.',
      () => counts.deletes,
    ),
    counter(
      'etcd_mvcc_txn_total',
      'Number of transactions with more than one operation seen by this member.',
      () => counts.transactions,
    ),
    gauge(
      'etcd_debugging_mvcc_total_put_size_in_bytes',
      'Total size of the keys and values written.',
      () => counts.putBytes,
    ),
  ];
}

function revisions({ store }: KvorumServer): Family[] {
  return [
    gauge('etcd_debugging_mvcc_keys_total', 'Keys that exist.', () => store.keyCount),
    gauge('etcd_debugging_mvcc_current_revision', 'The newest revision.', () => store.revision),
    gauge(
      'etcd_debugging_mvcc_compact_revision',
      'Revision of the last compaction; -1 before the first one.',
      () => store.compactedRevision,
    ),
    gauge(
      'etcd_debugging_mvcc_watch_stream_total',
      'Number of open watch streams.',
      () => store.watcherCounts.streams,
    ),
    counter(
      'etcd_debugging_mvcc_events_total',
      'Number of events sent to watchers by this member.',
      () => store.sentEventCount,
    ),
    gauge('etcd_debugging_mvcc_watcher_total', 'Watchers.', () => store.watcherCounts.total),
    gauge(
      'etcd_debugging_mvcc_slow_watcher_total',
      'Number of watchers that lag behind.',
      () => store.watcherCounts.unsynced,
    ),
  ];
}

function compactions({ store }: KvorumServer): Family[] {
  const counts = () => store.compactionCounts;
  return [
    counter(
      'etcd_debugging_mvcc_db_compaction_keys_total',
      'Number of records removed by compactions.',
      () => counts().removedRecords,
    ),
    gauge(
      'etcd_debugging_mvcc_db_compaction_last',
      'End of the last compaction in seconds since 1970; 0 before the first one.',
      () => Math.floor(counts().finishedAtUnixMs / 1000),
    ),
    histogram(
      'etcd_debugging_mvcc_db_compaction_total_duration_milliseconds',
      'Duration of compactions.',
      () => counts().durationsMs,
    ),
    histogram(
      'etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds',
      'Duration of the steps of compactions in the key index.',
      () => counts().indexPausesMs,
    ),
    histogram(
      'etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds',
      'Time for deleting a batch of records in a compaction.',
      () => counts().storePausesMs,
    ),
  ];
}

function hashes({ store, metrics }: KvorumServer): Family[] {
  return [
    histogram(
      'etcd_mvcc_hash_duration_seconds',
      'Time for hashing the whole store.',
      () => metrics.hashes,
    ),
    histogram(
      'etcd_mvcc_hash_rev_duration_seconds',
      'Time for hashing the keys at a revision.',
      () => store.hashSeconds,
    ),
  ];
}

function leases({ lessor }: KvorumServer): Family[] {
  const { counts } = lessor;
  return [
    counter('etcd_debugging_lease_granted_total', 'Leases granted.', () => counts.granted),
    counter('etcd_debugging_lease_revoked_total', 'Leases revoked.', () => counts.revoked),
    counter(
      'etcd_debugging_lease_renewed_total',
      'Number of lease renewals seen by the leader.',
      () => counts.renewed,
    ),
    counter(
      'etcd_debugging_server_lease_expired_total',
      'Number of leases that have expired while this member was the leader.',
      () => counts.expired,
    ),
    histogram(
      'etcd_debugging_lease_ttl_total',
      'TTLs of granted leases in seconds.',
      () => counts.ttlSeconds,
    ),
  ];
}
