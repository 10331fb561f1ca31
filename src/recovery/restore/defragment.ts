import { existsSync } from 'node:fs';
import { type Clock, sleep } from '../../base/clock.js';
import { backendDirectory } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { RestoreError } from '../../server/errors.js';
import { Backend, BackendLockedError } from '../../storage/backend/index.js';

const RETRY_INTERVAL_MS = 100;

export interface OfflineDefragmentOptions {
  readonly dataDir: string;
  /** How long to wait if a member has the directory open; 0: no limit. */
  readonly lockTimeoutMs: number;
}

/**
 * Frees the disk space of deleted records of a stopped member. Throws RestoreError if this is not a data
 * directory, BackendLockedError, BackendCorruptError.
 */
export async function defragmentOffline(
  { dataDir, lockTimeoutMs }: OfflineDefragmentOptions,
  dependencies: { readonly clock: Clock; readonly logger: Logger },
): Promise<void> {
  const path = backendDirectory(dataDir);
  if (!existsSync(path)) throw new RestoreError(`stat ${path}: no such file or directory`);
  const { clock, logger } = dependencies;
  const startMs = clock.nowMs();
  const isOver = (): boolean => lockTimeoutMs > 0 && clock.nowMs() - startMs >= lockTimeoutMs;
  for (;;) {
    try {
      const backend = await Backend.open({ path }, { clock, logger });
      try {
        await backend.defragment();
      } finally {
        await backend.close();
      }
      logger.info('finished defragmenting directory', { path });
      return;
    } catch (error) {
      if (!(error instanceof BackendLockedError) || isOver()) throw error;
    }
    await sleep(clock, RETRY_INTERVAL_MS);
  }
}
