import { CompactedError, StoreClosedError } from './errors.js';
import type { KeyEntry } from './key-index/key-entry.js';
import type { LeafNode } from './key-index/key-tree-nodes.js';
import type { KeySpace } from './key-space.js';
import { addRecord, countLive, isNewestState, type ResolvedRead } from './range-read.js';
import type { RangeChunk, RangeReader } from './types.js';

/** The cost of fetching a record from disk, in index entries. */
const FETCH_COST = 24;

/** See {@link RangeReader}. The tree may change between two pieces, so the position is stored as a key. */
export class SlicedReader implements RangeReader {
  private readonly space: KeySpace;
  private readonly read: ResolvedRead;
  private readonly sliceWork: number;
  private readonly newest: number;
  private readonly epoch: number;
  /** The last key that was visited. */
  private lastKey: string | undefined;
  private count: number;
  /** For the newest revision, the count is known from the start. */
  private readonly countKnown: boolean;
  private found = 0;
  private done = false;

  /** `sliceWork` is the work of one piece, in index entries. */
  constructor(space: KeySpace, read: ResolvedRead, sliceWork: number) {
    this.space = space;
    this.sliceWork = sliceWork;
    this.read = read;
    this.newest = space.revision;
    this.epoch = space.epoch;
    this.countKnown = isNewestState(space, read);
    this.count = this.countKnown ? countLive(space, read.range) : 0;
  }

  next(maxBytes: number): RangeChunk {
    const { read, space } = this;
    if (space.epoch !== this.epoch) throw new StoreClosedError();
    if (read.revision < space.compactedRevision) {
      throw new CompactedError(space.compactedRevision);
    }
    const chunk: RangeChunk = { records: [], sizeBytes: 0, end: undefined };
    if (read.range.single) this.readSingle(chunk);
    else if (!this.isComplete()) this.readMore(chunk, maxBytes);
    if (this.done || this.isComplete()) this.finish(chunk);
    return chunk;
  }

  close(): void {
    this.done = true;
  }

  /** Whether the rest of the range need not be read. */
  private isComplete(): boolean {
    if (!this.countKnown) return false;
    return this.read.countOnly || this.found >= Math.min(this.count, this.read.limit);
  }

  private finish(chunk: RangeChunk): void {
    const { count, found, newest } = this;
    chunk.end = { count, more: !this.read.countOnly && found < count, revision: newest };
    this.close();
  }

  private readSingle(chunk: RangeChunk): void {
    const { read, space } = this;
    const entry = space.tree.get(read.range.start);
    if (entry?.isLiveAt(read.revision, read.changes) === true) {
      this.count = 1;
      this.found = 1;
      if (!read.countOnly) addRecord(space, entry, read, chunk);
    } else {
      this.count = 0;
    }
    this.done = true;
  }

  private readMore(chunk: RangeChunk, maxBytes: number): void {
    const { space } = this;
    const { end } = this.read.range;
    const workEnd = space.records.fetches * FETCH_COST + this.sliceWork;
    let work = 0;
    const position = space.tree.seek(this.lastKey ?? this.read.range.start);
    let leaf: LeafNode | undefined = position.leaf;
    let index = position.index;
    if (this.lastKey !== undefined && leaf.hasKeyAt(index, this.lastKey)) index++;
    for (; leaf !== undefined; leaf = leaf.next, index = 0) {
      const stop: number = leaf.stopAt(end);
      for (; index < stop; index++) {
        const entry = leaf.entryAt(index);
        this.visit(entry, chunk);
        work++;
        if (
          chunk.sizeBytes >= maxBytes ||
          work + space.records.fetches * FETCH_COST >= workEnd ||
          this.isComplete()
        ) {
          this.lastKey = entry.key;
          return;
        }
      }
      if (stop < leaf.length) break;
    }
    this.done = true;
  }

  private visit(entry: KeyEntry, chunk: RangeChunk): void {
    const { read } = this;
    if (!entry.isLiveAt(read.revision, read.changes)) return;
    if (!this.countKnown) this.count++;
    if (read.countOnly || this.found >= read.limit) return;
    addRecord(this.space, entry, read, chunk);
    this.found++;
  }
}
