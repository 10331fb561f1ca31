import { Semaphore } from '../../base/semaphore.js';

/**
 * Schedules the reads that LevelDB makes in Node's thread pool.
 *
 * The binding holds a snapshot during such a read, and LevelDB must never merge while there is a snapshot of an
 * earlier state (see `openView`). So reads and writes take turns, and a snapshot is always of the newest state.
 * A write waits only for the reads that have begun.
 */
export class BatchReads {
  readonly #threads: Semaphore;
  readonly #reads = new Set<Promise<unknown>>();
  readonly #writes = new Set<Promise<unknown>>();

  /** Reads leave some of the pool's threads to the WAL and to LevelDB's writes. */
  constructor(poolThreads: number) {
    this.#threads = new Semaphore(Math.max(1, Math.floor(poolThreads / 2), poolThreads - 4));
  }

  async read<T>(start: () => Promise<T>): Promise<T> {
    if (!this.#threads.takeNow()) await this.#threads.take();
    using _slot = this.#threads.slot;
    return await runAfter(this.#writes, this.#reads, start);
  }

  write(start: () => Promise<void>): Promise<void> {
    return runAfter(this.#reads, this.#writes, start);
  }
}

/** Starts work when the `others` that are running now have ended. It stays in `own` until it ends. */
function runAfter<T>(
  others: ReadonlySet<Promise<unknown>>,
  own: Set<Promise<unknown>>,
  start: () => Promise<T>,
): Promise<T> {
  const work = others.size === 0 ? start() : Promise.allSettled(others).then(start);
  own.add(work);
  return work.finally(() => own.delete(work));
}
