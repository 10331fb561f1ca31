import {
  BackupError,
  type BackupFile,
  type BackupStorage,
  farthest,
  identifiesTimeline,
  readCatalog,
  readSegment,
  segmentsAfter,
  skipDamage,
  type Timeline,
} from '../../backup/index.js';
import { formatId } from '../../membership/index.js';
import type { Entry } from '../../raft/index.js';
import { entriesSizeBytes } from '../../raft/index.js';
import { unpackFullBackup } from '../../recovery/backup/restore-backup.js';
import { readEntries } from '../../storage/wal/index.js';
import type { Start } from '../context.js';
import type { OwnLog, StoreCopy } from './own-log.js';

/** At most this many segments of a timeline are searched for an entry that our WAL has too. */
const COMPARED_SEGMENTS = 16;

/**
 * Unpacks a full backup from the timeline of this member's WAL. Other timelines can have the same
 * indexes and terms, so only an equal request proves that it is the right one.
 * @throws BackupError, or the error of the disk or storage
 */
export async function copyFromBackup(
  storage: BackupStorage,
  path: string,
  log: OwnLog,
  start: Start,
): Promise<StoreCopy> {
  const timelines = await readCatalog(storage, start.clock, formatId(log.clusterId));
  let damage: unknown;
  for (const timeline of timelines.reverse()) {
    const sharedIndex = await lastSharedIndex(storage, timeline, log, start);
    // A later full backup may contain writes that a forced start has discarded.
    for (const full of timeline.fullBackups.filter(({ index }) => index <= sharedIndex).reverse()) {
      if ((farthest(segmentsAfter(timeline, full)) ?? full).index < log.reachIndex) break;
      try {
        await unpackFullBackup(full, path, { ...start, storage });
        return { path, source: storage.url, following: entriesAfter(storage, timeline, full, log) };
      } catch (error) {
        skipDamage(error);
        damage ??= error;
      }
    }
  }
  throw damage ?? new BackupError('it has no state that the WAL of this member continues');
}

async function* entriesAfter(
  storage: BackupStorage,
  timeline: Timeline,
  full: BackupFile,
  { reachIndex }: OwnLog,
): AsyncGenerator<readonly Entry[]> {
  for (const segment of segmentsAfter(timeline, full)) {
    if (segment.first > reachIndex) return;
    yield (await readSegment(storage, segment)).entries;
  }
}

/**
 * The last entry that is proven to be in both the timeline and our WAL; -1 if there is none, or
 * they diverge.
 */
async function lastSharedIndex(
  storage: BackupStorage,
  timeline: Timeline,
  { reachIndex, committedIndex }: OwnLog,
  { layout, disk }: Start,
): Promise<number> {
  const shared: BackupFile[] = [];
  for (const segment of timeline.segments) {
    if (segment.index <= reachIndex || segment.first > committedIndex) continue;
    if (shared.unshift(segment) > COMPARED_SEGMENTS) shared.pop();
  }
  let sharedIndex = -1;
  for (const segment of shared) {
    const first = Math.max(segment.first, reachIndex + 1);
    const last = Math.min(segment.index, committedIndex);
    const { entries } = (await readSegment(storage, segment).catch(skipDamage)) ?? {};
    if (entries === undefined) {
      // The segment is damaged, and the two may diverge within it.
      sharedIndex = -1;
      continue;
    }
    const saved = entries.filter(({ index }) => index >= first && index <= last);
    const limitBytes = entriesSizeBytes(saved);
    const own = (await readEntries(disk, layout.walDirectory, { first, last, limitBytes })) ?? [];
    const isOwn = ({ term, data }: Entry, position: number): boolean =>
      own[position]?.term === term && Buffer.compare(own[position].data, data) === 0;
    if (!saved.every(isOwn)) break;
    sharedIndex = Math.max(sharedIndex, last);
    if (saved.some(identifiesTimeline)) return sharedIndex;
  }
  return -1;
}
