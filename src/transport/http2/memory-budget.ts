/**
 * The total memory that all connections may use for their clients: for unread responses, and for
 * incomplete or waiting requests. Each connection has its own limits, but there may be thousands of
 * connections. (Writes that wait for the Raft log have a limit in `Proposals`, and other members
 * use their own port.)
 */
export class MemoryBudget {
  readonly limitBytes: number;
  usedBytes = 0;
  connections = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }
}

/** The share of one connection in a {@link MemoryBudget}. */
export class MemoryShare {
  readonly #budget: MemoryBudget;
  #usedBytes = 0;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
    budget.connections += 1;
  }

  /** Sets the connection's current use. */
  set(usedBytes: number): void {
    this.#budget.usedBytes += usedBytes - this.#usedBytes;
    this.#usedBytes = usedBytes;
  }

  /**
   * Whether the budget, multiplied by `times`, is used up, and this connection uses more than an equal share.
   * So clients that read their responses are always served, whatever others leave unread. The total can reach
   * at most twice the budget: once before it is used up, and once more in equal shares (plus one response per
   * connection).
   */
  isExceeded(times = 1): boolean {
    const { usedBytes, connections } = this.#budget;
    const limitBytes = this.#budget.limitBytes * times;
    return usedBytes > limitBytes && this.#usedBytes * connections > limitBytes;
  }

  /** The connection is closed. Call it once. */
  leave(): void {
    this.set(0);
    this.#budget.connections -= 1;
  }
}
