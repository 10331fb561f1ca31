/**
 * Reads protobuf's wire format. Also works in browsers, which have no `Buffer`. The input may be anything:
 * lengths are checked before they are used, so the cost is limited by the input's size.
 */

/** The bytes are not a valid message; the text says where. */
export class MessageError extends Error {
  override readonly name = 'MessageError';
}

/** A field in encoded form. */
export interface WireField {
  readonly number: number;
  /** A varint, or the bits of a fixed-size number; 0 for bytes. */
  readonly bits: bigint;
  /** Undefined if the field is a number. */
  readonly bytes: Uint8Array | undefined;
}

const VARINT = 0;
const FIXED64 = 1;
const BYTES = 2;
const FIXED32 = 5;
const NO_BITS = 0n;

/**
 * The fields of a message, in order.
 * @throws MessageError
 */
export function* readFields(message: Uint8Array): Generator<WireField> {
  const reader = new Reader(message);
  while (!reader.isAtEnd) yield readField(reader);
}

export interface WholeField extends WireField {
  /** With its tag. */
  readonly whole: Uint8Array;
}

/** @throws MessageError */
export function splitFields(message: Uint8Array): WholeField[] {
  const reader = new Reader(message);
  const fields: WholeField[] = [];
  for (let start = 0; !reader.isAtEnd; start = reader.position)
    fields.push({ ...readField(reader), whole: message.subarray(start, reader.position) });
  return fields;
}

function readField(reader: Reader): WireField {
  const tag = reader.varint();
  const number = Number(tag >> 3n);
  if (number === 0) throw reader.error('a field without a number');
  switch (Number(tag & 7n)) {
    case VARINT:
      return { number, bits: reader.varint(), bytes: undefined };
    case FIXED64:
      return { number, bits: reader.fixed(8), bytes: undefined };
    case BYTES:
      return { number, bits: NO_BITS, bytes: reader.bytes(Number(reader.varint())) };
    case FIXED32:
      return { number, bits: reader.fixed(4), bytes: undefined };
    default:
      throw reader.error('a field of an unknown kind');
  }
}

/**
 * The numbers of a packed repeated field.
 * @throws MessageError
 */
export function readPacked(bytes: Uint8Array): bigint[] {
  const reader = new Reader(bytes);
  const numbers: bigint[] = [];
  while (!reader.isAtEnd) numbers.push(reader.varint());
  return numbers;
}

class Reader {
  readonly #message: Uint8Array;
  #position = 0;

  constructor(message: Uint8Array) {
    this.#message = message;
  }

  get position(): number {
    return this.#position;
  }

  get isAtEnd(): boolean {
    return this.#position >= this.#message.length;
  }

  error(problem: string): MessageError {
    return new MessageError(`${problem} at byte ${this.#position}`);
  }

  varint(): bigint {
    let low = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#byte();
      low |= (byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt(low);
    }
    let value = BigInt(low);
    for (let shift = 28n; shift < 70n; shift += 7n) {
      const byte = this.#byte();
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asUintN(64, value);
    }
    throw this.error('a number without an end');
  }

  fixed(sizeBytes: 4 | 8): bigint {
    const bytes = this.bytes(sizeBytes);
    return bytes.reduceRight((bits, byte) => (bits << 8n) | BigInt(byte), NO_BITS);
  }

  bytes(sizeBytes: number): Uint8Array {
    if (sizeBytes > this.#message.length - this.#position) {
      throw this.error(`${sizeBytes} bytes are missing`);
    }
    const start = this.#position;
    this.#position += sizeBytes;
    return this.#message.subarray(start, this.#position);
  }

  #byte(): number {
    const byte = this.#message[this.#position];
    if (byte === undefined) throw this.error('the message ends too early');
    this.#position++;
    return byte;
  }
}
