import { errorText } from '../base/errors.js';
import { type BackOff, backOffMs, type Scope } from '../base/scope.js';

/** The pause after a failure doubles with each further one. */
const FIRST_RETRY_MS = 2000;

/** Work that runs again and again beside the backup's loop, one run at a time. */
export class PeriodicJob {
  readonly #scope: Scope;
  readonly #backOff: BackOff;
  #failuresInRow = 0;
  #isRunning = false;
  #dueMs = Number.NEGATIVE_INFINITY;
  /** The error of the last run; undefined if it succeeded. */
  failure: string | undefined;
  failures = 0;

  constructor(maxRetryMs: number, scope: Scope) {
    this.#backOff = { firstMs: FIRST_RETRY_MS, longestMs: maxRetryMs };
    this.#scope = scope;
  }

  /**
   * `work` returns how long to pause after it. `isUrgent` skips that pause, but not the pause after
   * a failure.
   */
  startIfDue(work: () => Promise<number>, isUrgent: boolean): void {
    const mayStartEarly = isUrgent && this.failure === undefined;
    const isDue = mayStartEarly || this.#scope.nowMs() >= this.#dueMs;
    if (isDue && !this.#isRunning && !this.#scope.isClosed) void this.#run(work);
  }

  async #run(work: () => Promise<number>): Promise<void> {
    this.#isRunning = true;
    let restMs: number;
    try {
      restMs = await work();
      this.failure = undefined;
      this.#failuresInRow = 0;
    } catch (error) {
      this.failure = errorText(error);
      this.failures++;
      restMs = backOffMs(this.#backOff, ++this.#failuresInRow);
    }
    this.#dueMs = this.#scope.nowMs() + restMs;
    this.#isRunning = false;
  }
}
