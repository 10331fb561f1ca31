const PREFIX_BYTES = 5;
/** The header of a RangeResponse, and the RangeResponse of a RangeStreamResponse. */
const FIRST_MESSAGE_TAG = 0x0a;
const KVS_TAG = 0x12;
/** `revision` in the header, `more` outside it. */
const THIRD_NUMBER_TAG = 0x18;
const LENGTH_DELIMITED = 2;

/**
 * Counts the keys in the answer to a Range or RangeStream as it arrives. It steps over them without a copy:
 * putting a gigabyte together would take the client longer than the server.
 */
export class RangeCounter {
  keys = 0;
  /** Of the keys with their values and revisions. */
  sizeBytes = 0;
  revision = 0;
  hasMore = false;
  readonly #isStream: boolean;
  readonly #countedTag: number;
  /** All positions count from the beginning of the answer. */
  #position = 0;
  #receivedBytes = 0;
  #messageStart = PREFIX_BYTES;
  #messageBytes = 0;
  #responseEnd = 0;
  #headerEnd = 0;
  /** 0 while the next tag is read. */
  #tag = 0;
  #varint = 0;
  #scale = 1;

  /** With the tag of a WatchResponse's events, `keys` counts those. */
  constructor(isStream: boolean, countedTag = KVS_TAG) {
    this.#countedTag = countedTag;
    this.#isStream = isStream;
  }

  /** Whether messages came, and the last one to its end. */
  get isComplete(): boolean {
    return this.#receivedBytes > 0 && this.#receivedBytes === this.#messageStart - PREFIX_BYTES;
  }

  readonly data = (bytes: Buffer, start: number, end: number): void => {
    const shift = start - this.#receivedBytes;
    this.#receivedBytes += end - start;
    while (this.#position < this.#receivedBytes) {
      const byte = bytes[shift + this.#position++] ?? 0;
      if (this.#position <= this.#messageStart)
        this.#messageBytes = this.#messageBytes * 256 + byte;
      else this.#readByte(byte);
      if (this.#position === this.#messageStart + this.#messageBytes) {
        this.#messageStart = this.#position + PREFIX_BYTES;
        this.#messageBytes = 0;
      }
    }
  };

  #readByte(byte: number): void {
    this.#varint += (byte & 0x7f) * this.#scale;
    this.#scale *= 128;
    if (byte >= 0x80) return;
    if (this.#tag === 0) this.#tag = this.#varint;
    else {
      this.#readField(this.#tag, this.#varint);
      this.#tag = 0;
    }
    this.#varint = 0;
    this.#scale = 1;
  }

  /** `value` is the field's number or its length. */
  #readField(tag: number, value: number): void {
    const position = this.#position;
    if (tag === FIRST_MESSAGE_TAG) {
      if (this.#isStream && position > this.#responseEnd) this.#responseEnd = position + value;
      else this.#headerEnd = position + value;
    } else if (tag === THIRD_NUMBER_TAG) {
      if (position <= this.#headerEnd) this.revision = value;
      else this.hasMore = value === 1;
    } else if ((tag & 7) === LENGTH_DELIMITED) {
      this.#position += value;
    }
    if (tag === this.#countedTag) {
      this.keys++;
      this.sizeBytes += value;
    }
  }
}
