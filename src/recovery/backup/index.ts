/** Restores backups made by `src/backup`, without a server. */

export { type Rehearsal, rehearseRestore } from './rehearsal.js';
export { Replay } from './replay.js';
export {
  type BackupRestoreOptions,
  type Restored,
  replayTo,
  restoreBackup,
} from './restore-backup.js';
export { followBackup } from './standby/follow.js';
export { promoteStandby, type StandbyPosition } from './standby/promote.js';
