import {
  BackupError,
  openStorage,
  otherPartOf,
  readKey,
  sourceFileAt,
  sourceUrl,
} from '../backup/index.js';
import { KEY_BYTES } from '../backup/storage/encrypted.js';
import type { Clock } from '../base/clock.js';
import { errorText, withCause } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { systemRandom } from '../base/random.js';
import { type Config, startFailed } from '../config/index.js';
import { BlankPeerHandler } from '../http/index.js';
import type { ServerDependencies, ServerOptions } from '../server/index.js';
import { InitialRestore } from '../start/initial-restore.js';
import { InitialSnapshot } from '../start/initial-snapshot.js';
import type { Disk } from '../storage/disk.js';
import type { Listeners } from './listeners.js';

/**
 * What a member needs for `--auto-replace` and `--initial-restore-url` if it has no data.
 * @throws StartError for an unsupported URL or an invalid key of `--backup-url`
 */
export async function firstStartDependencies(
  config: Pick<Config, 'initialRestore' | 'backup'>,
  options: ServerOptions,
  dependencies: {
    readonly peers: Pick<Listeners, 'serveHttp'>;
    readonly disk: Disk;
    readonly clock: Clock;
    readonly logger: Logger;
  },
): Promise<Pick<ServerDependencies, 'peerAnswers' | 'restorer'>> {
  const { peers, disk, clock, logger } = dependencies;
  const peerAnswers = new BlankPeerHandler((handler) => peers.serveHttp({ handler }));
  const { initialRestore, backup } = config;
  if (initialRestore === undefined) return { peerAnswers };
  try {
    const url = sourceUrl(initialRestore.url);
    const { encryptionKeyFile } = backup;
    const withoutKey = (error: unknown): Buffer => {
      if (backup.url !== '') throw error;
      // A snapshot file needs no key, nor does a member that has data. So continue with a random
      // key, which opens no backup.
      logger.warn('no encrypted backup can be restored', { reason: errorText(error) });
      return systemRandom.bytes(KEY_BYTES);
    };
    const key =
      encryptionKeyFile === '' ? undefined : await readKey(encryptionKeyFile).catch(withoutKey);
    const storage = await openStorage(url, process.env, key);
    const settings = { ...options, ...initialRestore };
    const tools = { storage, hiddenStorage: otherPartOf(storage), disk, clock, logger };
    const file = await sourceFileAt(url);
    if (file === undefined) return { peerAnswers, restorer: new InitialRestore(settings, tools) };
    const restorer = new InitialSnapshot(settings, { ...tools, file });
    return { peerAnswers, restorer };
  } catch (error) {
    if (error instanceof BackupError)
      throw withCause(startFailed(`--initial-restore-url: ${error.message}`), error);
    throw error;
  }
}
