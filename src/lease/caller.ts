/** A stream or connection whose lease requests may have to wait. Different callers take turns. */
export class Caller {
  #isGone = false;
  /** One for each request that waits, so the limits of those requests apply. */
  readonly #listeners = new Set<() => void>();

  get isGone(): boolean {
    return this.#isGone;
  }

  /** Calls `listener` when the caller gives up, unless it has already. The returned function cancels that. */
  onGone(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  leave(): void {
    this.#isGone = true;
    for (const listener of this.#listeners) listener();
    this.#listeners.clear();
  }
}
