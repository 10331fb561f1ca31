import type { Clock } from '../../base/clock.js';

/** After a snapshot was stored, the log is kept until its receiver has made no progress for this long. */
const RETAIN_AFTER_MS = 10 * 60_000;
/**
 * Maximum duration of a claim, however slow the transfer is. A store of 30 GB takes a quarter of an hour or more. The
 * disk space of the retained entries has its own limit.
 */
export const MAX_RETENTION_MS = 2 * 60 * 60_000;

interface Claim {
  readonly index: number;
  readonly positionOf: () => number | undefined;
}

/**
 * Keeps the log entries that a member needs after a snapshot that is being sent to it. Each claim ends
 * automatically after some time.
 */
export class LogRetention {
  readonly #clock: Clock;
  readonly #claims = new Set<Claim>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Keeps the entries after `index`, except those that the member already has according to `positionOf`. The returned
   * function ends the claim: at once, or if `keep` is set, when the member stands still for ten minutes. Idempotent.
   */
  retain(
    index: number,
    positionOf: Claim['positionOf'] = () => undefined,
  ): (keep: boolean) => void {
    const claim = { index, positionOf };
    this.#claims.add(claim);
    const end = (): void => void this.#claims.delete(claim);
    const cancelLimit = this.#clock.setTimeout(end, MAX_RETENTION_MS);
    const endNow = (): void => {
      cancelLimit();
      end();
    };
    const endUnlessMoved = (): void => {
      const position = Math.max(index, positionOf() ?? 0);
      this.#clock.setTimeout(() => {
        if (this.#claims.has(claim) && (positionOf() ?? 0) > position) endUnlessMoved();
        else endNow();
      }, RETAIN_AFTER_MS);
    };
    let isReleased = false;
    return (keep) => {
      if (isReleased) return;
      isReleased = true;
      if (keep) endUnlessMoved();
      else endNow();
    };
  }

  /** The log must keep the entries after this one; undefined: there are no claims. */
  get lowest(): number | undefined {
    if (this.#claims.size === 0) return undefined;
    const needed = [...this.#claims].map(({ index, positionOf }) =>
      Math.max(index, positionOf() ?? index),
    );
    return Math.min(...needed);
  }
}
