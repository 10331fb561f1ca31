import type { ConfState, Entry, HardState, Snapshot } from './types.js';

/** The state with which a member restarts. */
export interface InitialState {
  readonly hardState: HardState;
  readonly confState: ConfState;
}

/** The committed entries that are only on disk. */
export interface EvictedEntries {
  /**
   * Entries from `low` on, as many as fit, but at least one. Undefined if they have to be read first: the owner
   * then calls `RawNode.resumeAppends` when it has them, or has given them up.
   */
  entries(low: number, maxSizeBytes: number): readonly Entry[] | undefined;
}

/**
 * The stable part of the log, as the core reads it. All methods are synchronous: the owner keeps the entries
 * since the last compaction in memory (see {@link MemoryStorage}) and on disk.
 *
 * The core only reads. The owner writes the data of each Ready or `storageAppend` message: first to disk, and
 * then to this storage, at the latest before it delivers the responses of that write.
 */
export interface Storage {
  initialState(): InitialState;

  /**
   * Entries `[low, high)`: from the start, as many as fit into `maxSizeBytes` of encoded data, but at least
   * one. Undefined if `low` is compacted. `high` is at most `lastIndex() + 1`. The caller owns the array, but
   * the entries are shared.
   */
  entries(low: number, high: number, maxSizeBytes: number): readonly Entry[] | undefined;

  /**
   * The term of the entry at `index`, which is known for `[oldestIndex() - 1, lastIndex()]`; otherwise
   * undefined.
   */
  term(index: number): number | undefined;

  /** The index of the first available entry, one more than the last compacted one. */
  firstIndex(): number;

  /**
   * Entries before {@link firstIndex} may still be on disk, for followers that are behind. This is the first
   * of those, and {@link term} knows them too. Without them it equals `firstIndex()`.
   */
  oldestIndex(): number;

  /** Reads the entries from {@link oldestIndex} up to {@link firstIndex}. */
  readonly evicted?: EvictedEntries | undefined;

  /** The last index; `firstIndex() - 1` if there are no entries. */
  lastIndex(): number;

  /** The newest snapshot; undefined if it is not available at the moment. */
  snapshot(): Snapshot | undefined;
}
