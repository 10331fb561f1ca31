import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { fittingCount } from '../entry-size.js';
import { RaftInvariantError } from '../errors.js';
import type { Entry, EntryId, Snapshot } from '../types.js';

/** Minimum number of written entries in the array before it is trimmed. */
const MIN_TRIM = knob('unstable.MIN_TRIM', 64, [1]);

/**
 * The part of the log that is not known to be in stable storage: possibly a snapshot from the leader, then
 * entries from `offset` on. Entries stay here until their write is confirmed, so that reads find them.
 * `offset` may be lower than the storage's last index; the next write then replaces the entries there.
 *
 * Written entries are removed by moving a start position in the array, so a confirmation costs O(batch) even
 * if many entries are waiting.
 */
export class UnstableLog {
  readonly #logger: Logger;
  #snapshot: Snapshot | undefined;
  #snapshotInProgress = false;
  #entries: Entry[] = [];
  #head = 0;
  #offset: number;
  /** The index after the last entry passed to storage; at least `#offset`. */
  #offsetInProgress: number;

  /** `offset` is the index after the last one in storage. */
  constructor(offset: number, logger: Logger) {
    this.#offset = offset;
    this.#offsetInProgress = offset;
    this.#logger = logger;
  }

  get offset(): number {
    return this.#offset;
  }

  /** The index after the last entry passed to storage. */
  get offsetInProgress(): number {
    return this.#offsetInProgress;
  }

  get snapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  /** Number of entries here, including those being written. */
  get length(): number {
    return this.#entries.length - this.#head;
  }

  /** The last index; undefined if there is neither an entry nor a snapshot. */
  lastIndex(): number | undefined {
    if (this.length > 0) return this.#offset + this.length - 1;
    return this.#snapshot?.metadata.index;
  }

  /** The term at `index`, if the entry is here. */
  term(index: number): number | undefined {
    if (index >= this.#offset) return this.#entries[this.#position(index)]?.term;
    const metadata = this.#snapshot?.metadata;
    return metadata?.index === index ? metadata.term : undefined;
  }

  /** Whether there are entries that were not passed to storage yet. */
  get hasNextEntries(): boolean {
    return this.#offset + this.length > this.#offsetInProgress;
  }

  /** The entries that were not passed to storage yet. */
  nextEntries(): readonly Entry[] {
    return this.#entries.slice(this.#position(this.#offsetInProgress));
  }

  /** The snapshot, unless it was already passed to storage. */
  nextSnapshot(): Snapshot | undefined {
    return this.#snapshotInProgress ? undefined : this.#snapshot;
  }

  /** Records that everything was passed to storage. */
  acceptInProgress(): void {
    this.#offsetInProgress = this.#offset + this.length;
    if (this.#snapshot !== undefined) this.#snapshotInProgress = true;
  }

  /**
   * Removes the entries up to `id`, which are stable now. Does nothing if the entry at this index is a
   * different one, because it was replaced while the old one was being written. The caller guarantees that no
   * write in progress can still overwrite these entries (see `storageAppendResponse` in ready.ts).
   */
  stableTo(id: EntryId): void {
    const term = id.index < this.#offset ? undefined : this.term(id.index);
    if (term !== id.term) {
      const { index } = id;
      this.#logger.debug('stable entry is not in the unstable log', { index, term: id.term });
      return;
    }
    this.#head += id.index + 1 - this.#offset;
    this.#offset = id.index + 1;
    this.#offsetInProgress = Math.max(this.#offsetInProgress, this.#offset);
    if (this.length === 0) {
      this.#entries = [];
      this.#head = 0;
    } else if (this.#head >= MIN_TRIM.value && 2 * this.#head >= this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Removes the snapshot if it is the one at `index`: it is stable and applied now. */
  stableSnapshotTo(index: number): void {
    if (this.#snapshot?.metadata.index !== index) return;
    this.#snapshot = undefined;
    this.#snapshotInProgress = false;
  }

  /** Replaces everything with a snapshot. */
  restore(snapshot: Snapshot): void {
    this.#snapshot = snapshot;
    this.#snapshotInProgress = false;
    this.#entries = [];
    this.#head = 0;
    this.#offset = snapshot.metadata.index + 1;
    this.#offsetInProgress = this.#offset;
  }

  /** Appends consecutive entries; replaces existing ones from the first of their indexes on. */
  truncateAndAppend(entries: readonly Entry[]): void {
    const from = (entries[0] as Entry).index;
    const end = this.#offset + this.length;
    if (from > end) throw new RaftInvariantError(`gap in the log: ${end} to ${from}`);
    if (from <= this.#offset && from !== end) {
      this.#logger.info('replace the unstable entries', { from });
      this.#entries = [];
      this.#head = 0;
      this.#offset = from;
      this.#offsetInProgress = from;
    } else if (from < end) {
      this.#logger.info('truncate the unstable entries', { from });
      this.#entries.length = this.#position(from);
      this.#offsetInProgress = Math.min(this.#offsetInProgress, from);
    }
    for (const entry of entries) this.#entries.push(entry);
  }

  /** Entries `[low, high)`, which must all be here: as many as fit into `maxSizeBytes`, but at least one. */
  slice(low: number, high: number, maxSizeBytes: number): readonly Entry[] {
    if (low > high || low < this.#offset || high > this.#offset + this.length) {
      throw new RaftInvariantError(`unstable entries [${low}, ${high}) are out of bounds`);
    }
    const start = this.#position(low);
    const count = fittingCount(this.#entries, start, this.#position(high), maxSizeBytes);
    return this.#entries.slice(start, start + count);
  }

  #position(index: number): number {
    return this.#head + index - this.#offset;
  }
}
