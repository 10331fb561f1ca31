import { LinkedQueue } from '../base/linked-queue.js';

/** A stream or connection whose lease requests may have to wait. Different callers take turns. */
export class Caller {
  #isGone = false;
  /** One for each request that waits, so the limits of those requests apply. */
  readonly #listeners = new LinkedQueue<() => void>();

  get isGone(): boolean {
    return this.#isGone;
  }

  /** Calls `listener` when the caller gives up, unless it has already. The returned function cancels that. */
  onGone(listener: () => void): () => void {
    const link = this.#listeners.push(listener);
    return () => this.#listeners.remove(link);
  }

  leave(): void {
    if (this.#isGone) return;
    this.#isGone = true;
    for (const listener of this.#listeners.toArray()) listener();
  }
}
