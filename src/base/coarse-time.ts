import { BusyInterval } from './busy-interval.js';
import type { Clock } from './clock.js';

/**
 * The current time with an error of some milliseconds, for callers that need it so often that reading the
 * clock would cost too much.
 */
export class CoarseTime {
  readonly #clock: Clock;
  readonly #ticks: BusyInterval;
  #nowMs = 0;
  #isAsked = false;

  constructor(clock: Clock, precisionMs: number) {
    this.#clock = clock;
    this.#ticks = new BusyInterval(clock, precisionMs, () => this.#tick());
  }

  nowMs(): number {
    this.#isAsked = true;
    if (!this.#ticks.isAwake) {
      this.#nowMs = this.#clock.nowMs();
      this.#ticks.wake();
    }
    return this.#nowMs;
  }

  #tick(): boolean {
    this.#nowMs = this.#clock.nowMs();
    const wasAsked = this.#isAsked;
    this.#isAsked = false;
    return wasAsked;
  }
}
