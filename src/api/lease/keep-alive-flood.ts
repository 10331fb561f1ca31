import type { Clock } from '../../base/clock.js';
import { FairShare, type FairShareDependencies } from '../../base/fair-share.js';
import { knob } from '../../base/knob.js';

/**
 * The approximate cost of one keep-alive, system calls included. At this cost, more than 5,000 a second for many
 * seconds count as a flood. Tests raise it, so that a few keep-alives make a flood.
 */
const KEEP_ALIVE_MS = knob('keep-alive-flood.KEEP_ALIVE_MS', 0.02, [20, 500]);
/** Keep-alives are counted so many at a time, so that most of them need not read the clock. */
const COUNTED_TOGETHER = knob('keep-alive-flood.COUNTED_TOGETHER', 64, [1, 2]);
/** A client that asks again at each answer gets only 100 a second. */
const DELAY_MS = knob('keep-alive-flood.DELAY_MS', 10, [1]);
/** A lease lasts for seconds, so one that was renewed within this time can wait. */
const RECENT_MS = knob('keep-alive-flood.RECENT_MS', 250, [5, 50]);
/** So many keep-alives of a lease in that time are not delayed: some clients send one for each of its keys. */
const FREE_KEEP_ALIVES = knob('keep-alive-flood.FREE_KEEP_ALIVES', 16, [0, 1]);
/** Limit of the leases that are remembered; the others are never delayed. */
const MAX_RECENT_LEASES = knob('keep-alive-flood.MAX_RECENT_LEASES', 10_000, [1, 2]);

/**
 * Notices when keep-alives, of all clients together, take time away from writes. Then it delays
 * those that are not needed yet. It must not delay all: a client that renews thousands of leases
 * one after the other would lose them.
 */
export class KeepAliveFlood {
  readonly #clock: Clock;
  readonly #fairShare: FairShare;
  #uncounted = 0;
  /** During a flood, the number of keep-alives of each lease since `#recentSinceMs`. */
  readonly #recent = new Map<bigint, number>();
  #recentSinceMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: FairShareDependencies) {
    this.#clock = dependencies.clock;
    this.#fairShare = new FairShare(dependencies);
  }

  /** Counts a keep-alive of a lease; returns whether it has to be delayed. */
  count(id: bigint): boolean {
    this.#uncounted++;
    // The end of a flood must be noticed at once, however seldom keep-alives come afterwards.
    if (this.#uncounted < COUNTED_TOGETHER.value && !this.#fairShare.mustGiveWay) return false;
    this.#fairShare.count(this.#uncounted * KEEP_ALIVE_MS.value);
    this.#uncounted = 0;
    return this.#fairShare.mustGiveWay && this.#countRecent(id) > FREE_KEEP_ALIVES.value;
  }

  afterDelay(action: () => void): void {
    this.#clock.setTimeout(action, DELAY_MS.value);
  }

  /** Returns how many keep-alives the lease has had lately, including this one. */
  #countRecent(id: bigint): number {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#recentSinceMs > RECENT_MS.value) {
      this.#recent.clear();
      this.#recentSinceMs = nowMs;
    }
    const count = (this.#recent.get(id) ?? 0) + 1;
    if (count > 1 || this.#recent.size < MAX_RECENT_LEASES.value) this.#recent.set(id, count);
    return count;
  }
}
