import type { Logger } from '../../base/logger.js';
import { entriesSizeBytes, NO_LIMIT } from '../entry-size.js';
import { RaftInvariantError } from '../errors.js';
import type { Storage } from '../storage.js';
import { type Entry, type EntryId, EntryType, type Snapshot } from '../types.js';
import { UnstableLog } from './unstable.js';

const NO_ENTRIES: readonly Entry[] = [];

/** A position up to which two logs may agree; term 0 if the term is not known here. */
export interface ConflictHint {
  readonly index: number;
  readonly term: number;
}

/**
 * The whole log: the part in stable storage followed by the unstable part, and the commit and apply
 * positions. Invariant: `applied <= applying <= committed <= lastIndex()`.
 */
export class RaftLog {
  readonly #storage: Storage;
  readonly #logger: Logger;
  readonly #unstable: UnstableLog;
  #committed: number;
  #applying: number;
  #applied: number;
  /** Limit of entries that were passed to the application but are not applied yet. */
  readonly #maxApplyingBytes: number;
  #applyingBytes = 0;
  #applyingPaused = false;

  constructor(storage: Storage, maxApplyingBytes: number, logger: Logger) {
    this.#storage = storage;
    this.#logger = logger;
    this.#maxApplyingBytes = maxApplyingBytes;
    this.#unstable = new UnstableLog(storage.lastIndex() + 1, logger);
    this.#committed = storage.firstIndex() - 1;
    this.#applying = this.#committed;
    this.#applied = this.#committed;
  }

  /** The highest index that is known to be on a quorum. */
  get committed(): number {
    return this.#committed;
  }

  /** The highest index passed to the application. */
  get applying(): number {
    return this.#applying;
  }

  /** The highest index that the application has applied. */
  get applied(): number {
    return this.#applied;
  }

  get unstable(): UnstableLog {
    return this.#unstable;
  }

  get storage(): Storage {
    return this.#storage;
  }

  /** Size limit of one page of committed entries. */
  get maxApplyingBytes(): number {
    return this.#maxApplyingBytes;
  }

  firstIndex(): number {
    const snapshot = this.#unstable.snapshot;
    return snapshot === undefined ? this.#storage.firstIndex() : snapshot.metadata.index + 1;
  }

  lastIndex(): number {
    return this.#unstable.lastIndex() ?? this.#storage.lastIndex();
  }

  /** The position of the last entry. */
  lastEntryId(): EntryId {
    const index = this.lastIndex();
    return { term: this.#knownTerm(index), index };
  }

  /** The term at `index`; undefined if the entry is compacted or does not exist yet. */
  term(index: number): number | undefined {
    const term = this.#unstable.term(index);
    if (term !== undefined) return term;
    if (index + 1 < this.oldestIndex() || index > this.lastIndex()) return undefined;
    return this.#storage.term(index);
  }

  /** The first entry that can be sent to a follower, from memory or from disk. */
  oldestIndex(): number {
    const first = this.firstIndex();
    // A snapshot that is not stable yet has replaced what the storage knows.
    return first === this.#storage.firstIndex() ? this.#storage.oldestIndex() : first;
  }

  /** Entries from `index` on that are only on disk; undefined while they are being read. */
  evictedFrom(index: number, maxSizeBytes: number): readonly Entry[] | undefined {
    return this.#storage.evicted?.entries(index, maxSizeBytes);
  }

  /** Whether the entry at this index has this term (log matching, Raft paper §5.3). */
  matchesTerm(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /** Whether a log that ends with `last` is at least as complete as this one (Raft paper §5.4.1). */
  isUpToDate(last: EntryId): boolean {
    const own = this.lastEntryId();
    return last.term > own.term || (last.term === own.term && last.index >= own.index);
  }

  /** Appends the leader's own entries; returns the last index. */
  append(entries: readonly Entry[]): number {
    const first = entries[0];
    if (first === undefined) return this.lastIndex();
    if (first.index <= this.#committed) {
      throw new RaftInvariantError(`append at ${first.index}, committed is ${this.#committed}`);
    }
    this.#unstable.truncateAndAppend(entries);
    return this.lastIndex();
  }

  /**
   * Appends entries that a leader has sent to follow `previous`, and commits up to `committed`. Returns the
   * last index that matches now, or undefined if the logs do not match at `previous` (Raft paper §5.3).
   */
  maybeAppend(previous: EntryId, entries: readonly Entry[], committed: number): number | undefined {
    if (!this.matchesTerm(previous.index, previous.term)) return undefined;
    const lastIndex = previous.index + entries.length;
    const conflict = this.#findConflict(entries);
    if (conflict !== 0) {
      if (conflict <= this.#committed) {
        throw new RaftInvariantError(`entry ${conflict} conflicts with a committed entry`);
      }
      const start = conflict - previous.index - 1;
      this.append(start === 0 ? entries : entries.slice(start));
    }
    this.commitTo(Math.min(committed, lastIndex));
    return lastIndex;
  }

  /** The index of the first entry that this log does not contain with the same term; 0 if it contains all. */
  #findConflict(entries: readonly Entry[]): number {
    const lastIndex = this.lastIndex();
    for (const { index, term } of entries) {
      if (index > lastIndex) return index;
      if (!this.matchesTerm(index, term)) {
        const existingTerm = this.term(index) ?? 0;
        this.#logger.info('found conflict', { index, existingTerm, conflictingTerm: term });
        return index;
      }
    }
    return 0;
  }

  /**
   * The largest index up to `index` whose term is at most `term`. A log whose entry at `index` has that term
   * may agree with this one up to there (fast backtracking, Raft paper §5.3). If the term is not known here,
   * the index is a guess, returned with term 0. Terms never decrease along a log, so a binary search works; a
   * linear search would be slow for a follower far behind.
   */
  findConflictByTerm(index: number, term: number): ConflictHint {
    const termAtIndex = this.term(index);
    if (termAtIndex === undefined || termAtIndex <= term) return { index, term: termAtIndex ?? 0 };
    let low = this.oldestIndex() - 1;
    if (this.#knownTerm(low) > term) return { index: Math.max(low - 1, 0), term: 0 };
    let high = index;
    // Invariant: term(low) <= term < term(high).
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.#knownTerm(middle) <= term) low = middle;
      else high = middle;
    }
    return { index: low, term: this.#knownTerm(low) };
  }

  #knownTerm(index: number): number {
    const term = this.term(index);
    if (term === undefined) throw new RaftInvariantError(`no term for the index ${index}`);
    return term;
  }

  /**
   * Commits up to `index` if its entry has this term (Raft paper §5.4.2); returns whether the commit index
   * has increased.
   */
  maybeCommit(index: number, term: number): boolean {
    if (term === 0 || index <= this.#committed || !this.matchesTerm(index, term)) return false;
    this.commitTo(index);
    return true;
  }

  /** Commits up to `index`. The commit index never decreases. */
  commitTo(index: number): void {
    if (index <= this.#committed) return;
    if (index > this.lastIndex()) {
      throw new RaftInvariantError(
        `commit ${index} is beyond the last index ${this.lastIndex()}: ` +
          'was the log corrupted, truncated or lost?',
      );
    }
    this.#committed = index;
  }

  /**
   * Restores the commit and apply indexes after a restart. Compacted and applied entries were committed, even
   * if the last commit index was not written.
   */
  load(committed: number, applied: number): void {
    const index = Math.max(committed, applied, this.#committed);
    if (index > this.lastIndex()) {
      throw new RaftInvariantError(
        `commit ${committed} or applied ${applied} is beyond the last index ${this.lastIndex()}`,
      );
    }
    this.#committed = index;
    this.appliedTo(Math.max(applied, this.#applied), 0);
  }

  /** Records that everything up to `index` is applied. `sizeBytes` is the size of these entries. */
  appliedTo(index: number, sizeBytes: number): void {
    if (index > this.#committed || index < this.#applied) {
      throw new RaftInvariantError(
        `applied ${index} is out of range [${this.#applied}, ${this.#committed}]`,
      );
    }
    this.#applied = index;
    this.#applying = Math.max(this.#applying, index);
    this.#applyingBytes = Math.max(this.#applyingBytes - sizeBytes, 0);
    this.#applyingPaused = this.#applyingBytes >= this.#maxApplyingBytes;
  }

  /** Whether there are committed entries for the application. */
  hasNextCommittedEntries(allowUnstable: boolean): boolean {
    if (this.#applyingPaused || this.#unstable.snapshot !== undefined) return false;
    return this.#applying < this.#maxAppliableIndex(allowUnstable);
  }

  /**
   * Committed entries that the application has not received yet, up to the size limit. None while a snapshot
   * waits to be applied. Includes entries that are not stable on this member only if `allowUnstable`.
   */
  nextCommittedEntries(allowUnstable: boolean): readonly Entry[] {
    if (!this.hasNextCommittedEntries(allowUnstable)) return NO_ENTRIES;
    const low = this.#applying + 1;
    const high = this.#maxAppliableIndex(allowUnstable) + 1;
    const entries = this.slice(low, high, this.#maxApplyingBytes - this.#applyingBytes);
    if (entries === undefined) throw new RaftInvariantError(`entries from ${low} were compacted`);
    return entries;
  }

  /** Records that committed entries were passed to the application. */
  acceptApplying(entries: readonly Entry[], allowUnstable: boolean): void {
    const last = entries[entries.length - 1];
    if (last === undefined) return;
    this.#applying = last.index;
    // Without a limit, do not compute the sizes, which would take a pass over all entries.
    if (this.#maxApplyingBytes !== NO_LIMIT) {
      this.#applyingBytes += entriesSizeBytes(entries);
    }
    // If not all available entries were returned, the next one did not fit.
    this.#applyingPaused =
      this.#applyingBytes >= this.#maxApplyingBytes ||
      last.index < this.#maxAppliableIndex(allowUnstable);
  }

  #maxAppliableIndex(allowUnstable: boolean): number {
    return allowUnstable ? this.#committed : Math.min(this.#committed, this.#unstable.offset - 1);
  }

  /** The snapshot to send to a follower; undefined if there is none at the moment. */
  snapshot(): Snapshot | undefined {
    return this.#unstable.snapshot ?? this.#storage.snapshot();
  }

  /** Replaces the log with a snapshot from the leader. */
  restore(snapshot: Snapshot): void {
    const { index, term } = snapshot.metadata;
    this.#logger.info('log starts to restore snapshot', { index, term });
    this.#committed = index;
    this.#unstable.restore(snapshot);
  }

  /** Entries from `index` on, up to the size limit; undefined if `index` is compacted. */
  entriesFrom(index: number, maxSizeBytes: number): readonly Entry[] | undefined {
    const lastIndex = this.lastIndex();
    if (index > lastIndex) return NO_ENTRIES;
    return this.slice(index, lastIndex + 1, maxSizeBytes);
  }

  /** The index of the first configuration change up to `index` that matters and is not applied yet. */
  unappliedConfChange(index: number, matters = (_: Entry): boolean => true): number | undefined {
    const high = Math.min(index, this.lastIndex()) + 1;
    for (let low = this.#applied + 1; low < high;) {
      const page = this.slice(low, high, this.#maxApplyingBytes);
      if (page === undefined || page.length === 0) {
        throw new RaftInvariantError(`unapplied entry ${low} is not in the log`);
      }
      const change = page.find((entry) => entry.type !== EntryType.normal && matters(entry));
      if (change !== undefined) return change.index;
      low += page.length;
    }
    return undefined;
  }

  /** Entries `[low, high)`, up to the size limit but at least one; undefined if `low` is compacted. */
  slice(low: number, high: number, maxSizeBytes: number): readonly Entry[] | undefined {
    if (low > high || high > this.lastIndex() + 1) {
      throw new RaftInvariantError(`log entries [${low}, ${high}) are out of bounds`);
    }
    if (low < this.firstIndex()) return undefined;
    if (low === high) return NO_ENTRIES;
    const offset = this.#unstable.offset;
    if (low >= offset) return this.#unstable.slice(low, high, maxSizeBytes);

    const cut = Math.min(high, offset);
    const stable = this.#storage.entries(low, cut, maxSizeBytes);
    if (stable === undefined) return undefined;
    // Storage returned fewer entries than requested, so the limit is reached.
    if (high <= offset || stable.length < cut - low) return stable;
    if (maxSizeBytes === NO_LIMIT) {
      return stable.concat(this.#unstable.slice(offset, high, NO_LIMIT));
    }
    const restBytes = maxSizeBytes - entriesSizeBytes(stable);
    if (restBytes <= 0) return stable;
    const unstable = this.#unstable.slice(offset, high, restBytes);
    // A single entry may exceed the limit only if it is the first one.
    if (unstable.length === 1 && entriesSizeBytes(unstable) > restBytes) return stable;
    return stable.concat(unstable);
  }
}
