/** Reads records from segment files in large chunks, with a turn of the event loop in between. */

import { crc32c } from '../../base/crc32c.js';
import { knob } from '../../base/knob.js';
import { ProtoReader, WireError } from '../../proto/wire.js';
import type { Disk, DiskFile } from '../disk.js';
import { WalCorruptError, WalTornError } from './errors.js';
import { RECORD_CRC } from './record-encoder.js';
import type { Segment } from './segments.js';

/**
 * Bytes per read. With a checksum speed of 1 to 2 GB/s and some 100,000 records per 10 ms, a turn of the
 * event loop takes a few milliseconds.
 */
const CHUNK_BYTES = knob('record-reader.CHUNK_BYTES', 512 * 1024, [512, 4096]);
export const FRAME_BYTES = 8;
const SECTOR_BYTES = 512;
/** The first record of a segment, with its frame. */
const CRC_RECORD_BYTES = 16;
/** Maximum size of a record's fields before its data: type, checksum, length. */
const MAX_HEAD_BYTES = 24;

/** Thrown by a {@link RecordVisitor} for a record that is not allowed at its position. */
export class InvalidRecordError extends Error {
  override readonly name = 'InvalidRecordError';
}

/**
 * Receives one record: its type, and its data `data[start, end)`. The buffer is not reused, so the bytes stay
 * valid. May throw WireError or {@link InvalidRecordError}, which is converted to a {@link WalCorruptError}
 * with the position.
 */
export type RecordVisitor = (type: number, data: Uint8Array, start: number, end: number) => void;

/** The position after a complete last record. */
export interface LogEnd {
  /** The offset after the last record in the last segment. */
  readonly offset: number;
  /** The running checksum at that point. */
  readonly crc: number;
}

/**
 * Reads all records of `segments` in order and checks the running checksum. Throws {@link WalTornError} if
 * the last segment ends with an incomplete record, and {@link WalCorruptError} for any other damage.
 */
export async function readRecords(
  disk: Disk,
  segments: readonly Segment[],
  visit: RecordVisitor,
): Promise<LogEnd> {
  let crc = 0;
  let offset = 0;
  for (const [position, segment] of segments.entries()) {
    await using file = await disk.open(segment.path, 'read');
    const isLast = position === segments.length - 1;
    const reader = new SegmentReader(file, await file.sizeBytes(), segment.path, isLast, crc);
    await reader.read(visit);
    // Any later loss breaks the running checksum, but this one would restart it.
    if (!isLast && reader.offset <= CRC_RECORD_BYTES) {
      throw new WalCorruptError('the segment has no records', segment.path, reader.offset);
    }
    crc = reader.crc;
    offset = reader.offset;
  }
  return { offset, crc };
}

/** The beginning of a record. */
export interface RecordPlace extends LogEnd {
  /** Of its segment. */
  readonly sequence: number;
}

/**
 * Like {@link readRecords}, from a place on and until `visit` returns true. Resolves to the place after that record;
 * undefined if the WAL ends before.
 */
export async function readRecordsFrom(
  disk: Disk,
  segments: readonly Segment[],
  from: RecordPlace,
  visit: (...record: Parameters<RecordVisitor>) => boolean,
): Promise<RecordPlace | undefined> {
  let { offset, crc } = from;
  for (const { path, sequence } of segments.filter((each) => each.sequence >= from.sequence)) {
    await using file = await disk.open(path, 'read');
    const reader = new SegmentReader(file, await file.sizeBytes(), path, false, crc);
    reader.offset = offset;
    await reader.read((type, data, start, end) => {
      reader.isDone = visit(type, data, start, end);
    });
    crc = reader.crc;
    if (reader.isDone) return { sequence, offset: reader.offset, crc };
    offset = 0;
  }
  return undefined;
}

class SegmentReader {
  readonly #file: DiskFile;
  readonly #fileBytes: number;
  readonly #path: string;
  readonly #isLast: boolean;
  readonly #fields = new ProtoReader(new Uint8Array(0));
  /** Data that was read ahead: `#chunk[#start, #end)` starts at the file offset `offset`. */
  #chunk: Uint8Array = new Uint8Array(0);
  #start = 0;
  #end = 0;
  /** The running checksum. */
  crc: number;
  /** The offset after the last valid record. */
  offset = 0;
  /** Set it to stop after the current record. */
  isDone = false;

  constructor(file: DiskFile, fileBytes: number, path: string, isLast: boolean, crc: number) {
    this.#file = file;
    this.#fileBytes = fileBytes;
    this.#path = path;
    this.#isLast = isLast;
    this.crc = crc;
  }

  async read(visit: RecordVisitor): Promise<void> {
    for (;;) {
      const missing = this.#visitBuffered(visit);
      if (missing === 0) return;
      await this.#fill(missing);
    }
  }

  /** Visits all complete records in the buffer. Returns how many bytes the next one needs; 0 at the end. */
  #visitBuffered(visit: RecordVisitor): number {
    for (;;) {
      const left = this.#fileBytes - this.offset;
      if (left === 0 || this.isDone) return 0;
      if (left < FRAME_BYTES) this.#unexpectedEnd('unexpected end of file in a record length');
      if (this.#end - this.#start < FRAME_BYTES) return FRAME_BYTES;
      const low = readUint32(this.#chunk, this.#start);
      const high = readUint32(this.#chunk, this.#start + 4);
      if (low === 0 && high === 0) return this.#checkLength(0);
      // The low 56 bits are the record's length. If there is padding, the top byte is 0x80 + its size.
      const recordBytes = low + (high & 0xffffff) * 0x1_0000_0000;
      const top = high >>> 24;
      const paddingBytes = top === 0 ? 0 : -recordBytes & 7;
      if (top !== 0 && top !== (0x80 | paddingBytes)) this.#corrupt('bad padding of a record');
      const frameBytes = FRAME_BYTES + recordBytes + paddingBytes;
      if (frameBytes > left) {
        const missing = this.#checkLength(recordBytes);
        if (missing > 0) return missing;
        this.#unexpectedEnd(`a record of ${recordBytes} bytes exceeds the file`);
      }
      if (this.#end - this.#start < frameBytes) return frameBytes;
      this.#visitRecord(recordBytes, paddingBytes, visit);
      this.#start += frameBytes;
      this.offset += frameBytes;
    }
  }

  #visitRecord(recordBytes: number, paddingBytes: number, visit: RecordVisitor): void {
    const chunk = this.#chunk;
    const start = this.#start + FRAME_BYTES;
    const fields = this.#fields;
    fields.reset(chunk, start, start + recordBytes);
    let type = 0;
    let recordCrc = 0;
    let dataStart = start;
    let dataEnd = start;
    try {
      while (!fields.isAtEnd) {
        const tag = fields.tag();
        if (tag === 0x08) type = fields.exactNumber();
        else if (tag === 0x10) recordCrc = fields.exactNumber();
        else if (tag === 0x1a) {
          dataEnd = fields.fieldEnd();
          dataStart = fields.position;
          fields.position = dataEnd;
        } else fields.skip(tag);
      }
    } catch (error) {
      this.#damaged('record cannot be decoded', recordBytes + paddingBytes, error);
    }
    if (type === RECORD_CRC) {
      // A new reader starts with 0 and takes the running checksum from the first segment that it reads.
      if (dataStart !== dataEnd) this.#corrupt('crc record with data');
      if (this.crc !== 0 && this.crc !== recordCrc) this.#corrupt('crc mismatch between segments');
      this.crc = recordCrc;
    } else {
      const crc = crc32c(chunk, this.crc, dataStart, dataEnd);
      if (crc !== recordCrc) this.#damaged('crc mismatch', recordBytes + paddingBytes);
      this.crc = crc;
    }
    try {
      visit(type, chunk, dataStart, dataEnd);
    } catch (error) {
      if (error instanceof WireError || error instanceof InvalidRecordError) {
        this.#corrupt(`record of type ${type}: ${error.message}`, error);
      }
      throw error;
    }
  }

  /**
   * Examines the record after an impossible length. A length is always within one disk sector, so an
   * interrupted write leaves it either complete or zero. If the record is complete and has another length,
   * the file was damaged later, and the following records must not be removed. Returns how many bytes must be
   * buffered to find out, or 0. Throws {@link WalCorruptError}.
   */
  #checkLength(recordBytes: number): number {
    const start = this.#start + FRAME_BYTES;
    const left = this.#fileBytes - this.offset;
    // The length is missing because its sector was not written, although the next one was.
    if (recordBytes === 0 && (this.offset + FRAME_BYTES) % SECTOR_BYTES === 0) return 0;
    const headBytes = Math.min(left, FRAME_BYTES + MAX_HEAD_BYTES);
    if (this.#end - this.#start < headBytes) return headBytes;
    const head = readHead(this.#chunk, start, this.#end);
    if (head === undefined || head.dataEnd === start + recordBytes) return 0;
    const neededBytes = head.dataEnd - this.#start;
    if (neededBytes > left) return 0;
    if (neededBytes > this.#end - this.#start) return neededBytes;
    const crc = crc32c(this.#chunk, this.crc, head.dataStart, head.dataEnd);
    const startsChecksumChain = head.type === RECORD_CRC && this.crc === 0;
    if (crc === head.crc || startsChecksumChain)
      this.#corrupt(`a record of ${recordBytes} bytes has another length`);
    return 0;
  }

  /** Reports an invalid record: incomplete if one of its sectors was never written, otherwise corrupt. */
  #damaged(reason: string, bodyBytes: number, cause?: unknown): never {
    // The remains of an interrupted write are short enough to be buffered.
    const isLengthKnown = this.#checkLength(bodyBytes) === 0;
    if (isLengthKnown && this.#isLast && this.#hasZeroSector(bodyBytes)) {
      throw new WalTornError(reason, this.#path, this.offset);
    }
    this.#corrupt(reason, cause);
  }

  #unexpectedEnd(reason: string): never {
    if (this.#isLast) throw new WalTornError(reason, this.#path, this.offset);
    this.#corrupt(reason);
  }

  #corrupt(reason: string, cause?: unknown): never {
    throw new WalCorruptError(reason, this.#path, this.offset, cause);
  }

  /** Whether a part of the record in one of the file's 512-byte sectors contains only zeros. */
  #hasZeroSector(bodyBytes: number): boolean {
    const chunk = this.#chunk;
    const bodyStart = this.#start + FRAME_BYTES;
    const bodyEnd = bodyStart + bodyBytes;
    let pieceStart = bodyStart;
    let fileOffset = this.offset + FRAME_BYTES;
    while (pieceStart < bodyEnd) {
      const pieceBytes = Math.min(SECTOR_BYTES - (fileOffset % SECTOR_BYTES), bodyEnd - pieceStart);
      const pieceEnd = pieceStart + pieceBytes;
      let position = pieceStart;
      while (position < pieceEnd && chunk[position] === 0) position++;
      if (position === pieceEnd) return true;
      pieceStart = pieceEnd;
      fileOffset += pieceBytes;
    }
    return false;
  }

  /**
   * Reads ahead until at least `neededBytes` are buffered. This number was checked against the file's size,
   * which limits the memory use. Each chunk is a new buffer, because records that were passed on are views of
   * it.
   */
  async #fill(neededBytes: number): Promise<void> {
    const kept = this.#end - this.#start;
    const left = this.#fileBytes - this.offset;
    const chunk = Buffer.allocUnsafeSlow(Math.max(Math.min(CHUNK_BYTES.value, left), neededBytes));
    chunk.set(this.#chunk.subarray(this.#start, this.#end));
    this.#chunk = chunk;
    this.#start = 0;
    this.#end = kept;
    while (this.#end < neededBytes) {
      const position = this.offset + this.#end;
      const count = await this.#file.read(chunk, this.#end, chunk.length - this.#end, position);
      if (count === 0) this.#unexpectedEnd('the file shrank while it was read');
      this.#end += count;
    }
  }
}

interface RecordHead {
  readonly type: number;
  readonly crc: number;
  readonly dataStart: number;
  readonly dataEnd: number;
}

/**
 * The fields of a record before its data, and the position of the data; undefined if this is not a record.
 */
export function readHead(bytes: Uint8Array, start: number, end: number): RecordHead | undefined {
  const fields = new ProtoReader(bytes, start, end);
  try {
    if (fields.tag() !== 0x08) return undefined;
    const type = fields.exactNumber();
    if (fields.tag() !== 0x10) return undefined;
    const crc = fields.exactNumber();
    const isEmpty = type === RECORD_CRC;
    if (!isEmpty && fields.tag() !== 0x1a) return undefined;
    const sizeBytes = isEmpty ? 0 : fields.exactNumber();
    const dataStart = fields.position;
    return { type, crc, dataStart, dataEnd: dataStart + sizeBytes };
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function readUint32(bytes: Uint8Array, offset: number): number {
  return (
    ((bytes[offset] as number) |
      ((bytes[offset + 1] as number) << 8) |
      ((bytes[offset + 2] as number) << 16)) +
    (bytes[offset + 3] as number) * 0x100_0000
  );
}
