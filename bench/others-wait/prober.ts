import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Cleanup } from '../../test/support/cleanup.js';

/** The longest that somebody had to wait for one key, without the times at which the machine was busy with others. */
export interface Waits {
  readonly readMs: number;
  readonly writeMs: number;
}

/** The member that is asked. */
export interface Probed {
  readonly address: string;
  readonly pid: number;
}

/** Measures, from a thread of its own, how long a member lets others wait. */
export class Prober {
  readonly #thread: Worker;

  constructor(cleanup: Cleanup, member: Probed) {
    const script = new URL('./prober-thread.js', import.meta.url);
    this.#thread = new Worker(script, { workerData: member });
    cleanup.after(async () => {
      await this.#thread.terminate();
    });
  }

  /** The longest waits while `action` went on. */
  async waitsDuring(action: () => Promise<unknown>): Promise<Waits> {
    await this.#take();
    await action();
    return this.#take();
  }

  /** The longest waits since the last call. */
  async #take(): Promise<Waits> {
    this.#thread.postMessage('take');
    const [waits] = (await once(this.#thread, 'message')) as [Waits];
    return waits;
  }
}
