import type { Clock } from '../../base/clock.js';

/** A step takes some tens of microseconds. This many keep up with new connections, of which Node accepts one per turn. */
const STEPS_PER_TURN = 16;

/**
 * Spreads the steps of connections that come and go over the turns of the event loop. Node reports all sockets that are
 * ready in one turn, so a thousand clients that begin or end together would otherwise delay everybody else by tens of
 * milliseconds.
 *
 * The number of connections limits what waits, because one whose input waits is not read from.
 */
export class ConnectionPacer {
  readonly #clock: Pick<Clock, 'setImmediate'>;
  readonly #waiting: (() => void)[] = [];
  #stepsOfTurn = 0;

  constructor(clock: Pick<Clock, 'setImmediate'>) {
    this.#clock = clock;
  }

  /** Whether a step that is added now has to wait. */
  get isBusy(): boolean {
    return this.#stepsOfTurn >= STEPS_PER_TURN;
  }

  /** Runs `step` at once, or in a later turn after those that wait. It must not throw. */
  add(step: () => void): void {
    if (this.isBusy) {
      this.#waiting.push(step);
      return;
    }
    if (this.#stepsOfTurn++ === 0) this.#clock.setImmediate(this.#nextTurn);
    step();
  }

  readonly #nextTurn = (): void => {
    const steps = this.#waiting.splice(0, STEPS_PER_TURN);
    this.#stepsOfTurn = steps.length;
    if (steps.length > 0) this.#clock.setImmediate(this.#nextTurn);
    for (const step of steps) step();
  };
}
