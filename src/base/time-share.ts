import type { Clock } from './clock.js';
import { knob, relate } from './knob.js';

const MIN_SHARE_MS = knob('time-share.MIN_SHARE_MS', 4, [0]);
const MAX_SHARE_MS = knob('time-share.MAX_SHARE_MS', 20, [0]);
/** Ends a turn whose steps take too little time to reach the time limit. */
const MAX_STEPS_PER_TURN = knob('time-share.MAX_STEPS_PER_TURN', 64, [1, 2]);
relate('a turn allows at least one step', () => MAX_STEPS_PER_TURN.value >= 1);

/**
 * Gives work that must keep up with writers as much time in each turn of the event loop as everything else has taken.
 * With one step per turn it would get less the longer the turns are, which is just when it has most to do.
 */
export class TimeShare {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  #stepsLeft = 0;
  #endMs = 0;
  /** Since when steps have been waiting for the next turn; undefined if none is planned. */
  #waitsSinceMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `step` at once if this turn has time left, otherwise in a later one, after those that wait. It must not throw. */
  run(step: () => void): void {
    if (this.#waitsSinceMs === undefined && this.#takeStep()) {
      step();
      return;
    }
    this.#waiting.push(step);
    if (this.#waitsSinceMs === undefined) this.#awaitTurn();
  }

  #takeStep(): boolean {
    return this.#stepsLeft-- > 0 && this.#clock.nowMs() < this.#endMs;
  }

  #awaitTurn(): void {
    this.#waitsSinceMs = this.#clock.nowMs();
    this.#clock.setImmediate(this.#serve);
  }

  readonly #serve = (): void => {
    const nowMs = this.#clock.nowMs();
    const othersMs = nowMs - (this.#waitsSinceMs ?? nowMs);
    this.#endMs = nowMs + Math.min(Math.max(othersMs, MIN_SHARE_MS.value), MAX_SHARE_MS.value);
    this.#stepsLeft = MAX_STEPS_PER_TURN.value - 1;
    do this.#waiting.shift()?.();
    while (this.#waiting.length > 0 && this.#takeStep());
    this.#waitsSinceMs = undefined;
    if (this.#waiting.length > 0) this.#awaitTurn();
  };
}
