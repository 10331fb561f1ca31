import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../base/clock.js';
import { rehearseRestore } from '../../recovery/backup/index.js';
import { nodeDisk } from '../../storage/disk.js';
import { EXIT } from '../framework/exit.js';
import { type OpenBackup, timeText } from './backup-parts.js';
import type { UtlContext } from './context.js';

/**
 * Restores the newest state of each cluster in a temporary directory, for `backup verify --restore`.
 * @throws BackupError
 */
export async function rehearse(
  { storage, timelines: all }: OpenBackup,
  tempDir: string,
  { terminal, logger }: UtlContext,
): Promise<void> {
  for (const cluster of new Set(all.map((timeline) => timeline.cluster))) {
    const timelines = all.filter((timeline) => timeline.cluster === cluster);
    const dataDir = await mkdtemp(join(tempDir || tmpdir(), 'kvorum-rehearsal-'));
    const remove = (): void => rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 });
    // The directory has the whole store, without encryption.
    const stopListening = terminal.onInterrupt?.(() => {
      remove();
      process.exit(EXIT.interrupted);
    });
    try {
      const tools = { disk: nodeDisk, clock: systemClock, logger };
      const { revision, unixMs, matched } = await rehearseRestore(
        storage,
        { timelines, dataDir },
        tools,
      );
      terminal.write(`cluster ${cluster}: restored revision ${revision}, of ${timeText(unixMs)}\n`);
      terminal.write(
        matched === undefined
          ? 'note: no member has recorded a hash since the last full backup, so none was compared\n'
          : `its hash at revision ${matched.hashRevision} is the member's: ${matched.hash}\n`,
      );
    } finally {
      stopListening?.();
      remove();
    }
  }
}
