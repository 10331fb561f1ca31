import { EtcdError } from './errors.js';
import { Semaphore } from './semaphore.js';

/** Limit of different waiting computations: more than anybody needs, and cheap to store. */
export const MAX_WAITING = 32;

/**
 * Runs long computations over all data, one at a time. Callers that ask for the same computation before it
 * starts share its result, which is therefore never older than their request. So a hundred simultaneous
 * callers wait for at most two computations.
 */
export class SharedWork<T> {
  readonly #slots = new Semaphore(1, MAX_WAITING);
  /** Computations that have not started yet. */
  readonly #planned = new Map<number, Promise<T>>();

  /**
   * `key` identifies the computation. Rejects with EtcdError RequestTooManyRequests, and with the errors of
   * `work`.
   */
  run(key: number, work: () => Promise<T>): Promise<T> {
    const planned = this.#planned.get(key);
    if (planned !== undefined) return planned;
    const result = this.#runInTurn(key, work);
    this.#planned.set(key, result);
    return result;
  }

  async #runInTurn(key: number, work: () => Promise<T>): Promise<T> {
    const hasSlot = await this.#slots.take();
    this.#planned.delete(key);
    if (!hasSlot) throw new EtcdError('RequestTooManyRequests');
    using _slot = this.#slots.slot;
    return await work();
  }
}
