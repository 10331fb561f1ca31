import { pipeline } from 'node:stream/promises';
import { constants, createGunzip, createGzip } from 'node:zlib';
import { errorText } from '../base/errors.js';
import { knob } from '../base/knob.js';
import { type Entry, EntryType } from '../raft/index.js';
import { DamageError } from './errors.js';
import type { BackupFile, Position } from './file-names.js';
import type { BackupStorage } from './storage/storage.js';

/** Entries of the Raft log, and when they were applied. */
export interface Segment {
  readonly entries: readonly Entry[];
  /** Ascending. At each time everything up to that entry was applied, and nothing after it. */
  readonly marks: readonly Position[];
  /**
   * The first entry that was lost before this part, because the member's log was truncated too
   * early.
   */
  readonly lostFrom?: number | undefined;
  /**
   * The writing member has recorded times since this entry. Earlier ones can have been written long
   * before the next mark, because the member was restarted before it could save them. Undefined if
   * nobody knows, as in the oldest files.
   */
  readonly timedFrom?: number | undefined;
}

const MARK = 0xff;
/** The first record, which identifies the timeline. */
const ORIGIN = 0xfe;
/** The size of a record's header: its kind and three numbers. */
const HEAD_BYTES = 1 + 3 * 8;
/**
 * A file is assembled and compressed in blocks, each in its own turn. Copying megabytes at once
 * would hold up all writes, and with much smaller blocks the backup of a busy member would fall
 * behind.
 */
const BLOCK_BYTES = knob('segment.BLOCK_BYTES', 256 << 10, [200]);

/** A stream, as for compression: the simulation can replace its threads, but not those of `gunzip()`. */
async function decompress(compressed: Buffer): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(createGunzip().end(compressed)));
}

const originOf = ({ cluster, timeline }: Pick<BackupFile, 'cluster' | 'timeline'>): Buffer =>
  Buffer.from(`${cluster}/${timeline}`);

/**
 * Encodes a segment as the blocks of a file: records with a fixed header, some followed by data.
 * gzip's checksum covers everything. Compression runs outside the main thread: a megabyte of a
 * Kubernetes cluster's writes takes about 10 ms and shrinks to a fifth.
 */
export async function encodeSegment(
  part: Segment,
  of: Pick<BackupFile, 'cluster' | 'timeline'>,
): Promise<Buffer[]> {
  const content: Buffer[] = [];
  const gzip = createGzip({ level: constants.Z_BEST_SPEED, chunkSize: BLOCK_BYTES.value });
  await pipeline(inBlocks(recordsOf(part, originOf(of))), gzip, async (compressed) => {
    for await (const block of compressed) content.push(block);
  });
  return content;
}

/** The headers and the data of all records, in order. */
function* recordsOf(
  { entries, marks, lostFrom = 0, timedFrom }: Segment,
  origin: Buffer,
): Generator<Uint8Array> {
  // 0 means that it is unknown.
  yield headOf(
    ORIGIN,
    lostFrom,
    timedFrom === undefined ? 0 : Math.max(1, timedFrom),
    origin.length,
  );
  yield origin;
  for (const { type, index, term, data } of entries) {
    yield headOf(type, index, term, data.length);
    yield data;
  }
  for (const { index, revision, unixMs } of marks) yield headOf(MARK, index, revision, unixMs);
}

function headOf(kind: number, ...numbers: [number, number, number]): Buffer {
  const head = Buffer.allocUnsafe(HEAD_BYTES);
  let end = head.writeUInt8(kind);
  for (const number of numbers) end = head.writeDoubleBE(number, end);
  return head;
}

function* inBlocks(parts: Iterable<Uint8Array>): Generator<Buffer> {
  const gathered: Uint8Array[] = [];
  let sizeBytes = 0;
  for (const part of parts) {
    gathered.push(part);
    sizeBytes += part.length;
    if (sizeBytes < BLOCK_BYTES.value) continue;
    yield Buffer.concat(gathered.splice(0));
    sizeBytes = 0;
  }
  yield Buffer.concat(gathered);
}

/** @throws DamageError if the file is damaged, or not what its name says */
export async function readSegment(storage: BackupStorage, file: BackupFile): Promise<Segment> {
  const compressed = Buffer.concat(await Array.fromAsync(storage.read(file.name)));
  let bytes: Buffer;
  try {
    bytes = await decompress(compressed);
  } catch (error) {
    throw new DamageError(`${file.name} is damaged: ${errorText(error)}`);
  }
  const part = parse(bytes);
  const end = part?.marks.find(({ index }) => index === file.index);
  const isWhole =
    part !== undefined &&
    // The oldest files have no origin.
    (part.origin === undefined || part.origin.equals(originOf(file))) &&
    file.sizeBytes === compressed.length &&
    (end === undefined || end.unixMs === file.unixMs) &&
    part.entries.length === file.index - file.first + 1 &&
    part.entries.every(({ index }, position) => index === file.first + position);
  if (!isWhole) {
    throw new DamageError(`${file.name} is damaged: it does not hold what its name says`);
  }
  return part;
}

function parse(bytes: Buffer): (Segment & { readonly origin?: Buffer | undefined }) | undefined {
  const entries: Entry[] = [];
  const marks: Position[] = [];
  let origin: Buffer | undefined;
  let lostFrom: number | undefined;
  let timedFrom: number | undefined;
  let end = 0;
  while (end < bytes.length) {
    if (end + HEAD_BYTES > bytes.length) return undefined;
    const kind = bytes.readUInt8(end);
    const index = bytes.readDoubleBE(end + 1);
    const second = bytes.readDoubleBE(end + 9);
    const third = bytes.readDoubleBE(end + 17);
    end += HEAD_BYTES;
    if (kind === MARK) {
      marks.push({ index, revision: second, unixMs: third });
      continue;
    }
    if (!(end + third <= bytes.length)) return undefined;
    const data = bytes.subarray(end, end + third);
    end += third;
    const type = Object.values(EntryType).find((known) => known === kind);
    if (type !== undefined) entries.push({ type, index, term: second, data });
    else if (kind === ORIGIN) {
      origin = data;
      lostFrom = index || undefined;
      timedFrom = second || undefined;
    } else return undefined;
  }
  return { origin, entries, marks, lostFrom, timedFrom };
}
