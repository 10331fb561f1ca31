import type { Backend } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { type LogContent, readLog, startingSnapshot, walExists } from '../../storage/wal/index.js';
import { logMismatch } from '../directory/log-mismatch.js';
import { MigrationRefusedError } from './errors.js';

/** The log of a member from its last snapshot record on, or only where it begins. */
export type OwnLog = LogContent | { readonly beginsAfter: number };

/**
 * Reads the log that continues from a member's backend. If etcd has run here since and has truncated the log,
 * returns only the entry after which it begins.
 *
 * @throws MigrationRefusedError if the folder contains no log, or another one: the member may use --wal-dir
 */
export async function readOwnLog(
  walFolder: string,
  backend: Pick<Backend, 'consistentIndex' | 'consistentTerm'>,
  disk: Disk,
): Promise<OwnLog> {
  await refuseWithoutLog(walFolder, disk);
  const { consistentIndex } = backend;
  const start = await startingSnapshot(disk, walFolder, consistentIndex);
  if (start.index > consistentIndex) return { beginsAfter: start.index };
  const log = await readLog(disk, walFolder, start);
  const mismatch = logMismatch(backend, {
    snapshotIndex: start.index,
    lastIndex: start.index + log.entries.length,
    termOf: (index) => (index === start.index ? start : log.entries[index - start.index - 1])?.term,
  });
  if (mismatch === undefined) return log;
  throw new MigrationRefusedError(
    `kvorum's data ends at entry ${consistentIndex}, but the log ${walFolder} ${mismatch}. ` +
      'Set --wal-dir to the folder of the log',
  );
}

/** @throws MigrationRefusedError if the folder contains no log */
export async function refuseWithoutLog(walFolder: string, disk: Disk): Promise<void> {
  if (await walExists(disk, walFolder)) return;
  throw new MigrationRefusedError(
    `the log is not in ${walFolder}: set --wal-dir to the folder of the log`,
  );
}
