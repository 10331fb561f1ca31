import type { Clock } from '../../base/clock.js';

/**
 * An object that a {@link TimerWheel} can call. The wheel stores its data in the entry itself, so that a
 * timer per request allocates no memory. The initial values are 0, {@link TIMER_IDLE}, null and null.
 */
export interface TimerEntry {
  timerTick: number;
  /** The slot of the entry; negative if it is in none. */
  timerSlot: number;
  timerPrevious: TimerEntry | null;
  timerNext: TimerEntry | null;
  onTimer(): void;
}

/** The slot of an entry that is not scheduled. */
export const TIMER_IDLE = -1;
const EXPIRED = -2;
const SLOTS = 512;

/** A timer that calls a function. */
export class Timer implements TimerEntry {
  timerTick = 0;
  timerSlot = TIMER_IDLE;
  timerPrevious: TimerEntry | null = null;
  timerNext: TimerEntry | null = null;
  readonly #callback: () => void;

  constructor(callback: () => void) {
    this.#callback = callback;
  }

  onTimer(): void {
    this.#callback();
  }
}

/** If more ticks than this are due at once, the process was paused. */
const USUAL_TICKS_AT_ONCE = 2;

export interface TimerWheelOptions {
  readonly tickMs: number;
  /**
   * Whether time in which the process was paused does not count. Data that arrived meanwhile is read only
   * afterwards, so timeouts would otherwise affect clients that were in time.
   */
  readonly skipsPauses?: boolean;
}

/**
 * A hashed timer wheel (Varghese and Lauck, scheme 6): scheduling and cancelling take O(1), and all entries
 * share one system timer. Entries are never called early, and late by less than one tick plus the delay of
 * the event loop.
 *
 * Calls end long before their deadlines, so the system timer is set for the earliest entry and left alone when that
 * is cancelled. Only a wheel that skips pauses wakes at every tick while it has entries: that is how it sees them.
 */
export class TimerWheel {
  readonly #tickMs: number;
  readonly #clock: Clock;
  readonly #skipsPauses: boolean;
  #originMs: number;
  readonly #slots: (TimerEntry | null)[] = new Array<TimerEntry | null>(SLOTS).fill(null);
  #currentTick = 0;
  #count = 0;
  #stopTicking: (() => void) | undefined;
  /** The tick for which the system timer is set, unless it runs at every tick. */
  #wakeTick = Number.POSITIVE_INFINITY;

  constructor(options: TimerWheelOptions, dependencies: { readonly clock: Clock }) {
    this.#tickMs = options.tickMs;
    this.#skipsPauses = options.skipsPauses === true;
    this.#clock = dependencies.clock;
    this.#originMs = this.#clock.nowMs();
  }

  /** Calls the entry once after `delayMs` (up to about 2^53); replaces an earlier schedule. */
  schedule(entry: TimerEntry, delayMs: number): void {
    this.cancel(entry);
    const sinceOriginMs = this.#clock.nowMs() - this.#originMs;
    if (this.#count === 0) this.#currentTick = Math.floor(sinceOriginMs / this.#tickMs);
    const tick = Math.ceil((sinceOriginMs + delayMs) / this.#tickMs);
    entry.timerTick = Math.max(tick, this.#currentTick + 1);
    const slot = entry.timerTick % SLOTS;
    const head = this.#slots[slot] ?? null;
    entry.timerSlot = slot;
    entry.timerPrevious = null;
    entry.timerNext = head;
    if (head !== null) head.timerPrevious = entry;
    this.#slots[slot] = entry;
    this.#count += 1;
    if (this.#skipsPauses) {
      this.#stopTicking ??= this.#clock.setInterval(() => this.#tick(), this.#tickMs);
    } else if (entry.timerTick < this.#wakeTick) this.#wakeAt(entry.timerTick);
  }

  /** Does nothing if the entry is not scheduled. */
  cancel(entry: TimerEntry): void {
    if (entry.timerSlot >= 0) this.#unlink(entry);
    entry.timerSlot = TIMER_IDLE;
    if (this.#count === 0 && this.#skipsPauses) this.close();
  }

  /** Stops the system timer; scheduled entries will not be called. */
  close(): void {
    this.#stopTicking?.();
    this.#stopTicking = undefined;
    this.#wakeTick = Number.POSITIVE_INFINITY;
  }

  #wakeAt(tick: number): void {
    this.close();
    this.#wakeTick = tick;
    const delayMs = this.#originMs + tick * this.#tickMs - this.#clock.nowMs();
    this.#stopTicking = this.#clock.setTimeout(() => this.#tick(), Math.max(1, Math.ceil(delayMs)));
  }

  /** The first tick whose slot has an entry, which may be due only in a later round. There must be one. */
  #nextUsedTick(): number {
    let tick = this.#currentTick + 1;
    while (this.#slots[tick % SLOTS] === null) tick++;
    return tick;
  }

  #unlink(entry: TimerEntry): void {
    const { timerPrevious, timerNext } = entry;
    if (timerPrevious === null) this.#slots[entry.timerSlot] = timerNext;
    else timerPrevious.timerNext = timerNext;
    if (timerNext !== null) timerNext.timerPrevious = timerPrevious;
    entry.timerPrevious = null;
    entry.timerNext = null;
    this.#count -= 1;
  }

  /** The tick that corresponds to the current time. */
  #dueTick(): number {
    const tick = Math.floor((this.#clock.nowMs() - this.#originMs) / this.#tickMs);
    const skipped = tick - this.#currentTick - USUAL_TICKS_AT_ONCE;
    if (!this.#skipsPauses || skipped <= 0) return tick;
    this.#originMs += skipped * this.#tickMs;
    return tick - skipped;
  }

  #tick(): void {
    const target = this.#dueTick();
    const expired: TimerEntry[] = [];
    const lastSlotTick = Math.min(target, this.#currentTick + SLOTS);
    for (let tick = this.#currentTick + 1; tick <= lastSlotTick; tick++) {
      let entry = this.#slots[tick % SLOTS] ?? null;
      while (entry !== null) {
        const next: TimerEntry | null = entry.timerNext;
        if (entry.timerTick <= target) {
          this.#unlink(entry);
          entry.timerSlot = EXPIRED;
          expired.push(entry);
        }
        entry = next;
      }
    }
    this.#currentTick = Math.max(target, this.#currentTick);
    if (this.#count === 0) this.close();
    else if (!this.#skipsPauses) this.#wakeAt(this.#nextUsedTick());
    // An earlier callback may have cancelled or rescheduled this entry; then it is no longer marked.
    for (const entry of expired) {
      if (entry.timerSlot !== EXPIRED) continue;
      entry.timerSlot = TIMER_IDLE;
      entry.onTimer();
    }
  }
}
