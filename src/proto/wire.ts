/**
 * The protobuf wire format: a reader for the bytes of one message, and a writer that fills its buffer from
 * the end. Used by the generated codecs and by the hand-written ones for frequent messages.
 *
 * 64-bit fields are JS numbers where the schema says JS_NUMBER (revisions, counts, terms). Values beyond 2^53
 * - 1 are reduced to that limit, so that MaxInt64 from a client stays "very large" and does not cause an
 * error. Ids are bigint and always exact.
 */
import { isUtf8 } from 'node:buffer';

/** The bytes are not a valid protobuf message. The text is the one that grpc-go sends. */
export class WireError extends Error {
  override readonly name = 'WireError';
  constructor(message = 'proto: cannot parse invalid wire-format data') {
    super(message);
  }
}

export const WIRE_VARINT = 0;
export const WIRE_FIXED64 = 1;
export const WIRE_BYTES = 2;
const WIRE_GROUP_START = 3;
const WIRE_GROUP_END = 4;
const WIRE_FIXED32 = 5;

export const EMPTY_BYTES: Buffer = Buffer.alloc(0);

/**
 * Limit of nested messages. A transaction can be nested at most 128 levels deep (--max-txn-ops), with two
 * messages per level. The limit prevents malicious input from exhausting the stack.
 */
const MAX_DEPTH = 1000;

const TWO_32 = 4294967296;

/**
 * The argument type of `encode` for a message type: every field is optional, and bytes can be any Uint8Array.
 */
export type Init<T> = T extends Buffer
  ? Uint8Array
  : T extends Map<infer K, infer V>
    ? Map<K, V>
    : T extends readonly (infer U)[]
      ? readonly Init<U>[]
      : T extends object
        ? { readonly [K in keyof T]?: Init<T[K]> | undefined }
        : T;

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Reads the fields of one message from `buffer[position, end)`. Byte fields are views, not copies. */
export class ProtoReader {
  buffer: Buffer;
  position: number;
  end: number;
  /**
   * The halves of the last varint: 64 bits without a bigint. They are signed, because V8 allocates an object
   * for larger unsigned values; that took a third of the time of reading an entry's envelope.
   */
  low = 0;
  high = 0;
  private depth = 0;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.buffer = bufferOf(bytes);
    this.position = start;
    this.end = end;
  }

  /** Sets the bytes to read, so that frequent code can reuse the reader. */
  reset(bytes: Uint8Array, start: number, end: number): void {
    this.buffer = bufferOf(bytes);
    this.position = start;
    this.end = end;
  }

  get isAtEnd(): boolean {
    return this.position >= this.end;
  }

  /** The next tag, `field number * 8 + wire type`; 0 at the end of the message. */
  tag(): number {
    if (this.position >= this.end) return 0;
    const tag = this.uint32();
    if (tag >>> 3 === 0 || this.high !== 0) throw new WireError();
    return tag;
  }

  /** Reads a varint into {@link low} and {@link high}. */
  varint64(): void {
    const { buffer, end } = this;
    let position = this.position;
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      if (position >= end) throw new WireError();
      const byte = buffer[position++] as number;
      low |= (byte & 0x7f) << shift;
      if (byte < 0x80) {
        this.low = low;
        this.high = 0;
        this.position = position;
        return;
      }
    }
    if (position >= end) throw new WireError();
    const middle = buffer[position++] as number;
    low |= (middle & 0x0f) << 28;
    high = (middle & 0x7f) >>> 4;
    if (middle >= 0x80) {
      for (let shift = 3; ; shift += 7) {
        if (position >= end || shift > 31) throw new WireError();
        const byte = buffer[position++] as number;
        // In the tenth byte, only one bit is left.
        if (shift === 31 && byte > 1) throw new WireError();
        high |= (byte & 0x7f) << shift;
        if (byte < 0x80) break;
      }
    }
    this.low = low | 0;
    this.high = high | 0;
    this.position = position;
  }

  /** Reads a varint and returns its low 32 bits, unsigned. */
  uint32(): number {
    this.varint64();
    return this.low >>> 0;
  }

  /** Reads a varint and returns its low 32 bits, signed; used for enums. */
  int32(): number {
    this.varint64();
    return this.low | 0;
  }

  bool(): boolean {
    this.varint64();
    return this.low !== 0 || this.high !== 0;
  }

  /** Reads an int64 as a number, limited to ±(2^53 - 1). */
  int64Number(): number {
    this.varint64();
    if (this.high === 0) return this.low >>> 0;
    const value = (this.high | 0) * TWO_32 + (this.low >>> 0);
    if (value > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
    return Math.max(value, -Number.MAX_SAFE_INTEGER);
  }

  /** Reads a uint64 as a number, limited to 2^53 - 1. */
  uint64Number(): number {
    this.varint64();
    const value = (this.high >>> 0) * TWO_32 + (this.low >>> 0);
    return Math.min(value, Number.MAX_SAFE_INTEGER);
  }

  /** Reads a uint64 from a file, where a value beyond 2^53 - 1 means damage and is refused. */
  exactNumber(): number {
    this.varint64();
    const value = (this.high >>> 0) * TWO_32 + (this.low >>> 0);
    if (value > Number.MAX_SAFE_INTEGER) throw new WireError(`number too large: ${value}`);
    return value;
  }

  uint64(): bigint {
    this.varint64();
    if (this.high === 0) return BigInt(this.low >>> 0);
    return (BigInt(this.high >>> 0) << 32n) | BigInt(this.low >>> 0);
  }

  int64(): bigint {
    // Most are 0, for which no bigint has to be made.
    if (this.position < this.end && this.buffer[this.position] === 0) {
      this.position++;
      return 0n;
    }
    return BigInt.asIntN(64, this.uint64());
  }

  /** Reads the length of a length-delimited field, and checks that the field ends within the message. */
  private length(): number {
    this.varint64();
    const length = this.low >>> 0;
    if (this.high !== 0 || length > this.end - this.position) throw new WireError();
    return length;
  }

  /** Reads the length of a bytes field and returns its end; `position` is then its start. */
  fieldEnd(): number {
    const length = this.length();
    return this.position + length;
  }

  /** Reads a bytes field as a view. */
  bytes(): Buffer {
    const length = this.length();
    if (length === 0) return EMPTY_BYTES;
    const start = this.position;
    this.position = start + length;
    return this.buffer.subarray(start, this.position);
  }

  /** Reads a string field. In proto3, it must be valid UTF-8. */
  string(): string {
    const bytes = this.bytes();
    if (!isUtf8(bytes)) throw new WireError('proto: field contains invalid UTF-8');
    return bytes.toString('utf8');
  }

  /** Starts reading a nested message. Pass the result to {@link leave} at its end. */
  enter(): number {
    const length = this.length();
    if (++this.depth > MAX_DEPTH) throw new WireError();
    const outerEnd = this.end;
    this.end = this.position + length;
    return outerEnd;
  }

  leave(outerEnd: number): void {
    this.depth--;
    this.end = outerEnd;
  }

  /** Skips a field that is not in the schema, or has another wire type there. */
  skip(tag: number): void {
    switch (tag & 7) {
      case WIRE_VARINT:
        this.varint64();
        return;
      case WIRE_FIXED64:
        this.advance(8);
        return;
      case WIRE_BYTES:
        this.advance(this.length());
        return;
      case WIRE_GROUP_START:
        this.skipGroup(tag);
        return;
      case WIRE_FIXED32:
        this.advance(4);
        return;
      default:
        throw new WireError();
    }
  }

  private skipGroup(startTag: number): void {
    if (++this.depth > MAX_DEPTH) throw new WireError();
    for (;;) {
      const tag = this.tag();
      if (tag === 0) throw new WireError();
      if ((tag & 7) === WIRE_GROUP_END) {
        if (tag >>> 3 !== startTag >>> 3) throw new WireError();
        break;
      }
      this.skip(tag);
    }
    this.depth--;
  }

  private advance(sizeBytes: number): void {
    if (sizeBytes > this.end - this.position) throw new WireError();
    this.position += sizeBytes;
  }
}

/** `Buffer.copy` creates a view first, which takes longer than copying this much in a loop, such as the answer to a put. */
const MAX_BYTEWISE_COPY_BYTES = 64;

/**
 * Writes a message from its last byte to its first. So the length of a nested message is already known when
 * its prefix is written, and no data has to be moved. Callers write fields in descending order.
 */
export class ProtoWriter {
  private buffer: Buffer;
  /** The memory of `buffer`. Reading `buffer.buffer` for each message makes a copy of 330 bytes a third slower. */
  private memory: ArrayBufferLike;
  private position: number;

  constructor(sizeBytes = 4096) {
    this.buffer = Buffer.allocUnsafeSlow(sizeBytes);
    this.memory = this.buffer.buffer;
    this.position = sizeBytes;
  }

  /** The number of bytes written so far. */
  get sizeBytes(): number {
    return this.buffer.length - this.position;
  }

  /** Returns a copy of the written bytes and empties the writer. */
  finish(): Buffer {
    const { buffer, memory, position, sizeBytes } = this;
    const result = Buffer.allocUnsafe(sizeBytes);
    if (sizeBytes > MAX_BYTEWISE_COPY_BYTES)
      result.set(new Uint8Array(memory, position, sizeBytes));
    else for (let at = 0; at < sizeBytes; at++) result[at] = buffer[position + at] as number;
    // Release the memory after a very large message.
    if (this.buffer.length > 4_194_304) this.use(Buffer.allocUnsafeSlow(4096));
    this.position = this.buffer.length;
    return result;
  }

  private use(buffer: Buffer): void {
    this.buffer = buffer;
    this.memory = buffer.buffer;
  }

  private reserve(sizeBytes: number): void {
    if (this.position >= sizeBytes) return;
    const used = this.buffer.length - this.position;
    let capacity = this.buffer.length * 2;
    while (capacity - used < sizeBytes) capacity *= 2;
    const written = this.buffer.subarray(this.position);
    // If there is not enough memory, the next message must not contain what this one has written.
    this.position = this.buffer.length;
    const larger = Buffer.allocUnsafeSlow(capacity);
    larger.set(written, capacity - used);
    this.use(larger);
    this.position = capacity - used;
  }

  private varint64(low: number, high: number): void {
    this.reserve(10);
    let size = 1;
    if (high === 0) {
      for (let rest = low >>> 7; rest !== 0; rest >>>= 7) size++;
    } else {
      size = 5;
      for (let rest = high >>> 3; rest !== 0; rest >>>= 7) size++;
    }
    const { buffer } = this;
    let position = this.position - size;
    this.position = position;
    let restLow = low >>> 0;
    let restHigh = high >>> 0;
    while (restHigh !== 0 || restLow > 0x7f) {
      buffer[position++] = (restLow & 0x7f) | 0x80;
      restLow = ((restLow >>> 7) | (restHigh << 25)) >>> 0;
      restHigh >>>= 7;
    }
    buffer[position] = restLow;
  }

  /** Writes an unsigned number of up to 32 bits: a tag or a length. */
  uint32(value: number): void {
    if (value < 0x80) {
      this.reserve(1);
      this.buffer[--this.position] = value;
    } else {
      this.varint64(value >>> 0, 0);
    }
  }

  /** Writes an integer in ±(2^53 - 1) as int64 or uint64. Negative numbers take ten bytes. */
  int64Number(value: number): void {
    const low = value >>> 0;
    this.varint64(low, Math.floor((value - low) / TWO_32) >>> 0);
  }

  uint64(value: bigint): void {
    const bits = BigInt.asUintN(64, value);
    this.varint64(Number(bits & 0xffffffffn), Number(bits >> 32n));
  }

  /** Writes an enum or int32. Negative numbers are sign-extended to 64 bits. */
  int32(value: number): void {
    this.varint64(value >>> 0, value < 0 ? 0xffffffff : 0);
  }

  bool(value: boolean): void {
    this.uint32(value ? 1 : 0);
  }

  /** Writes the content of a bytes field without its length. */
  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.position -= bytes.length;
    this.buffer.set(bytes, this.position);
  }

  /** Writes a bytes field: content and length. */
  bytes(bytes: Uint8Array): void {
    this.raw(bytes);
    this.uint32(bytes.length);
  }

  /** Writes a string field: content and length. */
  string(text: string): void {
    const sizeBytes = Buffer.byteLength(text, 'utf8');
    this.reserve(sizeBytes);
    this.position -= sizeBytes;
    this.buffer.write(text, this.position, sizeBytes, 'utf8');
    this.uint32(sizeBytes);
  }

  /**
   * Writes the length of a nested message. `sizeBefore` is the {@link sizeBytes} from before its fields were
   * written.
   */
  length(sizeBefore: number): void {
    this.uint32(this.sizeBytes - sizeBefore);
  }
}

const sharedWriter = new ProtoWriter(65536);

/** Encodes one message with a writer that the whole process shares. Encoders must not call this function. */
export function encodeWith<T>(
  write: (writer: ProtoWriter, message: T) => void,
  message: T,
): Buffer {
  write(sharedWriter, message);
  return sharedWriter.finish();
}
