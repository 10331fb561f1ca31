/** Restores backups made by `src/backup`, without a server. */

export { rehearseRestore } from './rehearsal.js';
export { Replay } from './replay.js';
export { type Restored, replayTo, restoreBackup } from './restore-backup.js';
export { followBackup } from './standby/follow.js';
export { promoteStandby, type StandbyPosition } from './standby/promote.js';
