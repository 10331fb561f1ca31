import type { Clock } from '../../base/clock.js';

/** After a snapshot was stored, the log is kept until its receiver has made no progress for this long. */
const HOLD_AFTER_MS = 10 * 60_000;
/**
 * Maximum duration of a hold, however slow the transfer is. A store of 30 GB takes a quarter of an hour or more. The
 * disk space of the held entries has its own limit.
 */
export const MAX_HOLD_MS = 2 * 60 * 60_000;

interface Hold {
  readonly index: number;
  readonly positionOf: () => number | undefined;
}

/**
 * Keeps the log entries that a member needs after a snapshot that is being sent to it. Each hold ends
 * automatically after some time.
 */
export class LogHolds {
  readonly #clock: Clock;
  readonly #holds = new Set<Hold>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Keeps the entries after `index`, except those that the member already has according to `positionOf`. The returned
   * function ends the hold: at once, or if `keep` is set, when the member stands still for ten minutes. Idempotent.
   */
  hold(index: number, positionOf: Hold['positionOf'] = () => undefined): (keep: boolean) => void {
    const hold = { index, positionOf };
    this.#holds.add(hold);
    const end = (): void => void this.#holds.delete(hold);
    const cancelLimit = this.#clock.setTimeout(end, MAX_HOLD_MS);
    const endNow = (): void => {
      cancelLimit();
      end();
    };
    const endUnlessMoved = (): void => {
      const position = Math.max(index, positionOf() ?? 0);
      this.#clock.setTimeout(() => {
        if (this.#holds.has(hold) && (positionOf() ?? 0) > position) endUnlessMoved();
        else endNow();
      }, HOLD_AFTER_MS);
    };
    let isReleased = false;
    return (keep) => {
      if (isReleased) return;
      isReleased = true;
      if (keep) endUnlessMoved();
      else endNow();
    };
  }

  /** The log must keep the entries after this one; undefined: there are no holds. */
  get lowest(): number | undefined {
    if (this.#holds.size === 0) return undefined;
    const needed = [...this.#holds].map(({ index, positionOf }) =>
      Math.max(index, positionOf() ?? index),
    );
    return Math.min(...needed);
  }
}
