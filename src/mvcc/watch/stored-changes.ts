import type { Clock } from '../../base/clock.js';
import { knob, relate } from '../../base/knob.js';
import { Bucket } from '../../storage/backend/index.js';
import type { KeySpace } from '../key-space.js';
import { encodeMainRevision, mainOfRevisionKey } from '../revision-key.js';
import type { RecordStore } from '../types.js';

/** Scans that stay open, for watchers at different revisions. */
const MAX_SCANS = knob('stored-changes.MAX_SCANS', 4, [1, 2]);
relate('the scan in use stays open', () => MAX_SCANS.value >= 1);
/** Size of the records that a scan keeps after they were read, not counting the newest batch. */
const MAX_KEPT_BYTES = knob('stored-changes.MAX_KEPT_BYTES', 4 << 20, [0, 1000]);
/** What the two buffers of a record take in V8's heap. */
const RECORD_OVERHEAD_BYTES = 200;
/** An open scan keeps LevelDB from deleting files, so one that nobody uses is closed after this time. */
const MAX_IDLE_MS = knob('stored-changes.MAX_IDLE_MS', 250, [1]);
/**
 * A pass does not reuse a scan that is older than this. Otherwise a slow client could keep LevelDB from deleting files
 * for hours.
 */
const MAX_AGE_MS = knob('stored-changes.MAX_AGE_MS', 2000, [1, 50]);

type Batch = readonly (readonly [key: Buffer, record: Buffer])[];

export interface StoredChangesDependencies {
  readonly space: Pick<KeySpace, 'revision' | 'compactedRevision' | 'records'>;
  readonly store: Pick<RecordStore, 'scan'>;
  readonly clock: Clock;
}

/**
 * Reads the changes that are only in the record store, for watchers that catch up. A slow client's stream fills
 * repeatedly, and each time its watchers leave their pass. Opening a scan takes several turns and reads a megabyte,
 * which is too costly to repeat each time, so scans stay open for later passes. Only one pass may read at a time.
 */
export class StoredChanges {
  readonly #dependencies: StoredChangesDependencies;
  /** The open scans, most recently used last. */
  #scans: OpenScan[] = [];
  /**
   * The compacted revision when the scans were opened. A scan from before a compaction may miss a part of the compacted
   * revision.
   */
  #compactedRevision = 0;

  constructor(dependencies: StoredChangesDependencies) {
    this.#dependencies = dependencies;
  }

  /** The records from a revision on, and the first revision after them. The iteration may be ended early. */
  from(first: number): { batches: AsyncIterable<Batch>; end: number } {
    const { compactedRevision } = this.#dependencies.space;
    if (compactedRevision !== this.#compactedRevision) this.close();
    this.#compactedRevision = compactedRevision;
    const scan = this.#scans.find((open) => open.has(first)) ?? this.#open(first);
    this.#scans = [...this.#scans.filter((other) => other !== scan && !other.isClosed), scan];
    if (this.#scans.length > MAX_SCANS.value) this.#scans.shift()?.close();
    return { batches: scan.from(first), end: scan.end };
  }

  /** Whether the store can be read at a revision. */
  async isReadableFrom(first: number): Promise<boolean> {
    try {
      for await (const _batch of this.#scan(first).batches) break;
      return true;
    } catch {
      return false;
    }
  }

  /** Closes all scans. Later reads open new ones. */
  close(): void {
    for (const scan of this.#scans.splice(0)) scan.close();
  }

  #open(first: number): OpenScan {
    const { batches, end } = this.#scan(first);
    return new OpenScan({ first, end }, batches, this.#dependencies.clock);
  }

  #scan(first: number): { batches: AsyncIterable<Batch>; end: number } {
    const { space, store } = this.#dependencies;
    const end = Math.max(first, Math.min(space.records.recent.completeFrom, space.revision + 1));
    const [gte, lt] = [encodeMainRevision(first), encodeMainRevision(end)];
    return { batches: store.scan(Bucket.key, { gte, lt, isChecked: true, isUrgent: true }), end };
  }
}

/** A scan, and its last records, so that a pass can begin a little before the place where another one has stopped. */
class OpenScan {
  /** The first revision after the scan. */
  readonly end: number;
  readonly #scan: AsyncIterator<Batch>;
  readonly #clock: Clock;
  readonly #openedAtMs: number;
  readonly #kept: { readonly batch: Batch; readonly sizeBytes: number }[] = [];
  #keptBytes = 0;
  /** All records that were read from this revision on are still in `#kept`. */
  #first: number;
  /** The revision of the last record that has been read. */
  #last: number;
  /** The next batch, which is read while the last one is sent. */
  #ahead: Promise<IteratorResult<Batch>> | undefined;
  isClosed = false;
  #cancelIdleTimer = (): void => {};

  constructor(revisions: { first: number; end: number }, scan: AsyncIterable<Batch>, clock: Clock) {
    this.end = revisions.end;
    this.#first = revisions.first;
    this.#last = revisions.first - 1;
    this.#scan = scan[Symbol.asyncIterator]();
    this.#clock = clock;
    this.#openedAtMs = clock.nowMs();
  }

  /** Whether {@link from} can begin at this revision. */
  has(revision: number): boolean {
    const isInReach = revision >= this.#first && revision <= this.#last + 1;
    const isYoung = this.#clock.nowMs() - this.#openedAtMs < MAX_AGE_MS.value;
    return isInReach && revision < this.end && isYoung && !this.isClosed;
  }

  async *from(revision: number): AsyncGenerator<Batch> {
    this.#cancelIdleTimer();
    try {
      const kept = this.#kept.map(({ batch }) => batch);
      for (;;) {
        const batch = kept.shift() ?? (await this.#read());
        if (batch === undefined) return;
        if (lastRevisionOf(batch) < revision) continue;
        yield batch.slice(batch.findIndex(([key]) => mainOfRevisionKey(key) >= revision));
      }
    } catch (error) {
      this.close();
      throw error;
    } finally {
      if (!this.isClosed)
        this.#cancelIdleTimer = this.#clock.setTimeout(() => this.close(), MAX_IDLE_MS.value);
    }
  }

  close(): void {
    this.isClosed = true;
    this.#cancelIdleTimer();
    this.#kept.length = 0;
    this.#ahead = undefined;
    // All that was wanted has been read, so a failure to close concerns no watcher.
    this.#scan.return?.().catch(() => {});
  }

  async #read(): Promise<Batch | undefined> {
    const next = this.#ahead ?? this.#scan.next();
    this.#ahead = undefined;
    const { done, value: batch } = await next;
    if (done === true) return undefined;
    // Do not read ahead after the first batch: many watchers need no more, or their clients do not read.
    if (this.#kept.length > 0) {
      this.#ahead = this.#scan.next();
      // A failure is thrown when the batch is needed.
      this.#ahead.catch(() => {});
    }
    while (this.#keptBytes > MAX_KEPT_BYTES.value) {
      const oldest = this.#kept.shift();
      if (oldest === undefined) break;
      this.#keptBytes -= oldest.sizeBytes;
      this.#first = Math.max(this.#first, lastRevisionOf(oldest.batch) + 1);
    }
    let sizeBytes = 0;
    for (const [, record] of batch) sizeBytes += record.length + RECORD_OVERHEAD_BYTES;
    this.#kept.push({ batch, sizeBytes });
    this.#keptBytes += sizeBytes;
    this.#last = Math.max(this.#last, lastRevisionOf(batch));
    return batch;
  }
}

function lastRevisionOf(batch: Batch): number {
  const last = batch.at(-1);
  return last === undefined ? 0 : mainOfRevisionKey(last[0]);
}
