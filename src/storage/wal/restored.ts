/** The WAL that a restore has written, before any member has voted or taken an entry. */
import { basename, join } from 'node:path';
import { ProtoReader } from '../../proto/wire.js';
import { type Disk, readFully } from '../disk.js';
import { makeDurableDirectory } from '../make-directory.js';
import { writeBlocks } from '../write-blocks.js';
import { RESTORED_TERM } from './log-reach.js';
import { removeSyncMark } from './open.js';
import { type LogContent, readLog } from './read-log.js';
import { RECORD_METADATA, RECORD_SNAPSHOT } from './record-encoder.js';
import { readRecordsFrom } from './record-reader.js';
import { listSegments, type Segment } from './segments.js';
import { decodeWalSnapshot } from './wal-snapshot.js';

/** A restore writes one record for each member, and a few more. */
const MAX_RECORDS = 100;

export interface RestoredWal extends LogContent {
  readonly segment: Segment;
  /** The length of its records. The rest of the segment is zeros. */
  readonly usedBytes: number;
}

/** Undefined for any other WAL, of which it reads only the beginning. Throws the WAL's errors. */
export async function readRestoredWal(
  disk: Disk,
  directory: string,
): Promise<RestoredWal | undefined> {
  const [segment, ...later] = await listSegments(disk, directory);
  if (segment?.sequence !== 0 || later.length > 0) return undefined;
  let count = 0;
  const first = { sequence: 0, offset: 0, crc: 0 };
  const end = await readRecordsFrom(disk, [segment], first, (type, data, start, stop) => {
    if (++count > MAX_RECORDS) return true;
    if (type !== RECORD_SNAPSHOT) return false;
    return decodeWalSnapshot(new ProtoReader(data, start, stop)).term === RESTORED_TERM;
  });
  if (end === undefined || count > MAX_RECORDS) return undefined;
  if ((await readRecordsFrom(disk, [segment], end, () => true)) !== undefined) return undefined;
  return { ...(await readLog(disk, directory)), segment, usedBytes: end.offset };
}

/** The metadata with which a WAL was created; undefined if there is none. Throws the WAL's errors. */
export async function readWalMetadata(
  disk: Disk,
  directory: string,
): Promise<Uint8Array | undefined> {
  const [segment] = await listSegments(disk, directory);
  if (segment === undefined) return undefined;
  let metadata: Uint8Array | undefined;
  const first = { sequence: segment.sequence, offset: 0, crc: 0 };
  await readRecordsFrom(disk, [segment], first, (type, data, start, end) => {
    if (type === RECORD_METADATA) metadata = data.subarray(start, end);
    return metadata !== undefined;
  });
  return metadata;
}

/** Copies it to a directory without a WAL, which may be on another volume. A crash leaves all of it there, or none. */
export async function copyRestoredWal(
  { segment, usedBytes }: RestoredWal,
  directory: string,
  disk: Disk,
): Promise<void> {
  const bytes = Buffer.alloc(usedBytes);
  const source = await disk.open(segment.path, 'read');
  await readFully(source, bytes, 0).finally(() => source.close());
  await makeDurableDirectory(directory, disk);
  await removeSyncMark(disk, directory);
  const part = join(directory, '0.tmp');
  {
    await using file = await disk.open(part, 'create');
    await file.truncate(await disk.fileSizeBytes(segment.path));
    await writeBlocks(file, [bytes]);
  }
  await disk.rename(part, join(directory, basename(segment.path)));
  await disk.syncDirectory(directory);
}
