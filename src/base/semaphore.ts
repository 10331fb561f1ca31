/** Work that may have to wait for a slot. */
export interface SlotUser {
  start(): void;
}

/**
 * Limits how much work runs at once; what waits starts in order. Use {@link take} and {@link release},
 * or {@link enter} and {@link leave} where a promise costs too much.
 */
export class Semaphore {
  /** For `using`, by whoever has taken a slot. */
  readonly slot: Disposable = { [Symbol.dispose]: () => this.release() };
  readonly #maxWaiting: number;
  readonly #waiting = new Set<SlotUser>();
  #free: number;
  #isStarting = false;

  /** Without `maxWaiting`, something else must limit those who ask. */
  constructor(slots: number, maxWaiting = Number.POSITIVE_INFINITY) {
    this.#free = slots;
    this.#maxWaiting = maxWaiting;
  }

  /** Negative while urgent work runs beyond the limit. */
  get freeCount(): number {
    return this.#free;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** Takes a slot if one is free. Urgent work gets one beyond the limit. */
  takeNow(isUrgent = false): boolean {
    if (this.#free <= 0 && !isUrgent) return false;
    this.#free--;
    return true;
  }

  /** Resolves with true when the caller may start; with false if too many wait, or `signal` was aborted first. */
  take(signal?: AbortSignal): Promise<boolean> {
    if (this.takeNow()) return Promise.resolve(true);
    if (this.#waiting.size >= this.#maxWaiting) return Promise.resolve(false);
    return new Promise((resolve) => {
      const user = { start: () => resolve(true) };
      this.#waiting.add(user);
      signal?.addEventListener('abort', () => {
        if (this.#waiting.delete(user)) resolve(false);
      });
    });
  }

  /** Starts `user` as soon as there is a free slot, possibly at once. */
  enter(user: SlotUser): void {
    if (this.takeNow()) user.start();
    else this.#waiting.add(user);
  }

  /** Call it exactly once, whether `user` was started or not. */
  leave(user: SlotUser): void {
    if (!this.#waiting.delete(user)) this.release();
  }

  release(): void {
    this.#free++;
    // Work that ends at once gets here while it starts. The loop goes on then, without a deeper stack.
    if (this.#isStarting) return;
    this.#isStarting = true;
    try {
      for (const next of this.#waiting) {
        if (!this.takeNow()) return;
        this.#waiting.delete(next);
        next.start();
      }
    } finally {
      this.#isStarting = false;
    }
  }
}
