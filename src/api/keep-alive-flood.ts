import type { Clock } from '../base/clock.js';
import { FairShare, type FairShareDependencies } from '../base/fair-share.js';

/** About what a keep-alive costs, with its system calls. So more than 5,000 a second, for many seconds, are a flood. */
const KEEP_ALIVE_MS = 0.02;
/** Keep-alives are counted so many at a time, so that most of them need not read the clock. */
const COUNTED_TOGETHER = 64;
/** A client that asks again at each answer gets only 100 a second. */
const DELAY_MS = 10;
/** A lease lasts for seconds, so one that was renewed within this time can wait. */
const RECENT_MS = 250;
/** Limit of the leases that are remembered; the others are never delayed. */
const MAX_RECENT_LEASES = 10_000;

/**
 * Notices when keep-alives, of all clients together, take the time of those who write. Then it delays those that are
 * not needed yet. It must not delay all: a client that renews thousands of leases one after the other would lose them.
 */
export class KeepAliveFlood {
  readonly #clock: Clock;
  readonly #fairShare: FairShare;
  #uncounted = 0;
  /** The leases that were renewed during a flood since `#recentSinceMs`. */
  readonly #recent = new Set<bigint>();
  #recentSinceMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: FairShareDependencies) {
    this.#clock = dependencies.clock;
    this.#fairShare = new FairShare(dependencies);
  }

  /** Counts a keep-alive of a lease; returns whether it has to be delayed. */
  count(id: bigint): boolean {
    this.#uncounted++;
    // The end of a flood must be noticed at once, however seldom keep-alives come afterwards.
    if (this.#uncounted < COUNTED_TOGETHER && !this.#fairShare.mustGiveWay) return false;
    this.#fairShare.count(this.#uncounted * KEEP_ALIVE_MS);
    this.#uncounted = 0;
    return this.#fairShare.mustGiveWay && this.#noteRenewal(id);
  }

  afterDelay(action: () => void): void {
    this.#clock.setTimeout(action, DELAY_MS);
  }

  /** Returns whether the lease had another renewal a moment ago. */
  #noteRenewal(id: bigint): boolean {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#recentSinceMs > RECENT_MS) {
      this.#recent.clear();
      this.#recentSinceMs = nowMs;
    }
    if (this.#recent.has(id)) return true;
    if (this.#recent.size < MAX_RECENT_LEASES) this.#recent.add(id);
    return false;
  }
}
