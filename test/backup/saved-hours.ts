import { createHash } from 'node:crypto';
import { type BackupFile, namedFile, type Position } from '../../src/backup/file-names.js';
import type { BackupStorage } from '../../src/backup/index.js';
import { encodeSegment } from '../../src/backup/segment.js';
import { EntryType } from '../../src/raft/index.js';

export const HOUR_MS = 3_600_000;
export const midnightMs = Date.parse('2026-12-17T00:00:00Z');
const FIRST_HISTORY = '20261217T000000.000Z';

/** An entry takes a minute and makes a revision. */
export const positionAt = (index: number): Position => {
  return { index, revision: index + 1, unixMs: midnightMs + index * 60_000 };
};

/** Saves a full backup of a store without any content: only the digest. */
export async function saveBase(
  storage: BackupStorage,
  index: number,
  timeline = FIRST_HISTORY,
  unixMs = positionAt(index).unixMs,
): Promise<BackupFile> {
  const position = { ...positionAt(index), unixMs };
  const digest = createHash('sha256').digest();
  const file = {
    kind: 'full',
    cluster: 'c1',
    timeline,
    directory: index,
    first: index,
  } as const;
  const named = namedFile({ ...file, ...position, sizeBytes: digest.length });
  await storage.write(named.name, [digest], digest.length);
  return named;
}

/** Saves the log from one entry to another, with the times at which the member that wrote it had applied them. */
export async function saveSegment(
  storage: BackupStorage,
  first: number,
  last: number,
  timeOf: (index: number) => number = (index) => positionAt(index).unixMs,
  timeline = FIRST_HISTORY,
  lostFrom?: number,
): Promise<BackupFile> {
  const indexes = Array.from({ length: last - first + 1 }, (_, count) => first + count);
  const entries = indexes.map((index) => {
    return { type: EntryType.normal, term: 1, index, data: Buffer.from(`${index}`) };
  });
  const marks = indexes.map((index) => ({ ...positionAt(index), unixMs: timeOf(index) }));
  const part = Buffer.concat(
    await encodeSegment({ entries, marks, lostFrom }, { cluster: 'c1', timeline }),
  );
  const file = { kind: 'segment', cluster: 'c1', timeline, directory: 0, first } as const;
  const position = { ...positionAt(last), unixMs: timeOf(last) };
  const named = namedFile({ ...file, ...position, sizeBytes: part.length });
  await storage.write(named.name, [part], part.length);
  return named;
}

/** A full backup each two hours, and a log for each hour. */
export async function savedHours(
  storage: BackupStorage,
  hours: number,
  missingHour?: number,
): Promise<void> {
  for (let hour = 0; hour < hours; hour++) {
    const index = hour * 60;
    if (hour % 2 === 0) await saveBase(storage, index);
    if (hour !== missingHour) await saveSegment(storage, index + 1, index + 60);
  }
}
