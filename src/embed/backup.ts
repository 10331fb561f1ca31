import { Backup, BackupError, type BackupStorage, openStorage, readKey } from '../backup/index.js';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { type Config, startFailed } from '../config/index.js';
import type { KvorumServer } from '../server/index.js';

/**
 * Opens the backup location of `--backup-url`; undefined if backups are disabled.
 * @throws StartError for an unsupported URL or an invalid key
 */
export async function backupStorage({
  backup,
}: Pick<Config, 'backup'>): Promise<BackupStorage | undefined> {
  if (backup.url === '') return undefined;
  try {
    const { encryptionKeyFile } = backup;
    const key = encryptionKeyFile === '' ? undefined : await readKey(encryptionKeyFile);
    return await openStorage(backup.url, process.env, key);
  } catch (error) {
    if (error instanceof BackupError) throw startFailed(`--backup-url: ${error.message}`);
    throw error;
  }
}

/** Starts continuous backups, which run until the member stops. */
export function startBackup(
  storage: BackupStorage,
  { backup: options }: Pick<Config, 'backup'>,
  dependencies: { readonly server: KvorumServer; readonly clock: Clock; readonly logger: Logger },
): Backup {
  const { server, clock, logger } = dependencies;
  const backup = new Backup(options, {
    ...{ storage, source: server.backupSource, clock },
    logger: logger.child('backup'),
  });
  backup.start();
  return backup;
}
