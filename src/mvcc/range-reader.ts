import { invariant } from '../base/invariant.js';
import { CompactedError, StoreClosedError } from './errors.js';
import { TreeCursor } from './key-index/key-cursor.js';
import type { KeySpace } from './key-space.js';
import type { LongReads } from './long-reads.js';
import type { ResolvedRead } from './range-read.js';
import { RecordList } from './record-list.js';
import { loadRecords } from './record-stream.js';
import type { Slice, Steps } from './slice.js';
import type { RangeChunk, RangeReader } from './types.js';

/** See {@link RangeReader}. Each piece is a long read of its own, and nothing is held in between. */
export class SlicedReader implements RangeReader {
  private readonly space: KeySpace;
  private readonly read: ResolvedRead;
  private readonly longReads: LongReads;
  private readonly newest: number;
  private readonly epoch: number;
  /** Where the next piece begins. */
  private start: string;
  private count: number | undefined;
  private found = 0;

  constructor(space: KeySpace, read: ResolvedRead, longReads: LongReads) {
    this.space = space;
    this.longReads = longReads;
    this.read = read;
    this.newest = space.revision;
    this.epoch = space.epoch;
    this.start = read.range.start;
  }

  next(maxBytes: number, maxStoredBytes = maxBytes): RangeChunk | Promise<RangeChunk> {
    const { read, space } = this;
    if (space.epoch !== this.epoch) throw new StoreClosedError();
    if (read.revision < space.compactedRevision) {
      throw new CompactedError(space.compactedRevision);
    }
    return this.longReads.run(
      (slice) => this.readPiece(maxBytes, maxStoredBytes, slice),
      read.revision,
    );
  }

  private *readPiece(maxBytes: number, maxStoredBytes: number, slice: Slice): Steps<RangeChunk> {
    const { read, space } = this;
    const cursor = new TreeCursor(space, { ...read.range, start: this.start }, read, slice);
    this.count ??= yield* cursor.count();
    const { count } = this;
    const wanted = read.countOnly ? 0 : Math.min(count, read.limit);
    const list = new RecordList();
    const hasCapacity = (): boolean =>
      list.fieldBytes < (list.storedCount > 0 ? maxStoredBytes : maxBytes);
    while (this.found < wanted && hasCapacity()) {
      while (!cursor.next()) {
        invariant(!cursor.isAtEnd, 'a range has the keys that were counted');
        yield;
      }
      cursor.addTo(list, read.keysOnly);
      this.found++;
    }
    const isLast = this.found === wanted;
    if (!isLast) this.start = `${cursor.key}\0`;
    yield* loadRecords(space, list, slice);
    const more = !read.countOnly && wanted < count;
    return { records: list, end: isLast ? { count, more, revision: this.newest } : undefined };
  }
}
