import type { Clock } from './clock.js';
import type { FairShare } from './fair-share.js';
import { knob } from './knob.js';

/** Short actions get as much time as the rest of the turn has taken, but no more than this. */
const MAX_SHARE_MS = knob('turn-queue.MAX_SHARE_MS', 20, [0]);

export interface TurnQueueDependencies {
  readonly clock: Clock;
  /** If given, the actions are counted there, and pause between their turns when it says so. */
  readonly fairShare?: FairShare | undefined;
}

/**
 * Runs waiting actions one at a time, each in its own turn of the event loop. So long tasks delay
 * other work by only one step, however many of them there are.
 */
export class TurnQueue {
  readonly #clock: Clock;
  readonly #fairShare: FairShare | undefined;
  readonly #waiting: (() => void)[] = [];
  readonly #urgent: (() => void)[] = [];
  readonly #perTurn: number;
  readonly #minActionMs: number;
  #doneInTurn = 0;
  #isScheduled = false;
  #wasUrgent = false;
  /** Since when the queue has been waiting for its turn. */
  #waitsSinceMs = 0;

  /**
   * `perTurn` short actions share a turn, and more do if turns are long: a fixed number would fall behind whenever the
   * process is busy. If `perTurn` is above 1, actions must not throw.
   *
   * Each action counts as at least `minActionMs`. Set it if an action's work continues after it returns. Otherwise that
   * work would count as other work, earn the queue more time, and make each turn longer than the last.
   */
  constructor({ clock, fairShare }: TurnQueueDependencies, perTurn = 1, minActionMs = 0) {
    this.#minActionMs = minActionMs;
    this.#perTurn = perTurn;
    this.#clock = clock;
    this.#fairShare = fairShare;
  }

  /** Runs `action` in a later turn. Urgent ones get every other turn, however many others wait. */
  add(action: () => void, isUrgent = false): void {
    (isUrgent ? this.#urgent : this.#waiting).push(action);
    this.#schedule();
  }

  /** Whether {@link run} would have to wait. */
  get isBusy(): boolean {
    return this.#waiting.length > 0 || (this.#isScheduled && this.#doneInTurn >= this.#perTurn);
  }

  /** Runs `action` at once if this turn is below its limit, otherwise after those that wait. */
  run(action: () => void): void {
    if (this.isBusy) {
      this.add(action);
      return;
    }
    this.#doneInTurn++;
    this.#schedule();
    action();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#waitsSinceMs = this.#clock.nowMs();
    if (this.#fairShare?.mustGiveWay === true) this.#fairShare.afterPause(this.#serve);
    else this.#clock.setImmediate(this.#serve);
  }

  readonly #serve = (): void => {
    const startMs = this.#clock.nowMs();
    const shareMs = Math.min(startMs - this.#waitsSinceMs, MAX_SHARE_MS.value);
    this.#wasUrgent = this.#urgent.length > 0 && (!this.#wasUrgent || this.#waiting.length === 0);
    const queue = this.#wasUrgent ? this.#urgent : this.#waiting;
    let actions = queue.splice(0, this.#perTurn);
    this.#isScheduled = false;
    this.#doneInTurn = actions.length;
    // The next turn also resets the count of a shared one.
    const left = this.#waiting.length + this.#urgent.length;
    if (left > 0 || (this.#perTurn > 1 && actions.length > 0)) this.#schedule();
    for (let count = 0; actions.length > 0; actions = queue.splice(0, this.#perTurn)) {
      for (const action of actions) action();
      if (this.#perTurn === 1) break;
      count += actions.length;
      if (Math.max(this.#clock.nowMs() - startMs, count * this.#minActionMs) >= shareMs) break;
    }
    this.#waitsSinceMs = this.#clock.nowMs();
    this.#fairShare?.count(this.#waitsSinceMs - startMs);
  };
}
