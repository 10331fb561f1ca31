/**
 * Encodes records with their frames directly into a growing buffer. This code runs for every entry: its data
 * is copied once and read once for the checksum, and no objects are created.
 */
import { crc32c, viewOf } from '../../base/crc32c.js';
import { MAX_NUMBER_VARINT_BYTES, varintSize, writeVarint } from '../../base/varint.js';
import * as raftpb from '../../proto/generated/raftpb.js';
import type { Entry, HardState } from '../../raft/types.js';

/** Record types. */
export const RECORD_METADATA = 1;
export const RECORD_ENTRY = 2;
export const RECORD_STATE = 3;
export const RECORD_CRC = 4;
export const RECORD_SNAPSHOT = 5;

/** Maximum size of a record without its data: frame, tags, crc, data length, padding. */
export const MAX_RECORD_OVERHEAD_BYTES = 8 + 2 + 6 + 1 + MAX_NUMBER_VARINT_BYTES + 8;
/** Maximum size of an entry without its data. */
export const MAX_ENTRY_OVERHEAD_BYTES = 4 + 4 * MAX_NUMBER_VARINT_BYTES;

const FRAME_BYTES = 8;
const MAX_CRC_VARINT_BYTES = 5;
const TAG_TYPE = 0x08;
const TAG_CRC = 0x10;
const TAG_DATA = 0x1a;

/** The encoder of one WAL, with its output buffer and the running checksum of all record data. */
export class RecordEncoder {
  #buffer: Uint8Array;
  #view: DataView;
  #length = 0;
  #crc: number;

  /** Continues with the checksum `crc`, and writes to `buffer` from its start. */
  constructor(crc: number, buffer: Uint8Array) {
    this.#crc = crc;
    this.#buffer = buffer;
    this.#view = viewOf(buffer);
  }

  /** Number of bytes encoded since the buffer was last taken. */
  get length(): number {
    return this.#length;
  }

  /** The running checksum after the last record. */
  get crc(): number {
    return this.#crc;
  }

  /** Returns the buffer, of which `length` bytes are used, and continues at the start of `next`. */
  takeBuffer(next: Uint8Array): Uint8Array {
    const taken = this.#buffer;
    this.#buffer = next;
    this.#view = viewOf(next);
    this.#length = 0;
    return taken;
  }

  /** Writes the first record of a segment, which contains only the current checksum. */
  writeCrc(): void {
    this.#reserve(MAX_RECORD_OVERHEAD_BYTES);
    const start = this.#length + FRAME_BYTES;
    this.#finishRecord(start, this.#recordHead(start, RECORD_CRC));
  }

  /** Writes a record whose data is already encoded. */
  writeRecord(type: number, data: Uint8Array): void {
    this.#reserve(MAX_RECORD_OVERHEAD_BYTES + data.length);
    this.#crc = crc32c(data, this.#crc);
    const start = this.#length + FRAME_BYTES;
    let end = this.#recordHead(start, type);
    this.#buffer[end] = TAG_DATA;
    end = writeVarint(this.#buffer, end + 1, data.length);
    this.#buffer.set(data, end);
    this.#finishRecord(start, end + data.length);
  }

  /** Writes term, vote and commit. */
  writeHardState(state: HardState): void {
    this.writeRecord(RECORD_STATE, raftpb.HardState.encode(state));
  }

  /** Writes an entry in the short form: without its type if normal, and without its data if empty. */
  writeEntry(entry: Entry): void {
    const data = entry.data;
    const size = data.length;
    this.#reserve(MAX_RECORD_OVERHEAD_BYTES + MAX_ENTRY_OVERHEAD_BYTES + size);
    const buffer = this.#buffer;
    const start = this.#length + FRAME_BYTES;

    // The crc of a record comes before the entry but depends on its content. So the entry is written to the
    // position after a crc of five bytes, which is correct for 15 of 16 records. Otherwise it is moved.
    const entryBytes = entrySize(entry);
    const assumedStart = start + 2 + 1 + MAX_CRC_VARINT_BYTES + 1 + varintSize(entryBytes);
    const assumedEnd = assumedStart + entryBytes;
    buffer.set(data, writeEntryHead(buffer, assumedStart, entry));
    this.#crc = crc32c(buffer, this.#crc, assumedStart, assumedEnd, this.#view);

    const tagOffset = this.#recordHead(start, RECORD_ENTRY);
    buffer[tagOffset] = TAG_DATA;
    const entryStart = writeVarint(buffer, tagOffset + 1, entryBytes);
    if (entryStart !== assumedStart) buffer.copyWithin(entryStart, assumedStart, assumedEnd);
    this.#finishRecord(start, entryStart + entryBytes);
  }

  /** Writes type and crc; returns the offset after them. */
  #recordHead(start: number, type: number): number {
    const buffer = this.#buffer;
    buffer[start] = TAG_TYPE;
    buffer[start + 1] = type;
    buffer[start + 2] = TAG_CRC;
    return writeVarint(buffer, start + 3, this.#crc);
  }

  /** Writes the frame before the record and the zero padding after it. */
  #finishRecord(start: number, end: number): void {
    const buffer = this.#buffer;
    const size = end - start;
    const padding = -size & 7;
    const frame = start - FRAME_BYTES;
    buffer[frame] = size & 0xff;
    buffer[frame + 1] = (size >>> 8) & 0xff;
    buffer[frame + 2] = (size >>> 16) & 0xff;
    buffer[frame + 3] = (size >>> 24) & 0xff;
    // Records are much smaller than 4 GiB, so in the upper half only the padding byte can be set.
    buffer[frame + 4] = 0;
    buffer[frame + 5] = 0;
    buffer[frame + 6] = 0;
    buffer[frame + 7] = padding === 0 ? 0 : 0x80 | padding;
    for (let offset = end; offset < end + padding; offset++) buffer[offset] = 0;
    this.#length = end + padding;
  }

  /** Makes space for `sizeBytes` more by doubling the buffer. */
  #reserve(sizeBytes: number): void {
    const needed = this.#length + sizeBytes;
    if (needed <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2));
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
    this.#view = viewOf(grown);
  }
}

/** The encoded size of an entry in the short form. */
function entrySize(entry: Entry): number {
  const size = entry.data.length;
  return (
    (entry.type === 0 ? 0 : 1 + varintSize(entry.type)) +
    (1 + varintSize(entry.term)) +
    (1 + varintSize(entry.index)) +
    (size === 0 ? 0 : 1 + varintSize(size) + size)
  );
}

/** Writes an entry without its data bytes; returns the offset for those. */
function writeEntryHead(target: Uint8Array, offset: number, entry: Entry): number {
  let end = offset;
  if (entry.type !== 0) {
    target[end] = 0x08;
    end = writeVarint(target, end + 1, entry.type);
  }
  target[end] = 0x10;
  end = writeVarint(target, end + 1, entry.term);
  target[end] = 0x18;
  end = writeVarint(target, end + 1, entry.index);
  if (entry.data.length > 0) {
    target[end] = 0x22;
    end = writeVarint(target, end + 1, entry.data.length);
  }
  return end;
}
