/**
 * Snapshot files without a server: examining them, and creating a member's data directory from one.
 *
 * ```ts
 * const { revision, totalKey } = await snapshotStatus('backup.db');
 * await restoreSnapshot({ snapshotPath: 'backup.db', dataDir, … }, { clock, logger });
 * ```
 */

export { RestoreError } from '../../server/errors.js';
export { defragmentOffline, type OfflineDefragmentOptions } from './defragment.js';
export { hashKvOfFile } from './file-hash.js';
export type { RestoreDependencies, RestoreOptions } from './restore-snapshot.js';
export { restoreSnapshot } from './restore-snapshot.js';
export { type SnapshotStatus, snapshotStatus } from './status.js';
