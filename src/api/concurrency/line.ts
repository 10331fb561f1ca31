import type { MvccStore, Slice, Steps } from '../../mvcc/index.js';

/** A key of the line at some revision. */
export interface PlaceInLine {
  readonly key: string;
  readonly createRevision: number;
}

/**
 * The queue of a lock or an election: all keys below `<name>/`, whoever wrote them. The key that
 * was created first holds the lock or the leadership. The queue can be long, so it is read in
 * slices.
 */
export class Line {
  readonly #store: MvccStore;
  readonly #start: string;
  readonly #end: string;

  constructor(store: MvccStore, name: Buffer) {
    const text = name.toString('latin1');
    this.#store = store;
    this.#start = `${text}/`;
    // '0' is the character after '/', so this is the end of all keys with the prefix.
    this.#end = `${text}0`;
  }

  /** The range of the queue's keys, in the form of `RangeOptions`. */
  get range(): { readonly start: string; readonly end: string } {
    return { start: this.#start, end: this.#end };
  }

  /** The same range in the form of requests. */
  get request(): { readonly key: Buffer; readonly rangeEnd: Buffer } {
    return { key: Buffer.from(this.#start, 'latin1'), rangeEnd: Buffer.from(this.#end, 'latin1') };
  }

  /** The key of a lease in the line. */
  keyOf(lease: bigint): string {
    return `${this.#start}${lease.toString(16)}`;
  }

  /** The first key of the line at a revision. */
  first(revision: number): PlaceInLine | undefined | Promise<PlaceInLine | undefined> {
    return this.#find(revision, ({ createRevision }, best) =>
      best === undefined ? true : createRevision < best.createRevision,
    );
  }

  /** The key right before another one at a revision. The candidate waits for its deletion. */
  before(
    place: Pick<PlaceInLine, 'createRevision'>,
    revision: number,
  ): PlaceInLine | undefined | Promise<PlaceInLine | undefined> {
    return this.#find(
      revision,
      ({ createRevision }, best) =>
        createRevision < place.createRevision && createRevision > (best?.createRevision ?? 0),
    );
  }

  #find(
    revision: number,
    isBetter: (place: PlaceInLine, best: PlaceInLine | undefined) => boolean,
  ): PlaceInLine | undefined | Promise<PlaceInLine | undefined> {
    const store = this.#store;
    const { start, end } = this.range;
    function* walk(slice: Slice): Steps<PlaceInLine | undefined> {
      const cursor = store.openCursor(start, end, { revision }, slice);
      let best: PlaceInLine | undefined;
      for (;;) {
        while (cursor.next()) {
          if (!isBetter(cursor, best)) continue;
          best = { key: cursor.key, createRevision: cursor.createRevision };
        }
        if (cursor.isAtEnd) return best;
        yield;
      }
    }
    return store.inTurns(walk, revision);
  }
}
