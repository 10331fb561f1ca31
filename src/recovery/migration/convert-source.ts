import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { isValidRecord } from '../../mvcc/index.js';
import { type ConvertDependencies, convertDatabase } from '../../server/snapshots/convert.js';
import { Backend } from '../../storage/backend/index.js';
import { BoltCorruptError } from '../../storage/bolt/index.js';
import { confStateOf, writeMembers } from './etcd-membership.js';
import type { Source } from './source.js';

const PROGRESS_INTERVAL_MS = 2000;

/** Writes a new backend to `directory`, which is durable and closed afterwards. */
export async function convertSource(
  { path, facts, term, members }: Source,
  directory: string,
  { disk, clock, logger }: Pick<ConvertDependencies, 'disk' | 'clock' | 'logger'>,
): Promise<void> {
  const startMs = clock.nowMs();
  logger.info('converting the database of an etcd', { path });
  const position = { index: facts.index, term, confState: confStateOf(members) };
  const onProgress = logProgress(clock, logger);
  await convertDatabase(path, directory, position, {
    disk,
    clock,
    logger,
    checkRecord,
    onProgress,
  });
  if (members !== facts.members) {
    await using backend = await Backend.open({ path: directory }, { disk, clock, logger });
    writeMembers(backend, facts.members, members, logger);
    await backend.sync();
  }
  await disk.syncDirectory(directory);
  logger.info('converted the database of an etcd', {
    path,
    'took-ms': Math.round(clock.nowMs() - startMs),
  });
}

/** Checks a record, because bbolt's pages have no checksums. Throws {@link BoltCorruptError}. */
export function checkRecord(key: Buffer, value: Buffer): void {
  if (isValidRecord(key, value)) return;
  throw new BoltCorruptError(`the record ${key.toString('hex')} of the key bucket is damaged`);
}

function logProgress(
  clock: Clock,
  logger: Logger,
): (copiedBytes: number, fileBytes: number) => void {
  let loggedMs = clock.nowMs();
  return (copiedBytes, fileBytes) => {
    if (clock.nowMs() - loggedMs < PROGRESS_INTERVAL_MS) return;
    loggedMs = clock.nowMs();
    const percent = Math.floor((100 * copiedBytes) / fileBytes);
    logger.info('converting the database of an etcd', { percent, 'copied-bytes': copiedBytes });
  };
}
