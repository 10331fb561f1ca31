import type { Clock } from '../../../base/clock.js';
import { TokenBucket } from '../../../base/token-bucket.js';

/** Limit of the delay after many writes at once, such as a delete of thousands of keys. */
const MAX_DEBT_SECONDS = 10;

/**
 * Limits a rate of writes. The writes that were allowed within the last second but not used can be made at
 * once.
 */
export class WriteAllowance {
  readonly #perSecond: number;
  readonly #clock: Clock;
  readonly #left: TokenBucket;

  constructor(perSecond: number, clock: Clock) {
    this.#perSecond = perSecond;
    this.#clock = clock;
    this.#left = new TokenBucket(Math.max(1, perSecond), perSecond, clock.nowMs());
  }

  /** Whether another write is allowed now. */
  get isLeft(): boolean {
    if (this.#perSecond === Number.POSITIVE_INFINITY) return true;
    this.#left.refill(this.#clock.nowMs());
    return this.#perSecond > 0 && this.#left.tokens >= 1;
  }

  /** Counts keys that were written. */
  used(writes: number): void {
    this.#left.spend(writes, MAX_DEBT_SECONDS * this.#perSecond);
  }
}
