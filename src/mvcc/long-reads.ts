import type { Clock } from '../base/clock.js';
import { knob } from '../base/knob.js';
import { Scope } from '../base/scope.js';
import { Semaphore } from '../base/semaphore.js';
import { TurnQueue } from '../base/turn-queue.js';
import { StoreClosedError } from './errors.js';
import type { KeySpace } from './key-space.js';
import type { RevisionPins } from './revision-pins.js';
import { Slice, type Steps } from './slice.js';

export interface LongReadsDependencies {
  readonly space: KeySpace;
  readonly pins: RevisionPins;
  readonly clock: Clock;
  readonly onUrgentEnd: () => void;
}

/**
 * The fraction of a turn's work that a new read may do at once if another long read has already used the
 * turn. This is enough for a small read, and limits the delay if hundreds arrive together.
 */
const PART_OF_TAKEN_TURN = 1 / 32;

/**
 * Limit of concurrent long reads; others wait. Each one keeps its results in memory, and a client can request
 * the whole store a thousand times in one packet.
 */
export const MAX_UNDER_WAY = knob('long-reads.MAX_UNDER_WAY', 16, [1, 2]);

/** Runs reads that take more than one turn of the event loop. Only one of them runs in each turn. */
export class LongReads {
  readonly #sliceWork: number;
  readonly #dependencies: LongReadsDependencies;
  /** Reads that wait until they may start, in the order of their calls. */
  readonly #places = new Semaphore(MAX_UNDER_WAY.value);
  /** Started reads wait here for their next turn. */
  readonly #turns: TurnQueue;
  readonly #rests: Scope;
  /** A long read has already run in this turn of the event loop. */
  #isTurnTaken = false;
  #urgentCount = 0;

  /** `sliceWork` is the work of one turn, in index entries. */
  constructor(sliceWork: number, dependencies: LongReadsDependencies) {
    this.#sliceWork = sliceWork;
    this.#dependencies = dependencies;
    this.#turns = new TurnQueue(dependencies);
    this.#rests = new Scope(dependencies.clock);
  }

  get hasUrgentWork(): boolean {
    return this.#urgentCount > 0;
  }

  /** Wakes the reads that rest, so that they find the store closed. */
  close(): void {
    this.#rests.close();
  }

  /** See `MvccStore.inTurns`. */
  run<T>(work: (slice: Slice) => Steps<T>, oldest: number, isUrgent = false): T | Promise<T> {
    const slice = new Slice(this.#sliceWork, this.#isTurnTaken ? PART_OF_TAKEN_TURN : 1);
    const steps = work(slice);
    const first = steps.next();
    if (first.done === true) return first.value;
    this.#takeTurn();
    return this.#runInTurns(steps, slice, oldest, isUrgent);
  }

  #takeTurn(): void {
    if (this.#isTurnTaken) return;
    this.#isTurnTaken = true;
    this.#dependencies.clock.setImmediate(() => {
      this.#isTurnTaken = false;
    });
  }

  async #runInTurns<T>(
    steps: Steps<T>,
    slice: Slice,
    oldest: number,
    isUrgent: boolean,
  ): Promise<T> {
    const { space, pins, onUrgentEnd } = this.#dependencies;
    const { epoch } = space;
    const release = pins.pin(oldest);
    if (!this.#places.takeNow(isUrgent)) await this.#places.take();
    if (isUrgent) this.#urgentCount++;
    try {
      for (let failure: unknown; ;) {
        await this.#turn(isUrgent);
        slice.renew();
        // Throw the error inside the generator, so that it can release its resources.
        if (space.epoch !== epoch) failure = new StoreClosedError();
        const step = failure === undefined ? steps.next() : steps.throw(failure);
        if (step.done === true) return step.value;
        if (step.value !== undefined) failure = await this.#waitFor(step.value);
      }
    } finally {
      release();
      this.#places.release();
      if (isUrgent && --this.#urgentCount === 0) onUrgentEnd();
    }
  }

  /** Resolves with the error of the awaited work, if it has failed. */
  async #waitFor(awaited: number | Promise<unknown>): Promise<unknown> {
    try {
      await (typeof awaited === 'number' ? this.#rests.sleep(awaited) : awaited);
      return undefined;
    } catch (error) {
      return error;
    }
  }

  #turn(isUrgent: boolean): Promise<void> {
    return new Promise((resolve) => this.#turns.add(resolve, isUrgent));
  }
}
