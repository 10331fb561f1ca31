import {
  BackupError,
  type BackupStorage,
  farthest,
  type History,
  identifiesHistory,
  type Piece,
  readCatalog,
  readSegment,
  segmentsAfter,
} from '../../../backup/index.js';
import { formatId } from '../../../membership/index.js';
import type { Entry } from '../../../raft/index.js';
import { readEntries } from '../../../storage/wal/index.js';
import { unpackBase } from '../../backup/restore-backup.js';
import type { Start } from '../context.js';
import type { OwnLog, StoreCopy } from './own-log.js';

/** So many segments of a history are searched for an entry that the own log has, too. */
const COMPARED_SEGMENTS = 16;

/**
 * Unpacks a base of the history that this member's log continues. Other histories have the same
 * indexes and terms, so only an equal request proves that.
 * @throws BackupError, or the error of the disk or storage
 */
export async function copyFromBackup(
  storage: BackupStorage,
  path: string,
  log: OwnLog,
  start: Start,
): Promise<StoreCopy> {
  const histories = await readCatalog(storage, start.clock, formatId(log.clusterId));
  for (const history of histories.reverse()) {
    const base = history.bases.findLast(({ index }) => index <= log.committedIndex);
    if (base === undefined) continue;
    const end = farthest(segmentsAfter(history, base)) ?? base;
    if (end.index < log.reachIndex || !(await isOwnHistory(storage, history, log, start))) continue;
    await unpackBase(base, path, { ...start, storage });
    const read = async function* (): AsyncGenerator<readonly Entry[]> {
      for (const segment of segmentsAfter(history, base)) {
        if (segment.first > log.reachIndex) return;
        yield (await readSegment(storage, segment)).entries;
      }
    };
    return { path, source: storage.url, following: read() };
  }
  throw new BackupError('it has no state that the log of this member continues');
}

async function isOwnHistory(
  storage: BackupStorage,
  history: History,
  { reachIndex, committedIndex }: OwnLog,
  { layout, disk }: Start,
): Promise<boolean> {
  const shared: Piece[] = [];
  for (const segment of history.segments) {
    if (segment.index <= reachIndex || segment.first > committedIndex) continue;
    if (shared.unshift(segment) > COMPARED_SEGMENTS) shared.pop();
  }
  for (const segment of shared) {
    const { entries } = await readSegment(storage, segment);
    const saved = entries.findLast(
      (entry) => entry.index <= committedIndex && identifiesHistory(entry),
    );
    if (saved === undefined) continue;
    const range = { first: saved.index, last: saved.index, limitBytes: 0 };
    const [own] = (await readEntries(disk, layout.walFolder, range)) ?? [];
    return own?.term === saved.term && Buffer.compare(own.data, saved.data) === 0;
  }
  return false;
}
