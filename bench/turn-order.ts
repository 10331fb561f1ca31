/** One party's place in a {@link TurnOrder}. */
export interface Seat {
  /** Waits for the party's next turn, which lasts until `work` has ended. */
  take<T>(work: () => Promise<T>): Promise<T>;
  /** The others go on without this party. It gets no further turn. */
  leave(): void;
}

interface Party {
  turnsTaken: number;
  /** Set while it waits. */
  begin?: (() => void) | undefined;
}

/**
 * Gives the machine to one party at a time: A B C C B A A B C … A turn waits for its party, however long that takes.
 */
export class TurnOrder {
  readonly #parties = new Set<Party>();

  /** All parties join before the first one takes a turn. */
  join(): Seat {
    const party: Party = { turnsTaken: 0 };
    this.#parties.add(party);
    return {
      take: async (work) => {
        await new Promise<void>((resolve) => {
          party.begin = resolve;
          this.#beginNext();
        });
        try {
          return await work();
        } finally {
          party.turnsTaken++;
          this.#beginNext();
        }
      },
      leave: () => {
        this.#parties.delete(party);
        this.#beginNext();
      },
    };
  }

  #beginNext(): void {
    const parties = [...this.#parties];
    const round = Math.min(...parties.map(({ turnsTaken }) => turnsTaken));
    const due = parties.filter(({ turnsTaken }) => turnsTaken === round);
    const next = due.at(round % 2 === 0 ? 0 : -1);
    if (next === undefined) return;
    next.begin?.();
    next.begin = undefined;
  }
}
