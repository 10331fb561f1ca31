import { AcceptHold } from './accept-hold.js';
import { SharedIntervals } from './shared-intervals.js';

/**
 * Time as a dependency. All code that waits or measures time takes a Clock, so that the simulation can run it
 * in virtual time.
 */
export interface Clock {
  /** Monotonic milliseconds, for durations and deadlines; the origin is arbitrary. */
  nowMs(): number;
  /** Milliseconds since the Unix epoch, for time stamps that leave the process. */
  unixMs(): number;
  /** Total time that the process's event loop has been idle, in milliseconds. */
  idleMs(): number;
  /** Calls `callback` once after `delayMs`; the returned function cancels it (idempotent). */
  setTimeout(callback: () => void, delayMs: number): () => void;
  /** Calls `callback` every `periodMs`; the returned function cancels it (idempotent). */
  setInterval(callback: () => void, periodMs: number): () => void;
  /** Calls `callback` in a later turn of the event loop, after pending I/O. */
  setImmediate(callback: () => void): void;
}

// Keep the original functions. If a test later replaces them with fake timers, a server in the same process
// is not affected.
const { setTimeout, clearTimeout, setImmediate, performance } = globalThis;

/** There is one for the process, because all its listeners and clocks share one event loop. */
export const acceptHold = new AcceptHold({
  nowMs: performance.now.bind(performance),
  setImmediate: (callback) => void setImmediate(callback),
});

/** With longer delays, Node's timers fire at once. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** Waits for more than 24 days with several timers, one after the other. */
export function startLongTimer(
  startTimer: Clock['setTimeout'],
  callback: () => void,
  delayMs: number,
): () => void {
  const goOn = (): void => {
    cancel = startTimer(callback, delayMs - MAX_DELAY_MS);
  };
  let cancel = startTimer(goOn, MAX_DELAY_MS);
  return () => cancel();
}

/** A clock with the process's timers, which keep the process alive unless `isBackground`. */
function processClock(isBackground: boolean): Clock {
  const nowMs = performance.now.bind(performance);
  const startTimer = (callback: () => void, delayMs: number): (() => void) => {
    if (delayMs > MAX_DELAY_MS) return startLongTimer(startTimer, callback, delayMs);
    const timer = setTimeout(callback, delayMs);
    if (isBackground) timer.unref();
    return () => clearTimeout(timer);
  };
  const intervals = new SharedIntervals({ nowMs, startTimer });
  return {
    nowMs,
    unixMs: Date.now,
    // Bun lacks the function. Background work then takes the share that it gets on a busy server.
    idleMs: () => performance.eventLoopUtilization?.().idle ?? 0,
    setTimeout: startTimer,
    setInterval: (callback, periodMs) => intervals.add(callback, periodMs),
    setImmediate: (callback) => acceptHold.setImmediate(callback),
  };
}

/** Resolves after `durationMs`. If the clock is a `Scope`, it rejects when that closes. */
export function sleep(
  clock: Pick<Clock, 'setTimeout'> & { sleep?(durationMs: number): Promise<void> },
  durationMs: number,
): Promise<void> {
  if (clock.sleep !== undefined) return clock.sleep(durationMs);
  return new Promise((resolve) => {
    clock.setTimeout(resolve, durationMs);
  });
}

/** Resolves in a later turn of the event loop. */
export function nextTurn(clock: Pick<Clock, 'setImmediate'>): Promise<void> {
  return new Promise((resolve) => clock.setImmediate(resolve));
}

/** The process's own clock. Its timers keep the process alive, so their owner must cancel them. */
export const systemClock: Clock = processClock(false);

/** The same clock, with timers that do not keep the process alive. */
export const backgroundClock: Clock = processClock(true);
