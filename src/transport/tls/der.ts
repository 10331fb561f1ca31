/** Tags of DER (X.690 §8). */
export const Tag = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  numericString: 0x12,
  printableString: 0x13,
  teletexString: 0x14,
  ia5String: 0x16,
  utcTime: 0x17,
  generalizedTime: 0x18,
  bmpString: 0x1e,
  sequence: 0x30,
  set: 0x31,
  /** Instead of a tag, where there is no further element. */
  end: -1,
} as const;

/** These bits of a tag say that it goes on in the next byte. Go reads no such tags. */
const LONG_TAG = 0x1f;
/** Go's limit of each number in most object identifiers. */
const MAX_ARC = 2 ** 31 - 1;

/** Reads one element after the other of a text in DER format (X.690 §8.1). */
export class DerReader {
  readonly #bytes: Buffer;
  readonly #end: number;
  #position: number;

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#position = start;
    this.#end = end;
  }

  /** The tag of the next element, or `Tag.end`. */
  get nextTag(): number {
    return this.#position < this.#end ? this.#bytes.readUInt8(this.#position) : Tag.end;
  }

  /** What has not been read yet. */
  get bytes(): Buffer {
    return this.#bytes.subarray(this.#position, this.#end);
  }

  get hex(): string {
    return this.#bytes.toString('hex', this.#position, this.#end);
  }

  /** The content, as a number of any length that is not negative. */
  get unsigned(): bigint {
    return BigInt(`0x${this.hex}`);
  }

  /** The content of the next element. Throws if it has another tag or is not complete. */
  read(tag: number): DerReader {
    if (this.nextTag !== tag) throw new RangeError(`expected the tag ${tag}`);
    if ((tag & LONG_TAG) === LONG_TAG) throw new RangeError('no element, or a long tag');
    const bytes = this.#bytes;
    let start = this.#position + 2;
    let length = bytes.readUInt8(start - 1);
    if (length >= 0x80) {
      // This is the number of bytes that contain the length.
      const count = length & 0x7f;
      length = bytes.readUIntBE(start, count);
      if (length < 0x80 || bytes[start] === 0) throw new RangeError('padded length');
      start += count;
    }
    this.#position = start + length;
    if (this.#position > this.#end) throw new RangeError('incomplete element');
    return new DerReader(bytes, start, this.#position);
  }

  readOptional(tag: number): DerReader | undefined {
    return this.nextTag === tag ? this.read(tag) : undefined;
  }

  readInteger(tag: number = Tag.integer): bigint {
    const { hex } = this.read(tag);
    if (/^(?:$|00[0-7]|ff[89a-f])/.test(hex)) throw new RangeError('empty or padded integer');
    return BigInt.asIntN(4 * hex.length, BigInt(`0x${hex}`));
  }

  /** An integer of at most 64 bits. */
  readNumber(tag: number = Tag.integer): number {
    const integer = this.readInteger(tag);
    if (integer !== BigInt.asIntN(64, integer)) throw new RangeError('integer too large');
    return Number(integer);
  }

  /** An object identifier, in hex. */
  readOid(maxArc = MAX_ARC): string {
    const { bytes, hex } = this.read(Tag.oid);
    let arc = 0;
    for (const byte of bytes) {
      arc = arc * 0x80 + (byte & 0x7f);
      if (arc > maxArc || (arc === 0 && byte !== 0)) throw new RangeError('malformed identifier');
      if (byte < 0x80) arc = 0;
    }
    if (arc !== 0 || hex === '') throw new RangeError('incomplete identifier');
    return hex;
  }

  readBits(): { bytes: Buffer; unusedBits: number } {
    const content = this.read(Tag.bitString).bytes;
    const [unusedBits, bytes] = [content.readUInt8(0), content.subarray(1)];
    const padding = (bytes.at(-1) ?? 0xff) % 2 ** unusedBits;
    if (unusedBits > 7 || padding !== 0) throw new RangeError('malformed bits');
    return { bytes, unusedBits };
  }

  /** Calls `readOne`, which reads at least one element, until none is left. */
  readAll<Item>(readOne: (reader: DerReader) => Item): Item[] {
    const items: Item[] = [];
    while (this.nextTag !== Tag.end) items.push(readOne(this));
    return items;
  }
}
