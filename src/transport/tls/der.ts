/** Tags of DER (X.690 §8). */
export const Tag = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  /** Instead of a tag, where there is no further element. */
  end: -1,
} as const;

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
    const bytes = this.#bytes;
    let start = this.#position + 2;
    let length = bytes.readUInt8(start - 1);
    if (length >= 0x80) {
      // This is the number of bytes that contain the length.
      const count = length & 0x7f;
      length = bytes.readUIntBE(start, count);
      start += count;
    }
    this.#position = start + length;
    if (this.#position > this.#end) throw new RangeError('incomplete element');
    return new DerReader(bytes, start, this.#position);
  }

  readOptional(tag: number): DerReader | undefined {
    return this.nextTag === tag ? this.read(tag) : undefined;
  }

  /** Calls `readOne`, which reads at least one element, until none is left. */
  readAll<Item>(readOne: (reader: DerReader) => Item): Item[] {
    const items: Item[] = [];
    while (this.nextTag !== Tag.end) items.push(readOne(this));
    return items;
  }
}
