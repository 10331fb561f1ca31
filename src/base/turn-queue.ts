import type { Clock } from './clock.js';
import type { FairShare } from './fair-share.js';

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
  readonly #perTurn: number;
  #doneInTurn = 0;
  #isScheduled = false;

  /** With `perTurn`, so many short actions share a turn. They must not throw then. */
  constructor({ clock, fairShare }: TurnQueueDependencies, perTurn = 1) {
    this.#perTurn = perTurn;
    this.#clock = clock;
    this.#fairShare = fairShare;
  }

  /** Runs `action` in a later turn. Urgent ones are next. */
  add(action: () => void, isUrgent = false): void {
    if (isUrgent) this.#waiting.unshift(action);
    else this.#waiting.push(action);
    this.#schedule();
  }

  /** Whether {@link run} would have to wait. */
  get isBusy(): boolean {
    return this.#isScheduled && this.#doneInTurn >= this.#perTurn;
  }

  /** Runs `action` at once if this turn has room for it, otherwise after those that wait. */
  run(action: () => void): void {
    if (this.isBusy) {
      this.#waiting.push(action);
      return;
    }
    this.#doneInTurn++;
    this.#schedule();
    action();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    if (this.#fairShare?.mustGiveWay === true) this.#fairShare.afterPause(this.#serve);
    else this.#clock.setImmediate(this.#serve);
  }

  readonly #serve = (): void => {
    const actions = this.#waiting.splice(0, this.#perTurn);
    this.#isScheduled = false;
    this.#doneInTurn = actions.length;
    // The next turn also resets the count of a shared one.
    if (this.#waiting.length > 0 || (this.#perTurn > 1 && actions.length > 0)) this.#schedule();
    const startMs = this.#clock.nowMs();
    for (const action of actions) action();
    this.#fairShare?.count(this.#clock.nowMs() - startMs);
  };
}
