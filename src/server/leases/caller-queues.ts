import { Fifo } from '../../base/fifo.js';
import type { Caller } from '../../lease/index.js';

/** A queue for each caller. The callers take turns, so that a stream with many leases holds up no others. */
export class CallerQueues<T> {
  /** A queue is removed as soon as it is empty. */
  readonly #queues = new Map<Caller, Fifo<T>>();
  readonly #turns = new Fifo<Caller>();

  push(caller: Caller, element: T): void {
    let queue = this.#queues.get(caller);
    if (queue === undefined) {
      queue = new Fifo();
      this.#queues.set(caller, queue);
      this.#turns.push(caller);
    }
    queue.push(element);
  }

  shift(): T | undefined {
    const caller = this.#turns.shift();
    if (caller === undefined) return undefined;
    const queue = this.#queues.get(caller);
    const element = queue?.shift();
    if (queue?.length) this.#turns.push(caller);
    else this.#queues.delete(caller);
    return element;
  }

  clear(): void {
    this.#queues.clear();
    this.#turns.clear();
  }
}
