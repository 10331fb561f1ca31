/** Builds a table file in memory (doc/table_format.md in LevelDB's repository). */
import { MAX_NUMBER_VARINT_BYTES, writeVarint } from '../../../base/varint.js';
import { withRoom } from '../../with-room.js';
import { maskedChecksum } from './log-records.js';
import type { BlockEntries } from './table-block.js';
import { BLOCK_TRAILER_BYTES, FOOTER_BYTES, MAGIC, MAGIC_OFFSET } from './table-file.js';

/** LevelDB's defaults. */
const BLOCK_BYTES = 4096;
const ENTRIES_PER_RESTART = 16;

type Entry = Pick<BlockEntries, 'key' | 'keyLength' | 'source' | 'valueStart' | 'valueEnd'>;

/** The content of a table file, with its first and last internal key. */
export interface BuiltTable {
  readonly bytes: Buffer;
  readonly firstKey: Buffer;
  readonly lastKey: Buffer;
}

/** It writes no filter, which LevelDB does not need. One object builds one table after the other. */
export class TableBuilder {
  #bytes: Buffer = Buffer.alloc(0);
  #firstKey = Buffer.alloc(0);
  #index: Entry[] = [];
  #blockStart = 0;
  #blockEntries = 0;
  #restarts: number[] = [];
  /** The last internal key is `key[0, keyLength)`. */
  #key: Buffer = Buffer.alloc(0);
  #keyLength = 0;
  /** 0 until the first entry is added. */
  sizeBytes = 0;

  /** In LevelDB's order. */
  add(entry: Entry): void {
    if (this.sizeBytes === 0) this.#firstKey = Buffer.from(entry.key.subarray(0, entry.keyLength));
    this.#append(entry, ENTRIES_PER_RESTART);
    if (this.sizeBytes - this.#blockStart >= BLOCK_BYTES) this.#endDataBlock();
  }

  /** Needs at least one entry. */
  finish(): BuiltTable {
    if (this.#blockEntries > 0) this.#endDataBlock();
    const lastKey = this.#lastKey();
    const metaIndex = this.#endBlock();
    for (const entry of this.#index) this.#append(entry, 1);
    const footer = Buffer.alloc(FOOTER_BYTES);
    footer.set(Buffer.concat([metaIndex, this.#endBlock()]));
    footer.writeBigUInt64LE(MAGIC, MAGIC_OFFSET);
    const bytes = Buffer.concat([this.#bytes.subarray(0, this.sizeBytes), footer]);
    this.#index = [];
    this.sizeBytes = 0;
    this.#blockStart = 0;
    return { bytes, firstKey: this.#firstKey, lastKey };
  }

  #lastKey(): Buffer {
    return Buffer.from(this.#key.subarray(0, this.#keyLength));
  }

  #append({ key, keyLength, source, valueStart, valueEnd }: Entry, perRestart: number): void {
    let shared = 0;
    if (this.#blockEntries++ % perRestart === 0) {
      this.#restarts.push(this.sizeBytes - this.#blockStart);
    } else {
      const most = Math.min(keyLength, this.#keyLength);
      while (shared < most && key[shared] === this.#key[shared]) shared++;
    }
    const bytes = this.#reserve(3 * MAX_NUMBER_VARINT_BYTES + keyLength + valueEnd - valueStart);
    let at = writeVarint(bytes, this.sizeBytes, shared);
    at = writeVarint(bytes, at, keyLength - shared);
    at = writeVarint(bytes, at, valueEnd - valueStart);
    this.#key = withRoom(this.#key, keyLength, shared);
    this.#keyLength = keyLength;
    for (let from = shared; from < keyLength; from++) {
      this.#key[from] = key[from] as number;
      bytes[at++] = key[from] as number;
    }
    this.sizeBytes = at + source.copy(bytes, at, valueStart, valueEnd);
  }

  #endDataBlock(): void {
    const [key, source] = [this.#lastKey(), this.#endBlock()];
    this.#index.push({
      key,
      keyLength: key.length,
      source,
      valueStart: 0,
      valueEnd: source.length,
    });
  }

  /** Returns the block's handle: its offset and size. */
  #endBlock(): Buffer {
    const restarts = this.#restarts.length === 0 ? [0] : this.#restarts;
    const bytes = this.#reserve(4 * (restarts.length + 1) + BLOCK_TRAILER_BYTES);
    const start = this.#blockStart;
    let end = this.sizeBytes;
    for (const number of [...restarts, restarts.length]) end = bytes.writeUInt32LE(number, end);
    // No compression.
    bytes[end] = 0;
    this.sizeBytes = bytes.writeUInt32LE(maskedChecksum(bytes, start, end + 1), end + 1);
    this.#blockStart = this.sizeBytes;
    this.#blockEntries = 0;
    this.#restarts = [];
    const handle = Buffer.alloc(2 * MAX_NUMBER_VARINT_BYTES);
    return handle.subarray(0, writeVarint(handle, writeVarint(handle, 0, start), end - start));
  }

  #reserve(sizeBytes: number): Buffer {
    this.#bytes = withRoom(this.#bytes, this.sizeBytes + sizeBytes, this.sizeBytes);
    return this.#bytes;
  }
}
