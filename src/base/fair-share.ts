import type { Clock } from './clock.js';
import { knob } from './knob.js';
import { TokenBucket } from './token-bucket.js';

/**
 * A burst of this length is never throttled: an API server that starts lists everything, and should
 * not wait.
 */
const BURST_MS = knob('fair-share.BURST_MS', 500, [0]);
/** The share of the time that one kind of work may use in the long run before it is throttled. */
const SHARE = 0.1;
/**
 * Throttling outlasts a short break, such as a client's reconnect. This debt is repaid in one
 * second.
 */
const MAX_DEBT_MS = 100;
/** For this long after a write, more writes are expected. */
const WRITERS_EXPECTED_MS = 1000;
/**
 * The shortest time that a timer can wait. Shorter steps without a pause are not enough: they keep
 * a core busy, and the threads that write the WAL then wait for that core.
 */
const PAUSE_MS = 1;

export interface FairShareDependencies {
  readonly clock: Clock;
  /** Its revision shows whether clients are writing. */
  readonly store: { readonly revision: number };
}

/**
 * Throttles work that clients can request without limit, such as sending long lists. The work must
 * pause if it has recently used more than its share of the time and clients are writing. Otherwise
 * it runs at full speed.
 */
export class FairShare {
  readonly #clock: Clock;
  readonly #store: FairShareDependencies['store'];
  readonly #allowanceMs: TokenBucket;
  #countedAtMs: number;
  #revision: number;
  #writeSeenAtMs = Number.NEGATIVE_INFINITY;

  constructor({ clock, store }: FairShareDependencies) {
    this.#clock = clock;
    this.#store = store;
    this.#countedAtMs = clock.nowMs();
    this.#allowanceMs = new TokenBucket(BURST_MS.value, 1000 * SHARE, this.#countedAtMs);
    this.#revision = store.revision;
  }

  /** Whether the work has to pause, as of the last {@link count}. */
  get mustGiveWay(): boolean {
    return (
      this.#allowanceMs.tokens <= 0 && this.#countedAtMs - this.#writeSeenAtMs < WRITERS_EXPECTED_MS
    );
  }

  /** Counts a step of the work that has just ended. */
  count(tookMs: number): void {
    const nowMs = this.#clock.nowMs();
    this.#allowanceMs.refill(nowMs);
    this.#allowanceMs.spend(tookMs, MAX_DEBT_MS);
    // The write may have been at any time since the last step, so take the earliest.
    if (this.#store.revision !== this.#revision) this.#writeSeenAtMs = this.#countedAtMs;
    this.#revision = this.#store.revision;
    this.#countedAtMs = nowMs;
  }

  /** Calls `step` after a pause in which the event loop can sleep. */
  afterPause(step: () => void): void {
    this.#clock.setTimeout(step, PAUSE_MS);
  }
}
