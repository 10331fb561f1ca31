/** Determines the size of the store on disk. */

import type { Clock } from '../../base/clock.js';
import type { Database } from './database.js';

const PAGE_BYTES = 4096;
/** A bbolt file has at least four pages. */
const MIN_PAGES = 4;
const STALE_AFTER_MS = 1000;

/**
 * The size reported by the database. It is measured at most once a second, and never during a request. In
 * between, new records are added at once, so that the quota is respected.
 */
export class SizeEstimate {
  readonly #database: Pick<Database, 'sizeBytes'>;
  readonly #clock: Clock;
  #measuredBytes = 0;
  #addedBytes = 0;
  #measuredAtMs = Number.NEGATIVE_INFINITY;
  #measuring: Promise<void> | undefined;

  constructor(database: Pick<Database, 'sizeBytes'>, clock: Clock) {
    this.#database = database;
    this.#clock = clock;
  }

  /** Counts a record that was put. */
  add(sizeBytes: number): void {
    this.#addedBytes += sizeBytes;
  }

  get sizeBytes(): number {
    const pages = Math.ceil((this.#measuredBytes + this.#addedBytes) / PAGE_BYTES);
    return Math.max(pages, MIN_PAGES) * PAGE_BYTES;
  }

  /** Measures the size unless that was done within the last second. `unflushedBytes` are not on disk yet. */
  refreshIfStale(unflushedBytes: number): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#measuredAtMs < STALE_AFTER_MS) return;
    // A failed measurement can be ignored: the next one follows soon, and a broken store shows in its writes.
    this.refresh(unflushedBytes).catch(() => {});
  }

  /** Measures now, or waits for the measurement in progress. */
  refresh(unflushedBytes: number): Promise<void> {
    this.#measuring ??= this.#measure(unflushedBytes).finally(() => {
      this.#measuring = undefined;
    });
    return this.#measuring;
  }

  async #measure(unflushedBytes: number): Promise<void> {
    this.#measuredAtMs = this.#clock.nowMs();
    const addedBefore = this.#addedBytes;
    this.#measuredBytes = await this.#database.sizeBytes();
    this.#addedBytes += unflushedBytes - addedBefore;
  }
}
