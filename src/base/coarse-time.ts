import { BusyInterval } from './busy-interval.js';
import type { Clock } from './clock.js';
import { knob } from './knob.js';

/** With fewer questions in a period, waking up for it costs more than reading the clock for each. */
export const MIN_QUESTIONS = knob('coarse-time.MIN_QUESTIONS', 200, [2]);

/**
 * The current time with an error of some milliseconds, for callers that need it so often that reading the
 * clock would cost too much. It is exact while they do not.
 */
export class CoarseTime {
  readonly #clock: Clock;
  readonly #precisionMs: number;
  readonly #ticks: BusyInterval;
  /** When the present period began. */
  #nowMs = 0;
  #questions = 0;

  constructor(clock: Clock, precisionMs: number) {
    this.#clock = clock;
    this.#precisionMs = precisionMs;
    this.#ticks = new BusyInterval(clock, precisionMs, () => this.#tick());
  }

  nowMs(): number {
    this.#questions++;
    if (this.#ticks.isAwake) return this.#nowMs;
    const nowMs = this.#clock.nowMs();
    const isOver =
      this.#questions >= MIN_QUESTIONS.value || nowMs - this.#nowMs >= this.#precisionMs;
    if (!isOver || !this.#tick()) return nowMs;
    this.#ticks.wake();
    return this.#nowMs;
  }

  /** Begins a period; returns whether the last one was busy. */
  #tick(): boolean {
    const wasBusy = this.#questions >= MIN_QUESTIONS.value;
    this.#nowMs = this.#clock.nowMs();
    this.#questions = 0;
    return wasBusy;
  }
}
