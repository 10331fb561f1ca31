import { BackupError, openStorage, readKey } from '../backup/index.js';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import { type Config, startFailed } from '../config/index.js';
import { BlankPeerHandler } from '../http/index.js';
import type { ServerDependencies, ServerOptions } from '../server/index.js';
import { InitialRestore } from '../server/start/initial-restore.js';
import { nodeDisk } from '../storage/disk.js';
import type { Listeners } from './listeners.js';

/**
 * What a member needs for `--auto-replace` and `--initial-restore-url` if it has no data.
 * @throws StartError for an unsupported URL or an invalid key
 */
export async function firstStartDependencies(
  config: Pick<Config, 'initialRestore' | 'backup'>,
  options: ServerOptions,
  dependencies: {
    readonly peers: Pick<Listeners, 'serveHttp'>;
    readonly clock: Clock;
    readonly logger: Logger;
  },
): Promise<Pick<ServerDependencies, 'announcer' | 'restorer'>> {
  const { peers, clock, logger } = dependencies;
  const announcer = new BlankPeerHandler((handler) => peers.serveHttp({ handler }));
  const { initialRestore, backup } = config;
  if (initialRestore === undefined) return { announcer };
  try {
    const { url } = initialRestore;
    const { encryptionKeyFile } = backup;
    const key = encryptionKeyFile === '' ? undefined : await readKey(encryptionKeyFile);
    const storage = await openStorage(url, process.env, key);
    // Reading the names does not need the right key.
    const hiddenStorage = await openStorage(url, process.env, key ? undefined : Buffer.alloc(0));
    const restorer = new InitialRestore(
      { ...options, ...initialRestore },
      { storage, hiddenStorage, disk: nodeDisk, clock, logger },
    );
    return { announcer, restorer };
  } catch (error) {
    if (error instanceof BackupError) throw startFailed(`--initial-restore-url: ${error.message}`);
    throw error;
  }
}
