/** Counts the ticks for which an entry is waited for. When it is reached, the newest one takes its place. */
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

  /** The longer of this wait and the one before, which is steady for a member that is always behind. */
  get usualTicks(): number {
    return Math.max(this.#ticks, this.#previousTicks);
  }
}
