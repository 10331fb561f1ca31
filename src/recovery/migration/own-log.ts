import type { Backend } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { type LogContent, readLog, startingSnapshot, walExists } from '../../storage/wal/index.js';
import { logMismatch } from '../directory/log-mismatch.js';
import { MigrationRefusedError } from './errors.js';

/** The WAL of a member from its last snapshot record on, or only where it begins. */
export type OwnLog = LogContent | { readonly beginsAfter: number };

/**
 * Reads the WAL that continues from a member's backend. If etcd has run here since and has truncated the WAL,
 * returns only the entry after which it begins.
 *
 * @throws MigrationRefusedError if the directory contains no WAL, or another one: the member may use --wal-dir
 */
export async function readOwnLog(
  walDirectory: string,
  backend: Pick<Backend, 'consistentIndex' | 'consistentTerm'>,
  disk: Disk,
): Promise<OwnLog> {
  await refuseWithoutLog(walDirectory, disk);
  const { consistentIndex } = backend;
  const start = await startingSnapshot(disk, walDirectory, consistentIndex);
  if (start.index > consistentIndex) return { beginsAfter: start.index };
  const log = await readLog(disk, walDirectory, start);
  const mismatch = logMismatch(backend, {
    snapshotIndex: start.index,
    lastIndex: start.index + log.entries.length,
    termOf: (index) => (index === start.index ? start : log.entries[index - start.index - 1])?.term,
  });
  if (mismatch === undefined) return log;
  throw new MigrationRefusedError(
    `kvorum's data ends at entry ${consistentIndex}, but the WAL ${walDirectory} ${mismatch}. ` +
      'Set --wal-dir to the directory of the WAL',
  );
}

/** @throws MigrationRefusedError if the directory contains no WAL */
export async function refuseWithoutLog(walDirectory: string, disk: Disk): Promise<void> {
  if (await walExists(disk, walDirectory)) return;
  throw new MigrationRefusedError(
    `the WAL is not in ${walDirectory}: set --wal-dir to the directory of the WAL`,
  );
}
