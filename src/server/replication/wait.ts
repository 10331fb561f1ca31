/**
 * Counts how many ticks it takes to reach a log index. Once that index is reached, the newest index becomes
 * the next target.
 */
export class Wait {
  #index = 0;
  #ticks = 0;
  #previousTicks = 0;

  tick(reachedIndex: number, newestIndex: number, counts = true): number {
    // A new leader may have shortened the log.
    if (reachedIndex >= Math.min(this.#index, newestIndex)) {
      this.#index = newestIndex;
      this.#previousTicks = this.#ticks;
      this.#ticks = 0;
    } else if (counts) this.#ticks++;
    return this.#ticks;
  }

  /**
   * The longer of the current wait and the previous one. Unlike the current wait, it stays high for a member
   * that is always behind.
   */
  get usualTicks(): number {
    return Math.max(this.#ticks, this.#previousTicks);
  }
}
