import type { Clock } from '../../src/base/clock.js';
import type { Scheduler } from './scheduler.js';

/** One turn of the event loop takes at least this: else a loop of turns would last for ever in no time. */
const TURN_MS = 0.01;

/** The clock of a machine, whose date may be set. */
export interface MachineClock {
  /** How fast it goes; 1 is right. */
  readonly rate: number;
  /** What it says the date was at the beginning of the simulation. */
  unixOriginMs: number;
}

/**
 * One run of a member's process, and its clock. Deferred work happens only while the process is alive, and
 * waits while it stands still.
 */
export class Life implements Clock {
  /** How long a turn takes. In a busy process it is longer, so several requests arrive during each. */
  turnMs = TURN_MS;
  readonly #clock: MachineClock;
  readonly #scheduler: Scheduler;
  #isAlive = true;
  #isHeld = false;
  #held: (() => void)[] = [];
  /** What other members have sent. */
  #heldMessages: (() => void)[] = [];
  readonly #timers = new Set<{ readonly callback: () => void; readonly delayMs: number }>();
  readonly #atEnd = new Set<() => void>();

  constructor(clock: MachineClock, scheduler: Scheduler) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** Describes the timers that are set. */
  get timers(): string[] {
    return [...this.#timers].map(({ callback, delayMs }) => `${delayMs} ms: ${callback}`);
  }

  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** The process is gone: nothing of it happens any more. */
  end(): void {
    if (!this.#isAlive) return;
    this.#isAlive = false;
    this.#held = [];
    this.#heldMessages = [];
    for (const run of this.#atEnd) run();
    this.#atEnd.clear();
  }

  /** Calls back when the process is gone, unless that was taken back. */
  atEnd(run: () => void): () => void {
    this.#atEnd.add(run);
    return () => this.#atEnd.delete(run);
  }

  /** The process stands still, as by SIGSTOP. */
  hold(): void {
    this.#isHeld = true;
  }

  /**
   * Everything that has waited happens now, what other members have sent last: a process may read its connections
   * in any order, and this one lets it believe for longest that nothing has changed.
   */
  goOn(): void {
    this.#isHeld = false;
    const held = [...this.#held, ...this.#heldMessages];
    this.#held = [];
    this.#heldMessages = [];
    for (const run of held) this.later(0, run);
  }

  /** Calls back after so many ms of true time: for what comes from outside of the process. */
  later(delayMs: number, run: () => void): () => void {
    return this.#scheduler.after(delayMs, () => {
      if (this.#isHeld) this.#held.push(run);
      else if (this.#isAlive) run();
    });
  }

  /** A message of another member arrives: at once, unless the process stands still or is gone. */
  meet(run: () => void): void {
    if (this.#isHeld) this.#heldMessages.push(run);
    else if (this.#isAlive) run();
  }

  nowMs(): number {
    return this.#scheduler.nowMs * this.#clock.rate;
  }

  unixMs(): number {
    return Math.floor(this.#clock.unixOriginMs + this.nowMs());
  }

  /** What runs takes no time of its own. */
  idleMs(): number {
    return this.nowMs();
  }

  setTimeout(callback: () => void, delayMs: number): () => void {
    return this.#setTimer(callback, delayMs, callback);
  }

  #setTimer(run: () => void, delayMs: number, callback: () => void): () => void {
    const timer = { callback, delayMs };
    this.#timers.add(timer);
    // It may be cancelled after it became due, while the process stood still.
    const cancel = this.later(delayMs / this.#clock.rate, () => {
      if (this.#timers.delete(timer)) run();
    });
    return () => {
      this.#timers.delete(timer);
      cancel();
    };
  }

  setInterval(callback: () => void, periodMs: number): () => void {
    let cancel = (): void => {};
    const arm = (): void => {
      cancel = this.#setTimer(
        () => {
          arm();
          callback();
        },
        periodMs,
        callback,
      );
    };
    arm();
    return () => cancel();
  }

  setImmediate(callback: () => void): void {
    const { turns } = this.#scheduler;
    turns.set(this, (turns.get(this) ?? 0) + 1);
    this.later(this.turnMs, callback);
  }
}
