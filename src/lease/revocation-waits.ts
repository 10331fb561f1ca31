import type { Caller } from './caller.js';

/**
 * Renewals of expired leases, which wait for the revocation. After an outage there may be thousands, so
 * they are woken instead of checking again and again. Their number is limited by the streams they come from.
 */
export class RevocationWaits {
  readonly #listeners = new Map<bigint, Set<() => void>>();
  #isStopped = false;

  /**
   * Resolves when the lease may have been revoked, when the leader changes and when the caller is gone: check again
   * what is the case.
   */
  async wait(id: bigint, caller: Caller): Promise<void> {
    if (this.#isStopped) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancels = [this.listen(id, resolve), caller.onGone(resolve)];
    await promise;
    for (const cancel of cancels) cancel();
  }

  /**
   * Calls `listener` once, in the middle of the step that may have revoked the lease. The returned function cancels
   * that.
   */
  listen(id: bigint, listener: () => void): () => void {
    const listeners = this.#listeners.getOrInsertComputed(id, () => new Set());
    listeners.add(listener);
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0 && this.#listeners.get(id) === listeners) this.#listeners.delete(id);
    };
  }

  /** Wakes those who wait for this lease. */
  wake(id: bigint): void {
    const listeners = this.#listeners.get(id);
    if (listeners === undefined) return;
    this.#listeners.delete(id);
    for (const listener of listeners) listener();
  }

  wakeAll(): void {
    for (const id of this.#listeners.keys()) this.wake(id);
  }

  /** Ends all waits, also later ones. */
  stop(): void {
    this.#isStopped = true;
    this.wakeAll();
  }
}
