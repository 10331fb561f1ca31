import { join } from 'node:path';
import { withCapacity } from '../../with-capacity.js';
import { compareKeys, userKeyLength } from './internal-key.js';
import type { TableFile, TableSource } from './manifest.js';
import { BlockEntries } from './table-block.js';
import { checkBlock, type KeyBounds, OpenTable, type Piece } from './table-file.js';

/**
 * Iterates over tables in ascending key order. While one piece of a table is processed, the next one is read
 * from disk.
 */
export class TableCursor {
  /** The current entry. Its source buffer is overwritten by a later {@link fill}. */
  readonly entries = new BlockEntries();
  readonly #source: TableSource;
  readonly #bounds: KeyBounds;
  /** Tables that are not open yet, in reverse order. */
  readonly #tables: TableFile[];
  #table: OpenTable | undefined;
  #nextPiece = 0;
  /** The blocks of the current piece, and the index of the next one. */
  #blocks: readonly number[] = [];
  #nextBlock = 0;
  #chunk: Buffer = Buffer.alloc(0);
  #spareChunk: Buffer = Buffer.alloc(0);
  #reading: Promise<Piece> | undefined;
  #isInside = false;

  constructor(source: TableSource, tables: readonly TableFile[], bounds: KeyBounds) {
    this.#source = source;
    this.#tables = [...tables].reverse();
    this.#bounds = bounds;
  }

  /**
   * Moves to the next entry; returns false if it is not in memory yet, see {@link fill}. Throws WireError.
   */
  step(): boolean {
    while (!this.entries.step()) {
      if (this.#nextBlock >= this.#blocks.length) return false;
      const start = this.#blocks[this.#nextBlock++] as number;
      const end = this.#blocks[this.#nextBlock++] as number;
      if (this.#source.skipsChecksums !== true) checkBlock(this.#chunk, start, end);
      this.entries.enter(this.#chunk, start, end);
    }
    return true;
  }

  /**
   * Call it after {@link step} has returned false: reads more data and moves to the next entry. Returns false
   * at the end.
   */
  async fill(): Promise<boolean> {
    while (await this.#nextChunk()) {
      while (this.step()) {
        if (!this.#isInside && this.#isBelow(this.#bounds.from)) continue;
        this.#isInside = true;
        return true;
      }
    }
    return false;
  }

  /** Whether the current entry, and so all later ones, are outside the bounds. */
  get isOutOfBounds(): boolean {
    return !this.#isBelow(this.#bounds.below);
  }

  async close(): Promise<void> {
    await this.#reading?.catch(() => {});
    await this.#table?.close();
    this.#table = undefined;
  }

  #isBelow(bound: Uint8Array): boolean {
    const { key, keyLength } = this.entries;
    return compareKeys(key, userKeyLength(keyLength), bound, bound.length) < 0;
  }

  async #nextChunk(): Promise<boolean> {
    while (this.#reading === undefined) {
      if (!(await this.#openNext())) return false;
      this.#readAhead();
    }
    const piece = await this.#reading;
    this.#reading = undefined;
    [this.#chunk, this.#spareChunk] = [this.#spareChunk, this.#chunk];
    this.#blocks = piece.blocks;
    this.#nextBlock = 0;
    this.#readAhead();
    return true;
  }

  async #openNext(): Promise<boolean> {
    await this.#table?.close();
    this.#table = undefined;
    const next = this.#tables.pop();
    if (next === undefined) return false;
    const { disk, path } = this.#source;
    this.#table = await OpenTable.open(disk, join(path, tableName(next)), this.#bounds);
    this.#nextPiece = 0;
    return true;
  }

  #readAhead(): void {
    const piece = this.#table?.pieces[this.#nextPiece++];
    if (this.#table === undefined || piece === undefined) return;
    this.#spareChunk = withCapacity(this.#spareChunk, piece.sizeBytes);
    const reading = this.#table.read(piece, this.#spareChunk).then(() => piece);
    // Prevent an unhandled rejection: the promise is awaited only when the current piece is finished.
    reading.catch(() => {});
    this.#reading = reading;
  }
}

/** LevelDB's name of a table file. */
export function tableName({ number }: TableFile): string {
  return `${String(number).padStart(6, '0')}.ldb`;
}
