import type { Backend } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { type LogContent, readLog, startingSnapshot, walExists } from '../../storage/wal/index.js';
import { logMismatch } from '../directory/log-mismatch.js';
import { MigrationRefusedError } from './errors.js';

/**
 * Reads the WAL that continues from a member's backend, without the entries that the backend contains.
 *
 * @throws MigrationRefusedError if the directory contains no WAL, or another one: the member may use --wal-dir
 */
export async function readOwnLog(
  walDirectory: string,
  backend: Pick<Backend, 'consistentIndex' | 'consistentTerm'>,
  disk: Disk,
): Promise<LogContent> {
  if (!(await walExists(disk, walDirectory))) {
    throw new MigrationRefusedError(
      `the WAL is not in ${walDirectory}: set --wal-dir to the directory of the WAL`,
    );
  }
  const { consistentIndex } = backend;
  const start = await startingSnapshot(disk, walDirectory, consistentIndex);
  if (start.index > consistentIndex) {
    throw new MigrationRefusedError(
      `the WAL ${walDirectory} begins after entry ${start.index}, but kvorum's data ends at entry ${consistentIndex}: ` +
        'etcd has run here since, and its data is complete',
    );
  }
  const log = await readLog(disk, walDirectory, start);
  const mismatch = logMismatch(backend, {
    snapshotIndex: start.index,
    lastIndex: start.index + log.entries.length,
    termOf: (index) => (index === start.index ? start : log.entries[index - start.index - 1])?.term,
  });
  if (mismatch === undefined)
    return { ...log, entries: log.entries.filter(({ index }) => index > consistentIndex) };
  throw new MigrationRefusedError(
    `kvorum's data ends at entry ${consistentIndex}, but the WAL ${walDirectory} ${mismatch}. ` +
      'Set --wal-dir to the directory of the WAL',
  );
}
