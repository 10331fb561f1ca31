import type { Clock } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import { mainOfRevisionKey } from '../revision-key.js';

/** Size of the records that are kept after they were read, not counting the newest batch. */
const MAX_KEPT_BYTES = knob('stored-changes.MAX_KEPT_BYTES', 8 << 20, [0, 1000]);
/** What the two buffers of a record take in V8's heap. */
const RECORD_OVERHEAD_BYTES = 200;
/** An open scan keeps LevelDB from deleting files, so one that nobody uses is closed after this time. */
const MAX_IDLE_MS = knob('stored-changes.MAX_IDLE_MS', 250, [1]);

type Batch = readonly (readonly [key: Buffer, record: Buffer])[];

/**
 * One scan of the record store that serves several passes. A stream is full again and again, and each time its watchers
 * leave their pass. Opening a scan takes several turns and reads a megabyte, which is too much for each of these steps.
 * Only one pass may read at a time.
 */
export class StoredChanges {
  /** The first revision after the scan. */
  readonly end: number;
  readonly #scan: AsyncIterator<Batch>;
  readonly #clock: Clock;
  readonly #kept: { readonly batch: Batch; readonly sizeBytes: number }[] = [];
  #keptBytes = 0;
  /** From this revision on, all that has been read is kept. */
  #first: number;
  /** The revision of the last record that has been read. */
  #last: number;
  #isClosed = false;
  #cancelIdleTimer = (): void => {};

  constructor(revisions: { first: number; end: number }, scan: AsyncIterable<Batch>, clock: Clock) {
    this.end = revisions.end;
    this.#first = revisions.first;
    this.#last = revisions.first - 1;
    this.#scan = scan[Symbol.asyncIterator]();
    this.#clock = clock;
  }

  /** Whether {@link from} can begin at this revision. */
  has(revision: number): boolean {
    const isInReach = revision >= this.#first && revision <= this.#last + 1;
    return isInReach && revision < this.end && !this.#isClosed;
  }

  /** The records from a revision on. The iteration may be ended early. */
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
      if (!this.#isClosed)
        this.#cancelIdleTimer = this.#clock.setTimeout(() => this.close(), MAX_IDLE_MS.value);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelIdleTimer();
    this.#kept.length = 0;
    // All that was wanted has been read, so a failure to close concerns no watcher.
    this.#scan.return?.().catch(() => {});
  }

  async #read(): Promise<Batch | undefined> {
    const { done, value: batch } = await this.#scan.next();
    if (done === true) return undefined;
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
