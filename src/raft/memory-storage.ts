import { knob } from '../base/knob.js';
import { fittingCount } from './entry-size.js';
import { CompactedError, RaftInvariantError, SnapshotOutOfDateError } from './errors.js';
import type { EvictedEntries, InitialState, Storage } from './storage.js';
import {
  type ConfState,
  EMPTY_BYTES,
  EMPTY_HARD_STATE,
  EMPTY_SNAPSHOT,
  type Entry,
  EntryType,
  type HardState,
  type Snapshot,
} from './types.js';

/** Replaces compacted entries in the array, so that their memory is freed before the array is trimmed. */
const COMPACTED: Entry = { type: EntryType.normal, term: 0, index: 0, data: EMPTY_BYTES };

/** Minimum number of compacted entries in the array before it is trimmed. */
const MIN_TRIM = knob('memory-storage.MIN_TRIM', 256, [1]);

/**
 * The log since the last compaction, in memory. Compacted entries remain at the front of the array until they
 * are more than half of it, so compaction takes amortised O(1) per entry.
 */
export class MemoryStorage implements Storage {
  #hardState: HardState = EMPTY_HARD_STATE;
  #snapshot: Snapshot = EMPTY_SNAPSHOT;
  #initialConfState: ConfState | undefined;
  #entries: Entry[] = [];
  /** The position in `#entries` of the entry at `#offset + 1`. */
  #head = 0;
  /** Index and term of the last compacted entry, which the first entry follows. */
  #offset = 0;
  #offsetTerm = 0;
  /**
   * The terms of evicted entries, each with the index at which it begins. The first of them is that of the entry
   * before {@link oldestIndex}. Empty if no evicted entry is known.
   */
  #evictedTerms: { readonly index: number; readonly term: number }[] = [];
  /** Set by an owner who calls {@link evict}. */
  evicted: EvictedEntries | undefined;

  initialState(): InitialState {
    const confState = this.#initialConfState ?? this.#snapshot.metadata.confState;
    return { hardState: this.#hardState, confState };
  }

  /**
   * Sets the configuration with which a core starts, if the owner knows a newer one than the snapshot: that
   * after the last applied entry. The owner must also pass the index of that entry to the core, see
   * RaftOptions.
   */
  setInitialConfState(confState: ConfState): void {
    this.#initialConfState = confState;
  }

  entries(low: number, high: number, maxSizeBytes: number): readonly Entry[] | undefined {
    if (low <= this.#offset) return undefined;
    if (high > this.lastIndex() + 1) {
      throw new RaftInvariantError(`entries up to ${high} asked, the last is ${this.lastIndex()}`);
    }
    const start = this.#position(low);
    const count = fittingCount(this.#entries, start, this.#position(high), maxSizeBytes);
    return this.#entries.slice(start, start + count);
  }

  term(index: number): number | undefined {
    if (index < this.#offset) return this.#evictedTerms.findLast((run) => run.index <= index)?.term;
    if (index === this.#offset) return this.#offsetTerm;
    return this.#entries[this.#position(index)]?.term;
  }

  firstIndex(): number {
    return this.#offset + 1;
  }

  oldestIndex(): number {
    return (this.#evictedTerms[0]?.index ?? this.#offset) + 1;
  }

  lastIndex(): number {
    return this.#offset + this.#entries.length - this.#head;
  }

  snapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  setHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  /**
   * Appends entries; replaces existing ones from the first of their indexes on. Skips entries that are
   * already compacted. Throws {@link RaftInvariantError} if there would be a gap.
   */
  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    const skip = Math.max(this.firstIndex() - first.index, 0);
    if (skip >= entries.length) return;
    const position = this.#position(first.index + skip);
    if (position > this.#entries.length) {
      throw new RaftInvariantError(
        `missing log entries: the last is ${this.lastIndex()}, append at ${first.index}`,
      );
    }
    if (position < this.#entries.length) this.#entries.length = position;
    for (let next = skip; next < entries.length; next++) this.#entries.push(entries[next] as Entry);
  }

  /**
   * Removes the entries up to and including `index`. Throws {@link CompactedError} if they are already
   * removed, {@link RaftInvariantError} if the log ends before `index`.
   */
  compact(index: number): void {
    if (index < this.oldestIndex()) throw new CompactedError();
    if (index >= this.#offset) {
      this.#removeUpTo(index);
      this.#evictedTerms = [];
      return;
    }
    const later = this.#evictedTerms.filter((run) => run.index > index);
    this.#evictedTerms = [{ index, term: this.term(index) as number }, ...later];
  }

  /** Takes the entries up to `index` out of memory, but remembers that they are in the log. They must be applied. */
  evict(index: number): void {
    if (index <= this.#offset) return;
    const lastTerm = this.term(index);
    if (lastTerm === undefined) throw new RaftInvariantError(`evict ${index}: beyond the log`);
    for (let at = this.#offset; this.#evictedTerms.at(-1)?.term !== lastTerm; at++) {
      const term = this.term(at) as number;
      if (this.#evictedTerms.at(-1)?.term !== term) this.#evictedTerms.push({ index: at, term });
    }
    this.#removeUpTo(index);
  }

  #removeUpTo(index: number): void {
    const term = this.term(index);
    if (term === undefined) {
      throw new RaftInvariantError(`compact ${index}: the last index is ${this.lastIndex()}`);
    }
    const head = this.#position(index) + 1;
    for (let position = this.#head; position < head; position++)
      this.#entries[position] = COMPACTED;
    this.#head = head;
    this.#offset = index;
    this.#offsetTerm = term;
    if (head >= MIN_TRIM.value && 2 * head >= this.#entries.length) {
      this.#entries = this.#entries.slice(head);
      this.#head = 0;
    }
  }

  /**
   * Stores a snapshot of the application at `index` as the newest one. If `confState` is undefined, the
   * configuration of the last snapshot is kept. Throws {@link SnapshotOutOfDateError} if there is a snapshot
   * at `index` or later.
   */
  createSnapshot(index: number, confState: ConfState | undefined, data: Uint8Array): Snapshot {
    const { metadata } = this.#snapshot;
    if (index <= metadata.index) throw new SnapshotOutOfDateError();
    const term = this.term(index);
    if (term === undefined) {
      throw new RaftInvariantError(`snapshot at ${index}: the last index is ${this.lastIndex()}`);
    }
    this.#snapshot = {
      data,
      metadata: { confState: confState ?? metadata.confState, index, term },
    };
    return this.#snapshot;
  }

  /**
   * Replaces everything with a snapshot from the leader or from disk. Throws {@link SnapshotOutOfDateError}
   * if there is one at the same index or later.
   */
  applySnapshot(snapshot: Snapshot): void {
    const { index, term } = snapshot.metadata;
    // A snapshot at index 0 contains only the initial configuration and may be replaced.
    const present = this.#snapshot.metadata.index;
    if (present !== 0 && present >= index) throw new SnapshotOutOfDateError();
    this.#snapshot = snapshot;
    this.#entries = [];
    this.#evictedTerms = [];
    this.#head = 0;
    this.#offset = index;
    this.#offsetTerm = term;
  }

  #position(index: number): number {
    return this.#head + index - this.#offset - 1;
  }
}
