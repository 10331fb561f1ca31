/**
 * The records in LevelDB's log files and manifests (doc/log_format.md in LevelDB's repository): blocks of 32
 * KiB, and records with a masked crc32c.
 */
import { crc32c } from '../../../base/crc32c.js';

/** A log consists of blocks of this size. No fragment of a record crosses the end of a block. */
export const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;

const FULL = 1;
const FIRST = 2;
const MIDDLE = 3;
const LAST = 4;

/** A record, or the part of it that is in one block. */
export interface Fragment {
  readonly startsRecord: boolean;
  readonly endsRecord: boolean;
  readonly data: Uint8Array;
  /** The offset after the fragment. */
  readonly end: number;
}

/**
 * Yields the logical records of a log file. If a record is damaged or incomplete, its data is undefined, and
 * the iteration ends after it. The padding at the end of a block counts as part of the previous record.
 * `bytes` must start at the beginning of a block; `start` is the offset of the first record to read.
 */
export function* logRecords(
  bytes: Uint8Array,
  start = 0,
): Generator<{ readonly data: Uint8Array | undefined; readonly end: number }> {
  let fragments: Uint8Array[] = [];
  let offset = start;
  for (const fragment of logFragments(bytes, start)) {
    if (fragment === undefined || fragment.startsRecord !== (fragments.length === 0)) {
      yield { data: undefined, end: offset };
      return;
    }
    fragments.push(fragment.data);
    offset = fragment.end;
    if (fragment.endsRecord) {
      const whole = fragments.length === 1 ? fragment.data : Buffer.concat(fragments);
      fragments = [];
      yield { data: whole, end: offset };
    }
  }
  if (fragments.length > 0) yield { data: undefined, end: offset };
}

/**
 * Yields the fragments of a log file one by one, so that a record can be read in several calls. A damaged or
 * incomplete fragment is undefined, and the iteration ends after it. The caller checks that the fragments
 * form whole records. `bytes` and `start` are those of {@link logRecords}.
 */
export function* logFragments(bytes: Uint8Array, start = 0): Generator<Fragment | undefined> {
  let offset = start;
  while (offset < bytes.length) {
    const blockLeft = BLOCK_BYTES - (offset % BLOCK_BYTES);
    if (blockLeft < HEADER_BYTES) {
      offset += blockLeft;
      continue;
    }
    const fragment = readFragment(bytes, offset, blockLeft);
    yield fragment;
    if (fragment === undefined) return;
    offset = fragment.end;
  }
}

/** Format: crc (4 bytes, of type and data, masked), length (2), type (1), data. */
function readFragment(bytes: Uint8Array, offset: number, blockLeft: number): Fragment | undefined {
  const end = Math.min(offset + blockLeft, bytes.length);
  if (end - offset < HEADER_BYTES) return undefined;
  const header = Buffer.from(bytes.buffer, bytes.byteOffset + offset, HEADER_BYTES);
  const dataEnd = offset + HEADER_BYTES + header.readUInt16LE(4);
  const type = header.readUInt8(6);
  if (dataEnd > end || type < FULL || type > LAST) return undefined;
  if (maskedChecksum(bytes, offset + HEADER_BYTES - 1, dataEnd) !== header.readUInt32LE(0)) {
    return undefined;
  }
  return {
    startsRecord: type === FULL || type === FIRST,
    endsRecord: type === FULL || type === LAST,
    data: bytes.subarray(offset + HEADER_BYTES, dataEnd),
    end: dataEnd,
  };
}

/** A log file with one record. */
export function logFileOf(record: Buffer): Buffer {
  const capacity = BLOCK_BYTES - HEADER_BYTES;
  const fragments: Buffer[] = [];
  for (let start = 0; start < record.length; start += capacity) {
    const fragment = Buffer.concat([
      Buffer.alloc(HEADER_BYTES),
      record.subarray(start, start + capacity),
    ]);
    const [first, later] = start + capacity >= record.length ? [FULL, LAST] : [FIRST, MIDDLE];
    fragment.writeUInt16LE(fragment.length - HEADER_BYTES, 4);
    fragment[HEADER_BYTES - 1] = start === 0 ? first : later;
    fragment.writeUInt32LE(maskedChecksum(fragment, HEADER_BYTES - 1, fragment.length));
    fragments.push(fragment);
  }
  return Buffer.concat(fragments);
}

/** The checksum of `bytes[start, end)` in LevelDB's stored form. */
export function maskedChecksum(bytes: Uint8Array, start: number, end: number): number {
  const crc = crc32c(bytes, 0, start, end);
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
