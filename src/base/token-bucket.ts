/** Limits the number of events at once, and the average rate per second. */
export class TokenBucket {
  #burst: number;
  readonly #perMs: number;
  #tokens: number;
  #refilledAtMs: number;

  constructor(burst: number, perSecond: number, nowMs: number) {
    this.#burst = burst;
    this.#perMs = perSecond / 1000;
    this.#tokens = burst;
    this.#refilledAtMs = nowMs;
  }

  /** As of the last refill; negative after more was spent than there was. */
  get tokens(): number {
    return this.#tokens;
  }

  /** Takes one token; returns false if there is none. Reads the clock only when the bucket is empty. */
  take(nowMs: () => number): boolean {
    if (!this.hasToken(nowMs)) return false;
    this.#tokens -= 1;
    return true;
  }

  /** Whether a token is available. */
  hasToken(nowMs: () => number): boolean {
    if (this.#tokens < 1) this.refill(nowMs());
    return this.#tokens >= 1;
  }

  /** Removes tokens for work that is already done, possibly more than there are. */
  spend(tokens: number, maxDebt = Number.POSITIVE_INFINITY): void {
    this.#tokens = Math.max(-maxDebt, this.#tokens - tokens);
  }

  /** Adds tokens for useful work. */
  earn(tokens: number): void {
    this.#tokens = Math.min(this.#burst, this.#tokens + tokens);
  }

  /** Allows more events at once than before, and grants the difference. Lower values change nothing. */
  raiseBurst(burst: number): void {
    if (burst <= this.#burst) return;
    this.#tokens += burst - this.#burst;
    this.#burst = burst;
  }

  /** Adds what the time since the last refill has earned. */
  refill(nowMs: number): void {
    this.earn((nowMs - this.#refilledAtMs) * this.#perMs);
    this.#refilledAtMs = nowMs;
  }
}
