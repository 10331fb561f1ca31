import type { Backup } from '../../backup/index.js';
import { counter, type Family, gauge } from './family.js';

/** Metrics of the continuous backup, if enabled. */
export function backupFamilies(backup: Backup | undefined): Family[] {
  if (backup === undefined) return [];
  return [
    gauge(
      'kvorum_backup_behind_seconds',
      'Age of the oldest write that is not in the backup yet, as far as this member knows.',
      () => backup.behindMs / 1000,
    ),
    gauge(
      'kvorum_backup_last_base_timestamp_seconds',
      'Time of the last backup of the whole store; 0 if unknown.',
      () => (backup.fullBackupUnixMs ?? 0) / 1000,
    ),
    gauge(
      'kvorum_backup_restorable_timestamp_seconds',
      'Newest moment for which this member has found all files, and no damage; 0 if there is none.',
      () => (backup.restorableUnixMs ?? 0) / 1000,
    ),
    gauge(
      'kvorum_backup_damaged',
      'Whether files of the newest state are missing or damaged, and not replaced yet.',
      () => Number(backup.damage !== undefined),
    ),
    counter(
      'kvorum_backup_damage_found_total',
      'Number of times that this member has found files missing or damaged.',
      () => backup.damageCount,
    ),
    counter(
      'kvorum_backup_written_bytes_total',
      'Bytes written to the backup by this member.',
      () => backup.writtenBytes,
    ),
    counter(
      'kvorum_backup_failures_total',
      'Number of failed accesses to the backup location.',
      () => backup.failures,
    ),
  ];
}
