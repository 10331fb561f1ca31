import { HeaderField } from './header-field.js';
import { decodeHuffman, HuffmanError } from './huffman.js';
import { STATIC_TABLE, STATIC_TABLE_LENGTH } from './static-table.js';

/** The header block cannot be decoded: a connection error COMPRESSION_ERROR (RFC 9113 §4.3). */
export class HpackError extends Error {
  override readonly name = 'HpackError';
}

/** Valid lengths, indexes and sizes in a header block are much smaller. */
const MAX_INTEGER = 2 ** 28;

/** Decodes the header blocks of one connection, which must be passed in order (RFC 7541). */
export class HpackDecoder {
  readonly #table: DynamicTable;
  readonly #maxTableBytes: number;
  #block: Buffer = Buffer.alloc(0);
  #at = 0;
  #end = 0;

  /** `maxTableBytes` is the SETTINGS_HEADER_TABLE_SIZE sent to the client. */
  constructor(maxTableBytes: number) {
    this.#maxTableBytes = maxTableBytes;
    this.#table = new DynamicTable(maxTableBytes);
  }

  /** See {@link DynamicTable.version}: as long as it does not change, the same block has the same meaning. */
  get tableVersion(): number {
    return this.#table.version;
  }

  get table(): DynamicTable {
    return this.#table;
  }

  /**
   * Appends the fields of `block[start, end)` to `fields` and returns the size of the list (RFC 9113 §6.5.2).
   * Fields beyond `maxListBytes` are counted and added to the table, but not returned. Throws {@link
   * HpackError}.
   */
  decode(
    block: Buffer,
    start: number,
    end: number,
    fields: HeaderField[],
    maxListBytes: number,
  ): number {
    this.#block = block;
    this.#at = start;
    this.#end = end;
    let listBytes = 0;
    let mayResize = true;
    while (this.#at < end) {
      const first = block[this.#at] as number;
      let field: HeaderField;
      if (first >= 0x80) {
        field = this.#field(this.#integer(0x7f));
      } else if (first >= 0x40) {
        field = this.#literal(0x3f);
        this.#table.add(field);
      } else if (first >= 0x20) {
        // Updates of the table's size must come before the fields (§4.2).
        if (!mayResize) throw new HpackError('a table size update after the first field');
        this.#resize(this.#integer(0x1f));
        continue;
      } else {
        // "Without indexing" and "never indexed" differ only for proxies.
        field = this.#literal(0x0f);
      }
      mayResize = false;
      listBytes += field.sizeBytes;
      if (listBytes <= maxListBytes) fields.push(field);
    }
    return listBytes;
  }

  #field(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE_LENGTH
        ? STATIC_TABLE[index]
        : this.#table.at(index - STATIC_TABLE_LENGTH - 1);
    if (field === undefined) throw new HpackError(`no table entry ${index}`);
    return field;
  }

  #literal(prefixMask: number): HeaderField {
    const index = this.#integer(prefixMask);
    if (index !== 0) {
      const model = this.#field(index);
      return new HeaderField(model.name, this.#string(), model);
    }
    const name = this.#string();
    return new HeaderField(name, this.#string());
  }

  #resize(maxBytes: number): void {
    if (maxBytes > this.#maxTableBytes) throw new HpackError('a table size above the limit');
    this.#table.setMaxBytes(maxBytes);
  }

  /** Reads an integer with a prefix in the current byte (§5.1). */
  #integer(prefixMask: number): number {
    let value = this.#byte() & prefixMask;
    if (value < prefixMask) return value;
    let scale = 1;
    for (;;) {
      const byte = this.#byte();
      value += (byte & 0x7f) * scale;
      if (value > MAX_INTEGER || scale > MAX_INTEGER) throw new HpackError('an integer too large');
      if (byte < 0x80) return value;
      scale *= 128;
    }
  }

  #byte(): number {
    if (this.#at >= this.#end) throw new HpackError('a truncated header block');
    return this.#block[this.#at++] as number;
  }

  /** Reads a string literal (§5.2). */
  #string(): string {
    const first = this.#block[this.#at] ?? 0;
    const length = this.#integer(0x7f);
    const start = this.#at;
    const end = start + length;
    if (end > this.#end) throw new HpackError('a truncated string');
    this.#at = end;
    if (first < 0x80) return this.#block.toString('latin1', start, end);
    try {
      return decodeHuffman(this.#block, start, end);
    } catch (error) {
      if (error instanceof HuffmanError) throw new HpackError(error.message);
      throw error;
    }
  }
}

const MIN_ENTRY_BYTES = 32;

/**
 * The dynamic table of HPACK (RFC 7541 §2.3.2, §4): the newest entry comes first, and the oldest is removed
 * first.
 */
class DynamicTable {
  /** A ring buffer: the newest entry is at `#newest`, followed by older ones. */
  readonly #ring: (HeaderField | undefined)[];
  readonly #mask: number;
  #newest = 0;
  #length = 0;
  #sizeBytes = 0;
  #maxBytes: number;
  /** Incremented by every change. As long as the version is the same, the table has the same entries. */
  version = 0;

  /** `capacityBytes` is the largest size that {@link setMaxBytes} will ever set. */
  constructor(capacityBytes: number) {
    const slots = 2 ** Math.ceil(Math.log2(Math.max(2, capacityBytes / MIN_ENTRY_BYTES + 1)));
    this.#ring = new Array<HeaderField | undefined>(slots).fill(undefined);
    this.#mask = slots - 1;
    this.#maxBytes = capacityBytes;
  }

  get length(): number {
    return this.#length;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get maxBytes(): number {
    return this.#maxBytes;
  }

  /** The entry at a zero-based index; 0 is the newest. */
  at(index: number): HeaderField | undefined {
    return index < this.#length ? this.#ring[(this.#newest + index) & this.#mask] : undefined;
  }

  /** Adds an entry. An entry that is larger than the table empties it (§4.4). */
  add(field: HeaderField): void {
    this.version += 1;
    this.#evictTo(this.#maxBytes - field.sizeBytes);
    if (field.sizeBytes > this.#maxBytes) return;
    this.#newest = (this.#newest - 1) & this.#mask;
    this.#ring[this.#newest] = field;
    this.#length += 1;
    this.#sizeBytes += field.sizeBytes;
  }

  setMaxBytes(maxBytes: number): void {
    this.version += 1;
    this.#maxBytes = maxBytes;
    this.#evictTo(maxBytes);
  }

  #evictTo(sizeBytes: number): void {
    while (this.#length > 0 && this.#sizeBytes > sizeBytes) {
      const oldest = (this.#newest + this.#length - 1) & this.#mask;
      this.#sizeBytes -= this.#ring[oldest]?.sizeBytes ?? 0;
      this.#ring[oldest] = undefined;
      this.#length -= 1;
    }
  }
}
