/**
 * Snapshot files without a server: examining them, and creating a member's data directory from one.
 *
 * ```ts
 * const { revision, totalKey } = await snapshotStatus('backup.db');
 * await restoreSnapshot({ snapshotPath: 'backup.db', dataDir, … }, { clock, logger });
 * ```
 */

export { defragmentOffline } from './defragment.js';
export { hashKvOfFile } from './file-hash.js';
export { restoreSnapshot } from './restore-snapshot.js';
export { snapshotStatus } from './status.js';
