/**
 * etcd's write-ahead log, compatible byte for byte: segments of records with checksums, group commit, and
 * repair of incomplete records at the end.
 *
 * ```ts
 * const wal = await createWal({ directory }, { disk: nodeDisk, clock, logger }, metadata);
 * wal.append(hardState, entries, (error) => { ... });          // durable, or the WAL has failed
 * const newest = await newestSnapshotEntry(disk, directory);
 * const { wal, metadata, hardState, entries } = await openWal({ directory }, dependencies, newest);
 * ```
 */
export type { Disk } from '../disk.js';
export { nodeDisk } from '../disk.js';
export { simpleConfState } from '../raft-codec.js';
export { WalDirectoryError, WalError, WalFailedError } from './errors.js';
export { RESTORED_TERM, readLogReach } from './log-reach.js';
export { createWal, openWal, removeMarkOfRestored, removeWal } from './open.js';
export { ENTRY_OVERHEAD_BYTES, type LogPiece } from './read-ahead.js';
export { readEntries } from './read-entries.js';
export type { LogContent } from './read-log.js';
export { NO_SNAPSHOT, newestSnapshotEntry, readLog, startingSnapshot } from './read-log.js';
export { copyRestoredWal, type RestoredWal, readRestoredWal, readWalMetadata } from './restored.js';
export { listSegments, walExists } from './segments.js';
export { syncMarkPath } from './sync-mark.js';
export type { WalDependencies, WalOptions } from './wal.js';
export { Wal } from './wal.js';
export type { WalSnapshot } from './wal-snapshot.js';
