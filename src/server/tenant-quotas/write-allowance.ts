import type { Clock } from '../../base/clock.js';

/** Limit of the delay after many writes at once, such as a delete of thousands of keys. */
const MAX_DEBT_SECONDS = 10;

/**
 * Limits a rate of writes. The writes that were allowed within the last second but not used can be made at
 * once.
 */
export class WriteAllowance {
  readonly #perSecond: number;
  readonly #clock: Clock;
  #left: number;
  #countedMs: number;

  constructor(perSecond: number, clock: Clock) {
    this.#perSecond = perSecond;
    this.#clock = clock;
    this.#left = perSecond;
    this.#countedMs = clock.nowMs();
  }

  /** Whether another write is allowed now. */
  get isLeft(): boolean {
    if (this.#perSecond === Number.POSITIVE_INFINITY) return true;
    const nowMs = this.#clock.nowMs();
    const earned = ((nowMs - this.#countedMs) / 1000) * this.#perSecond;
    this.#countedMs = nowMs;
    this.#left = Math.min(this.#left + earned, Math.max(1, this.#perSecond));
    return this.#perSecond > 0 && this.#left >= 1;
  }

  /** Counts keys that were written. */
  used(writes: number): void {
    if (this.#perSecond === Number.POSITIVE_INFINITY) return;
    this.#left = Math.max(this.#left - writes, -MAX_DEBT_SECONDS * this.#perSecond);
  }
}
