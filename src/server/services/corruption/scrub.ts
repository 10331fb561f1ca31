import { errorText } from '../../../base/errors.js';
import type { Logger } from '../../../base/logger.js';
import type { Scope } from '../../../base/scope.js';
import type { Backend } from '../../../storage/backend/index.js';

/** Speed limit for the scrub's reads. A gigabyte takes two minutes. */
const MAX_BYTES_PER_MS = 8000;
/** After the start, which has other things to read, and after a pass that could not finish. */
const SOON_MS = 60_000;

export interface ScrubDependencies {
  readonly backend: Pick<Backend, 'checkTables'>;
  readonly scope: Scope;
  readonly logger: Logger;
}

/**
 * Reads the whole store slowly, so that damage is found while other members still have good copies. The
 * backend reports what it finds.
 */
export class Scrub {
  /** How far the current or last pass has come; 1: to its end. */
  progress = 0;
  completedPasses = 0;
  /** Why the last pass could not finish; undefined if it could. */
  failure: string | undefined;
  readonly #intervalMs: number;
  readonly #dependencies: ScrubDependencies;

  /** With an interval of 0 it never runs. */
  constructor(intervalMs: number, dependencies: ScrubDependencies) {
    this.#intervalMs = intervalMs;
    this.#dependencies = dependencies;
  }

  start(): void {
    if (this.#intervalMs > 0) this.#dependencies.scope.spawn(this.#run());
  }

  async #run(): Promise<void> {
    const soonMs = Math.min(SOON_MS, this.#intervalMs);
    for (let pauseMs = soonMs; ;) {
      await this.#pause(pauseMs);
      try {
        await this.#pass();
        pauseMs = this.#intervalMs;
      } catch (error) {
        if (this.#dependencies.scope.isClosed) return;
        this.failure = errorText(error);
        this.#dependencies.logger.warn('failed to verify the store', { error: this.failure });
        pauseMs = soonMs;
      }
    }
  }

  async #pass(): Promise<void> {
    const { backend } = this.#dependencies;
    let doneBytes = 0;
    this.progress = 0;
    for await (const { checkedBytes, totalBytes } of backend.checkTables()) {
      this.progress = checkedBytes / totalBytes;
      await this.#pause((checkedBytes - doneBytes) / MAX_BYTES_PER_MS);
      doneBytes = checkedBytes;
    }
    this.progress = 1;
    this.completedPasses++;
    this.failure = undefined;
  }

  /** Between its steps a pass holds no file open. */
  #pause(pauseMs: number): Promise<void> {
    return this.#dependencies.scope.sleep(Math.ceil(pauseMs));
  }
}
