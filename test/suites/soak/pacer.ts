import { setTimeout as delay } from 'node:timers/promises';

/** Keeps a total that only grows below a rate. */
export class Pacer {
  readonly #perMs: number;
  readonly #creditMs: number;
  #total = 0;
  #dueMs = performance.now();

  /** After a pause, what `creditMs` allow may be used at once. */
  constructor(perSecond: number, creditMs: number) {
    this.#perMs = perSecond / 1000;
    this.#creditMs = creditMs;
  }

  async pace(total: number): Promise<void> {
    const nowMs = performance.now();
    this.#dueMs = Math.max(this.#dueMs, nowMs - this.#creditMs);
    this.#dueMs += (total - this.#total) / this.#perMs;
    this.#total = total;
    if (this.#dueMs > nowMs) await delay(Math.min(this.#dueMs - nowMs, 1000));
  }
}
