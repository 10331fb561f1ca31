/**
 * The frames in which Kubernetes 1.38 stores compressed objects (KEP-6264). It compresses before it encrypts, so an
 * encrypted frame looks like any other encrypted value.
 *
 * A frame has `\0k8s`, a byte for the algorithm, a little-endian CRC-32C of all other bytes, and a body. That is
 * either the object itself, or its size as a varint and a raw DEFLATE stream.
 */
// Not node:zlib: the web UI runs this too.
import { deflateRaw, Z_FINISH, Z_STREAM_END, ZStream, zlibInflate, zlibInflateInit2 } from 'pako';
import { toVarint } from './bytes.js';

const MAGIC = [0, 0x6b, 0x38, 0x73];
const AT = { algorithm: 4, checksum: 5, body: 9 } as const;
const ALGORITHM = { none: 0, deflate: 1 } as const;
/** Kubernetes' own limit: it neither compresses nor inflates more. */
const MAX_INFLATED_BYTES = 1472 * 1024;
const MAX_VARINT_BYTES = 10;
/** For zlib, a negative number means a stream without a header. */
const RAW_WINDOW_BITS = -15;
const INVALID = { problem: 'its compressed data is invalid' };

/** Also true if one byte of the magic is damaged. Such a frame must be masked, since anybody could still inflate it. */
export function isCompressed(value: Uint8Array): boolean {
  const wrong = MAGIC.filter((byte, at) => value[at] !== byte).length;
  return wrong === 0 || (wrong === 1 && hasRightChecksum(value));
}

/** What a frame holds, or why an API server would refuse it. The problem quotes nothing of the object. */
export function openFrame(frame: Uint8Array): Uint8Array | { readonly problem: string } {
  if (MAGIC.some((byte, at) => frame[at] !== byte) || !hasRightChecksum(frame))
    return { problem: 'it is compressed, and its checksum is wrong' };
  const algorithm = frame[AT.algorithm];
  if (algorithm === ALGORITHM.none) return frame.subarray(AT.body);
  if (algorithm !== ALGORITHM.deflate)
    return { problem: `it is compressed with the unknown algorithm ${algorithm}` };
  const sizeBytes = declaredSizeOf(frame);
  if (sizeBytes === 0) return INVALID;
  if (sizeBytes > MAX_INFLATED_BYTES)
    return { problem: `it would inflate to more than ${MAX_INFLATED_BYTES} bytes` };
  return inflate(frame.subarray(AT.body + toVarint(sizeBytes).length), sizeBytes) ?? INVALID;
}

/** What an intact frame holds; any other value as it is. */
export function uncompressed(value: Uint8Array): Uint8Array {
  const content = isCompressed(value) ? openFrame(value) : value;
  return 'problem' in content ? value : content;
}

/** For budgets: the most bytes that reading a value takes. It inflates nothing. */
export function inflatedSizeOf(value: Uint8Array): number {
  const isDeflated = isCompressed(value) && value[AT.algorithm] === ALGORITHM.deflate;
  const sizeBytes = isDeflated ? declaredSizeOf(value) : 0;
  return Math.max(value.length, sizeBytes > MAX_INFLATED_BYTES ? 0 : sizeBytes);
}

/** An object that is too large for a frame stays as it is. */
export function compressed(object: Uint8Array): Uint8Array {
  if (object.length > MAX_INFLATED_BYTES) return object;
  const [size, stream] = [toVarint(object.length), deflateRaw(object)];
  const frame = new Uint8Array(AT.body + size.length + stream.length);
  frame.set([...MAGIC, ALGORITHM.deflate]);
  frame.set(size, AT.body);
  frame.set(stream, AT.body + size.length);
  new DataView(frame.buffer).setUint32(AT.checksum, checksumOf(frame), true);
  return frame;
}

/** 0 unless it is a varint in its shortest form. */
function declaredSizeOf(frame: Uint8Array): number {
  let sizeBytes = 0;
  for (const [at, byte] of frame.subarray(AT.body, AT.body + MAX_VARINT_BYTES).entries()) {
    sizeBytes += (byte % 128) * 128 ** at;
    if (byte < 128) return byte === 0 ? 0 : sizeBytes;
  }
  return 0;
}

/** Undefined unless the input is one stream of exactly that size. The work ends there, whatever the stream holds. */
function inflate(input: Uint8Array, sizeBytes: number): Uint8Array | undefined {
  const stream = new ZStream();
  zlibInflateInit2(stream, RAW_WINDOW_BITS);
  stream.input = input;
  stream.avail_in = input.length;
  stream.output = new Uint8Array(sizeBytes);
  stream.avail_out = sizeBytes;
  const hasEnded = zlibInflate(stream, Z_FINISH) === Z_STREAM_END;
  return hasEnded && stream.avail_in === 0 && stream.avail_out === 0 ? stream.output : undefined;
}

const hasRightChecksum = (frame: Uint8Array): boolean =>
  frame.length >= AT.body &&
  new DataView(frame.buffer, frame.byteOffset).getUint32(AT.checksum, true) === checksumOf(frame);

/** `base/crc32c.ts` needs Node.js. */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  return crc;
});

/** Assumes an intact magic. */
function checksumOf(frame: Uint8Array): number {
  const add = (crc: number, byte: number): number =>
    (CRC_TABLE[(crc ^ byte) & 0xff] as number) ^ (crc >>> 8);
  const ofHeader = [...MAGIC, frame[AT.algorithm] ?? 0].reduce(add, ~0);
  return ~frame.subarray(AT.body).reduce(add, ofHeader) >>> 0;
}
