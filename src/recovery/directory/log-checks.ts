/** Whether a store and a WAL belong together. A start and `etcdutl verify` both ask this. */
import { join } from 'node:path';
import { DATABASE, type MemberLayout } from '../../base/layout.js';
import { BackendCorruptError, type SnapshotPosition } from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { syncMarkPath, WalDirectoryError } from '../../storage/wal/index.js';
import { type LogExtent, logMismatch } from './log-mismatch.js';

/** The store is empty, although the WAL begins after its first entry. */
export class MissingStoreError extends BackendCorruptError {}

export const FIND_LOG = 'if the WAL is in another directory, set --wal-dir and do nothing else';

const positionText = (consistentIndex: number, { backendPath }: MemberLayout): string =>
  `the backend ${backendPath} has applied entry ${consistentIndex}`;

/**
 * Called when there is no WAL: throws if there was one. An empty backend does not rule that out,
 * because a member may have voted before it applied anything. The sync mark alone does not prove it
 * either: it stays in `--wal-dir` when the operator deletes the segments and empties the data
 * directory.
 */
export async function checkNeverHadLog(
  consistentIndex: number,
  layout: MemberLayout,
  disk: Disk,
): Promise<void> {
  const { walDirectory, snapDirectory } = layout;
  if (consistentIndex > 0) {
    const problem = `its WAL is missing: there is none in ${walDirectory}`;
    const position = positionText(consistentIndex, layout);
    throw new WalDirectoryError(`${position}, but ${problem}; ${FIND_LOG}`);
  }
  const hasJoined = await disk.exists(join(snapDirectory, DATABASE));
  if (!hasJoined || !(await disk.exists(syncMarkPath(walDirectory)))) return;
  throw new WalDirectoryError(`wal: the files of the WAL are missing: in ${walDirectory}`);
}

/** Throws if the backend does not belong to the log. */
export function checkConsistency(
  { consistentIndex, term }: SnapshotPosition,
  log: LogExtent,
  layout: MemberLayout,
): void {
  const mismatch = logMismatch({ consistentIndex, consistentTerm: term }, log);
  if (mismatch === undefined) return;
  const text = `${positionText(consistentIndex, layout)}, but the WAL ${layout.walDirectory} ${mismatch}`;
  if (consistentIndex === 0) throw new MissingStoreError(text);
  if (consistentIndex < log.snapshotIndex) throw new BackendCorruptError(text);
  throw new WalDirectoryError(`${text}; ${FIND_LOG}`);
}
