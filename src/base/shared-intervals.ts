/** Intervals start at multiples of this, so that intervals with matching periods are due at the same time. */
const GRID_MS = 100;
/** Timers may fire this much too early. */
const EARLY_MS = 1;
/** The maximum delay of a timer. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** The longest period up to this one that costs no wake-ups beside Raft's usual tick. */
export const onSharedGrid = (periodMs: number): number =>
  periodMs < GRID_MS ? periodMs : periodMs - (periodMs % GRID_MS);

/** The timer functions of the process or of a test. */
export interface TimerFunctions {
  nowMs(): number;
  /** Calls `callback` once; the returned function cancels it. */
  startTimer(callback: () => void, delayMs: number): () => void;
}

interface Interval {
  readonly callback: () => void;
  readonly periodMs: number;
  dueMs: number;
}

/**
 * Runs several intervals with a single timer. A server has a dozen of them; with separate timers, an idle
 * machine would wake up much more often.
 *
 * The first call comes up to {@link GRID_MS} later than one period, the following ones exactly one period
 * apart. Calls that are missed because the process was blocked are skipped.
 */
export class SharedIntervals {
  readonly #timers: TimerFunctions;
  readonly #intervals = new Set<Interval>();
  #cancelTimer: (() => void) | undefined;
  #wakeMs = Number.POSITIVE_INFINITY;

  constructor(timers: TimerFunctions) {
    this.#timers = timers;
  }

  /** Calls `callback` every `periodMs`, at least 1; the returned function cancels it (idempotent). */
  add(callback: () => void, periodMs: number): () => void {
    const gridMs = periodMs < GRID_MS ? 1 : GRID_MS;
    const dueMs = Math.ceil((this.#timers.nowMs() + periodMs) / gridMs) * gridMs;
    const interval: Interval = { callback, periodMs, dueMs };
    this.#intervals.add(interval);
    this.#wakeAt(dueMs);
    return () => {
      this.#intervals.delete(interval);
      if (this.#intervals.size === 0) this.#rest();
    };
  }

  #wakeAt(dueMs: number): void {
    if (dueMs >= this.#wakeMs) return;
    this.#cancelTimer?.();
    this.#wakeMs = dueMs;
    const delayMs = Math.min(Math.max(1, dueMs - this.#timers.nowMs()), MAX_DELAY_MS);
    this.#cancelTimer = this.#timers.startTimer(() => this.#wake(), delayMs);
  }

  #rest(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#wakeMs = Number.POSITIVE_INFINITY;
  }

  #wake(): void {
    this.#rest();
    const nowMs = this.#timers.nowMs() + EARLY_MS;
    try {
      for (const interval of this.#intervals) {
        if (interval.dueMs > nowMs) continue;
        const periods = Math.floor((nowMs - interval.dueMs) / interval.periodMs) + 1;
        interval.dueMs += periods * interval.periodMs;
        interval.callback();
      }
    } finally {
      // An error in one callback must not stop the other intervals.
      let nextMs = Number.POSITIVE_INFINITY;
      for (const { dueMs } of this.#intervals) nextMs = Math.min(nextMs, dueMs);
      if (nextMs < Number.POSITIVE_INFINITY) this.#wakeAt(nextMs);
    }
  }
}
