/** Creates a WAL, or opens one for appending. */
import { dirname, join } from 'node:path';
import { ProtoReader } from '../../proto/wire.js';
import { EMPTY_HARD_STATE } from '../../raft/types.js';
import type { Disk, DiskFile } from '../disk.js';
import { hasCode, promised } from '../disk.js';
import { makeDurableDirectory } from '../make-directory.js';
import { WalDirectoryError, WalError, WalTornError } from './errors.js';
import { RESTORED_TERM } from './log-reach.js';
import type { LogContent } from './read-log.js';
import { LogCollector, NO_SNAPSHOT } from './read-log.js';
import { RECORD_METADATA, RECORD_SNAPSHOT, RecordEncoder } from './record-encoder.js';
import { type LogEnd, readRecords } from './record-reader.js';
import { repairWal } from './repair.js';
import { listSegments, makeSegment, selectSegments, walExists } from './segments.js';
import { readMarkedRecords, readSyncMark, syncMarkPath } from './sync-mark.js';
import type { WalDependencies, WalOptions } from './wal.js';
import { SEGMENT_SIZE_BYTES, Wal } from './wal.js';
import type { WalSnapshot } from './wal-snapshot.js';
import { decodeWalSnapshot, encodeWalSnapshot } from './wal-snapshot.js';

/** Errors of syncing a directory that is closed to us or read-only, where we have created nothing. */
const FOREIGN_DIRECTORY = ['EACCES', 'EPERM', 'EROFS', 'EINVAL'];

/** An open WAL and its content from the snapshot on. */
export interface OpenedWal extends LogContent {
  readonly wal: Wal;
}

/**
 * Creates a WAL with `metadata` in all segments (etcdserverpb.Metadata: member and cluster id). It is created
 * under another name and then renamed, so after a crash there is either no WAL or a complete one. Throws
 * {@link WalDirectoryError} if a WAL exists.
 */
export async function createWal(
  options: WalOptions,
  dependencies: WalDependencies,
  metadata: Uint8Array,
): Promise<Wal> {
  const { disk } = dependencies;
  const { directory } = options;
  if (await walExists(disk, directory)) {
    throw new WalDirectoryError(`wal: ${directory} already holds a log`);
  }
  // A directory that exists may be a mount point, which cannot be replaced: only the file is renamed.
  const isInPlace = await disk.exists(directory);
  const dir = isInPlace ? directory : `${directory}.tmp`;
  if (!isInPlace) await disk.removeTree(dir);
  await makeDurableDirectory(dir, disk);
  await removeSyncMark(disk, dir);

  const encoder = new RecordEncoder(0, new Uint8Array(0));
  encoder.writeCrc();
  encoder.writeRecord(RECORD_METADATA, metadata);
  encoder.writeRecord(RECORD_SNAPSHOT, encodeWalSnapshot(NO_SNAPSHOT));
  const offset = encoder.length;
  const head = encoder.takeBuffer(new Uint8Array(0));

  const segment = makeSegment(directory, 0, 0);
  const path = isInPlace ? join(dir, '0.tmp') : makeSegment(dir, 0, 0).path;
  // Windows does not rename a directory in which a file is open.
  {
    await using file = await disk.open(path, 'create');
    await file.truncate(Math.max(options.segmentSizeBytes ?? SEGMENT_SIZE_BYTES, offset));
    await promised((done) => file.write(head, offset, 0, done));
    await promised((done) => file.sync(done));
  }
  await disk.syncDirectory(dir);
  const [from, to] = isInPlace ? [path, segment.path] : [dir, directory];
  await disk.rename(from, to);
  await syncParent(to, dependencies);
  return new Wal(options, dependencies, {
    file: await disk.open(segment.path, 'write', { writesThrough: true }),
    segment,
    segments: [segment],
    offset,
    crc: encoder.crc,
    metadata,
    hardState: EMPTY_HARD_STATE,
    lastIndex: 0,
  });
}

/** Removes a WAL. Its directory stays, because it may be a mount point or contain other files. */
export async function removeWal(disk: Disk, directory: string): Promise<void> {
  await removeSyncMark(disk, directory);
  for (const { path } of (await listSegments(disk, directory)).reverse()) await disk.remove(path);
  await disk.syncDirectory(directory);
}

/**
 * Removes a sync mark that lies beyond the end of a WAL which has only what a restore writes. Returns whether there
 * was one. The caller must know that no member has run on this WAL: otherwise the mark shows a loss.
 */
export async function removeMarkOfRestored(disk: Disk, directory: string): Promise<boolean> {
  const mark = await readSyncMark(disk, directory);
  if (mark === undefined) return false;
  const segments = await listSegments(disk, directory);
  if (segments.length !== 1 || segments[0]?.sequence !== 0) return false;
  let endsWithRestore = false;
  const end = await readRecords(disk, segments, (type, data, start, stop) => {
    endsWithRestore =
      type === RECORD_SNAPSHOT &&
      decodeWalSnapshot(new ProtoReader(data, start, stop)).term === RESTORED_TERM;
  }).catch((error: unknown) => {
    // Ignore damage here: opening the WAL reports or repairs it.
    if (!(error instanceof WalError)) throw error;
  });
  if (end === undefined || !endsWithRestore || !mark.isAfter(0, end.offset)) return false;
  await removeSyncMark(disk, directory);
  return true;
}

/** Durably, so that it is never taken for the mark of the next WAL. */
export async function removeSyncMark(disk: Disk, directory: string): Promise<void> {
  if (!(await disk.exists(syncMarkPath(directory)))) return;
  await disk.remove(syncMarkPath(directory));
  await disk.syncDirectory(directory);
}

/** If the rename cannot be made durable, the new WAL is moved to another name. */
async function syncParent(path: string, dependencies: WalDependencies): Promise<void> {
  const { clock, disk } = dependencies;
  try {
    await disk.syncDirectory(dirname(path));
  } catch (error) {
    await disk.rename(path, `${path}.broken.${timeStamp(clock.unixMs())}`);
    throw error;
  }
}

/** Formats a time as YYYYMMDD.hhmmss.mmm000 in UTC. */
function timeStamp(unixMs: number): string {
  const digits = new Date(unixMs).toISOString().replace(/[-:TZ]/g, '');
  return `${digits.slice(0, 8)}.${digits.slice(8, 14)}.${digits.slice(15)}000`;
}

/**
 * Opens the WAL for appending and reads it from `snapshot` on, which must be recorded in it. If the WAL ends
 * with an incomplete record, it is repaired first, once. Throws {@link WalDirectoryError}, WalSnapshotError,
 * WalCorruptError. A WAL must not be open twice; the owner's lock on the data directory prevents that.
 */
export async function openWal(
  options: WalOptions,
  dependencies: WalDependencies,
  snapshot: WalSnapshot = NO_SNAPSHOT,
): Promise<OpenedWal> {
  const { disk, logger } = dependencies;
  const { directory } = options;
  const segments = selectSegments(await listSegments(disk, directory), snapshot.index);
  const last = segments.at(-1);
  if (last === undefined)
    throw new WalDirectoryError(`wal: no segment files found: in ${directory}`);

  const mark = await readSyncMark(disk, directory);
  let collector = new LogCollector(snapshot);
  let end: LogEnd;
  try {
    end = await readMarkedRecords(disk, segments, mark, collector.visit);
  } catch (error) {
    if (!(error instanceof WalTornError)) throw error;
    await repairWal(disk, directory, logger);
    collector = new LogCollector(snapshot);
    end = await readMarkedRecords(disk, segments, mark, collector.visit);
  }
  const content = collector.content(directory);
  await removeLeftovers(disk, directory);
  const file = await disk.open(last.path, 'write', { writesThrough: true });
  try {
    await clearTail(file, end.offset, options.segmentSizeBytes ?? SEGMENT_SIZE_BYTES);
    await disk.syncDirectory(directory);
    // The process that created the WAL may have ended before its name was durable.
    await disk.syncDirectory(dirname(directory)).catch((error: unknown) => {
      if (!FOREIGN_DIRECTORY.some((code) => hasCode(error, code))) throw error;
    });
  } catch (error) {
    await file.close();
    throw error;
  }
  const wal = new Wal(options, dependencies, {
    file,
    segment: last,
    segments,
    offset: end.offset,
    crc: end.crc,
    metadata: content.metadata,
    hardState: content.hardState,
    lastIndex: collector.lastIndex,
  });
  // The member may now acknowledge what the last process has written after its last mark.
  await wal.markSynced();
  return { wal, ...content };
}

/**
 * After the last record there may be data from writes that were never synced. If new records overwrote only a
 * part of it, the rest could look like valid records. So the file is truncated and extended with zeros. The
 * sync is also needed for the existing records: the last process may have ended between its write and its
 * sync, but this process treats everything it has read as durable.
 */
async function clearTail(file: DiskFile, offset: number, segmentSizeBytes: number): Promise<void> {
  const sizeBytes = Math.max(await file.sizeBytes(), segmentSizeBytes);
  await file.truncate(offset);
  await file.truncate(sizeBytes);
  await promised((done) => file.sync(done));
}

/** Removes segments that were being prepared when the last process ended. */
async function removeLeftovers(disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.readDirectory(directory)) {
    if (name.endsWith('.tmp')) await disk.remove(join(directory, name));
  }
}
