/** Number of rows that are allocated at once, even for a store with few keys. Must be a power of two. */
export const ROWS_PER_CHUNK = 1024;
const CHUNK_SHIFT = 10;

/** Each row consists of these numbers, stored next to each other. */
export const NUMBERS_PER_ROW = 5;
export const MOD_REVISION = 0;
/** Contains the size of the record too, see `sized-code.ts`. */
export const SIZED_CODE = 1;
export const CREATE_REVISION = 2;
export const VERSION = 3;
export const ADDRESS = 4;

/**
 * Revisions in one {@link HistoryChunk}. The history of a key that was written a million times is never
 * copied as a whole.
 */
export const HISTORY_CHUNK_REVISIONS = 512;

/**
 * The older revisions of a key: a linked list of chunks, newest first. Within a chunk, the pairs (main, sized
 * code) are in ascending order. Most keys have no chunk or a short one.
 */
export interface HistoryChunk {
  /** main, sized code, main, sized code, … */
  pairs: number[];
  older: HistoryChunk | undefined;
}

/**
 * A block of rows. Leases and histories are allocated when the first row needs them, because few keys have
 * them.
 */
export class RowChunk {
  /** The number of the chunk's first row. */
  readonly firstRow: number;
  readonly keys: string[] = [];
  readonly numbers = new Float64Array(ROWS_PER_CHUNK * NUMBERS_PER_ROW);
  leases: Map<number, bigint> | undefined = undefined;
  histories: (HistoryChunk | undefined)[] | undefined = undefined;

  constructor(firstRow: number) {
    this.firstRow = firstRow;
  }
}

/**
 * The index data of each key, in rows of typed arrays. Compared with an object per key, this takes half the
 * memory, and the garbage collector has no millions of objects to visit. A row is identified by its number.
 * When its key is removed, it can be reused for another key.
 */
export class KeyRows {
  private readonly chunks: RowChunk[] = [];
  private readonly free: number[] = [];
  private end = 0;

  /** Adds a row for a new key, filled with zeros. */
  add(key: string): number {
    const row = this.free.pop() ?? this.end++;
    if (row >>> CHUNK_SHIFT === this.chunks.length) this.chunks.push(new RowChunk(row));
    this.chunkOf(row).keys[row & (ROWS_PER_CHUNK - 1)] = key;
    return row;
  }

  /** Frees a row, which may then be used for another key. */
  remove(row: number): void {
    const chunk = this.chunkOf(row);
    const index = this.indexOf(row);
    chunk.keys[index] = '';
    chunk.numbers.fill(0, index * NUMBERS_PER_ROW, (index + 1) * NUMBERS_PER_ROW);
    chunk.leases?.delete(index);
    if (chunk.histories !== undefined) chunk.histories[index] = undefined;
    this.free.push(row);
  }

  /** Number of rows, including free ones. */
  get length(): number {
    return this.end;
  }

  chunkOf(row: number): RowChunk {
    return this.chunks[row >>> CHUNK_SHIFT] as RowChunk;
  }

  /** The position of a row in its chunk. */
  indexOf(row: number): number {
    return row & (ROWS_PER_CHUNK - 1);
  }

  keyOf(row: number): string {
    return this.chunkOf(row).keys[row & (ROWS_PER_CHUNK - 1)] as string;
  }

  /** Whether the row's key exists at the newest revision. */
  isLive(row: number): boolean {
    const at = (row & (ROWS_PER_CHUNK - 1)) * NUMBERS_PER_ROW + VERSION;
    return (this.chunkOf(row).numbers[at] as number) > 0;
  }
}
