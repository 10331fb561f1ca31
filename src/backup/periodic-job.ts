import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';

/** The rest after a failure doubles with each one in a row. */
const FIRST_RETRY_MS = 2000;

/** Work that runs again and again beside the backup's loop, one run at a time. */
export class PeriodicJob {
  readonly #clock: Pick<Clock, 'nowMs' | 'setTimeout'>;
  readonly #maxRetryMs: number;
  #retryMs = FIRST_RETRY_MS;
  #isRunning = false;
  #isStopped = false;
  #dueMs = Number.NEGATIVE_INFINITY;
  #endPause: (() => void) | undefined;
  /** The error of the last run; undefined if it succeeded. */
  failure: string | undefined;
  failures = 0;

  constructor(maxRetryMs: number, clock: Pick<Clock, 'nowMs' | 'setTimeout'>) {
    this.#maxRetryMs = maxRetryMs;
    this.#clock = clock;
  }

  /** `work` returns how long to rest after it. With `isUrgent` only a failure's rest is kept. */
  startIfDue(work: () => Promise<number>, isUrgent: boolean): void {
    const mayStartEarly = isUrgent && this.failure === undefined;
    const isDue = mayStartEarly || this.#clock.nowMs() >= this.#dueMs;
    if (isDue && !this.#isRunning && !this.#isStopped) void this.#run(work);
  }

  /** For the work. Throws if the job is stopped, which ends the run. */
  async pause(durationMs: number): Promise<void> {
    this.throwIfStopped();
    await new Promise<void>((resolve) => {
      const cancel = this.#clock.setTimeout(resolve, durationMs);
      this.#endPause = () => {
        cancel();
        resolve();
      };
    });
    this.throwIfStopped();
  }

  throwIfStopped(): void {
    if (this.#isStopped) throw new Error('the member stops');
  }

  stop(): void {
    this.#isStopped = true;
    this.#endPause?.();
  }

  async #run(work: () => Promise<number>): Promise<void> {
    this.#isRunning = true;
    let restMs = this.#retryMs;
    try {
      restMs = await work();
      this.failure = undefined;
      this.#retryMs = FIRST_RETRY_MS;
    } catch (error) {
      this.failure = errorText(error);
      this.failures++;
      this.#retryMs = Math.min(2 * this.#retryMs, this.#maxRetryMs);
    }
    this.#dueMs = this.#clock.nowMs() + restMs;
    this.#isRunning = false;
  }
}
