import { listOf } from '../../src/findings/index.js';
import { type BackupState, ofBackup } from '../../src/findings/rules.js';

export const findingsOf = (backup: BackupState): string[] =>
  listOf(ofBackup(backup)).map(({ name }) => name);
