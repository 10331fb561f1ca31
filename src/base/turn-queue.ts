import type { Clock } from './clock.js';
import type { FairShare } from './fair-share.js';

export interface TurnQueueDependencies {
  readonly clock: Clock;
  /** If given, the actions are counted there, and pause between their turns when it says so. */
  readonly fairShare?: FairShare | undefined;
}

/**
 * Runs waiting actions one at a time, each in its own turn of the event loop. So those who have much to do delay all
 * others by only one of their steps, however many they are.
 */
export class TurnQueue {
  readonly #clock: Clock;
  readonly #fairShare: FairShare | undefined;
  readonly #waiting: (() => void)[] = [];

  constructor({ clock, fairShare }: TurnQueueDependencies) {
    this.#clock = clock;
    this.#fairShare = fairShare;
  }

  /** Runs `action` in a later turn. Urgent ones are next. */
  add(action: () => void, isUrgent = false): void {
    if (isUrgent) this.#waiting.unshift(action);
    else this.#waiting.push(action);
    if (this.#waiting.length === 1) this.#schedule();
  }

  #schedule(): void {
    if (this.#fairShare?.mustGiveWay === true) this.#fairShare.afterPause(this.#serve);
    else this.#clock.setImmediate(this.#serve);
  }

  readonly #serve = (): void => {
    const action = this.#waiting.shift();
    if (this.#waiting.length > 0) this.#schedule();
    const startMs = this.#clock.nowMs();
    action?.();
    this.#fairShare?.count(this.#clock.nowMs() - startMs);
  };
}
