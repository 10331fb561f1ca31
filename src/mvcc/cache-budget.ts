import type { Clock } from '../base/clock.js';
import { knob } from '../base/knob.js';
import type { ValueLog } from './value-log.js';

/**
 * The minimum size of the cache. It is small enough for its records to die in V8's young
 * generation. With 2 MiB they survived until a full collection, and 200 writes a second caused one
 * every ten seconds.
 */
export const LEAST_CACHE_BYTES = knob('cache-budget.LEAST_CACHE_BYTES', 64 << 10, [0, 300, 2000]);
/**
 * After each such period, the cache shrinks by up to half if less was read from it than it holds.
 */
const REVIEW_INTERVAL_MS = knob('cache-budget.REVIEW_INTERVAL_MS', 10_000, [50, 500]);

/**
 * Sets the size of the cache for records, between {@link LEAST_CACHE_BYTES} and its ceiling. Cache
 * misses make it grow, and writes make it shrink: a member that nobody reads has no use for copies
 * of what it writes.
 */
export class CacheBudget {
  /** What was read since the last review. */
  readBytes = 0;
  readonly #log: ValueLog;
  readonly #leastBytes: number;
  readonly #mostBytes: number;
  readonly #clock: Clock;
  readonly #onShrunk: () => void;
  #cancelReview: (() => void) | undefined;
  #isClosed = false;

  constructor(log: ValueLog, mostBytes: number, clock: Clock, onShrunk: () => void) {
    this.#log = log;
    this.#leastBytes = Math.min(mostBytes, LEAST_CACHE_BYTES.value);
    log.budgetBytes = this.#leastBytes;
    this.#mostBytes = mostBytes;
    this.#clock = clock;
    this.#onShrunk = onShrunk;
  }

  /** How much more the cache may hold. */
  get leftBytes(): number {
    return this.#mostBytes - this.#log.sizeBytes;
  }

  get mostBytes(): number {
    return this.#mostBytes;
  }

  earn(bytes: number): void {
    this.#log.budgetBytes = Math.min(this.#mostBytes, this.#log.budgetBytes + bytes);
    this.readBytes += bytes;
    if (this.#cancelReview === undefined) this.#planReview();
  }

  spend(bytes: number): void {
    this.#log.budgetBytes = Math.max(this.#leastBytes, this.#log.budgetBytes - bytes);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelReview?.();
  }

  #planReview(): void {
    this.readBytes = 0;
    if (this.#isClosed || this.#log.budgetBytes === this.#leastBytes) return;
    this.#cancelReview = this.#clock.setTimeout(() => {
      this.#cancelReview = undefined;
      const { budgetBytes } = this.#log;
      this.spend(Math.max(0, Math.min(Math.floor(budgetBytes / 2), budgetBytes - this.readBytes)));
      this.#log.trim();
      this.#onShrunk();
      this.#planReview();
    }, REVIEW_INTERVAL_MS.value);
  }
}
