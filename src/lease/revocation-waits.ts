import { BusyInterval } from '../base/busy-interval.js';
import type { Clock } from '../base/clock.js';
import { knob } from '../base/knob.js';

/** How often to check whether somebody has given up waiting. */
const GONE_CHECK_MS = knob('revocation-waits.GONE_CHECK_MS', 1000, [20, 100]);

/** Tells a waiting request that its caller has given up. */
export interface Caller {
  readonly isGone: boolean;
}

interface Wait {
  readonly caller: Caller;
  readonly wake: () => void;
}

/**
 * Renewals of expired leases, which wait for the revocation. After an outage there may be tens of thousands, so
 * they are woken instead of checking again and again. Their number is limited by the streams they come from.
 */
export class RevocationWaits {
  readonly #waits = new Map<bigint, Wait[]>();
  readonly #goneChecks: BusyInterval;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#goneChecks = new BusyInterval(clock, GONE_CHECK_MS.value, () => {
      this.#wakeGone();
      return this.#waits.size > 0;
    });
  }

  /**
   * Resolves when the lease may have been revoked, when the leader changes and when the caller is gone: check again
   * what is the case.
   */
  wait(id: bigint, caller: Caller): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    return new Promise((wake) => {
      const waits = this.#waits.get(id);
      if (waits === undefined) this.#waits.set(id, [{ caller, wake }]);
      else waits.push({ caller, wake });
      this.#goneChecks.wake();
    });
  }

  /** Wakes those who wait for this lease. */
  wake(id: bigint): void {
    const waits = this.#waits.get(id);
    if (waits === undefined) return;
    this.#waits.delete(id);
    for (const { wake } of waits) wake();
  }

  wakeAll(): void {
    for (const id of this.#waits.keys()) this.wake(id);
  }

  /** Ends all waits, also later ones. */
  stop(): void {
    this.#isStopped = true;
    this.#goneChecks.stop();
    this.wakeAll();
  }

  /** Others who wait for the same lease are woken, too, and wait again. */
  #wakeGone(): void {
    for (const [id, waits] of this.#waits) {
      if (waits.some(({ caller }) => caller.isGone)) this.wake(id);
    }
  }
}
