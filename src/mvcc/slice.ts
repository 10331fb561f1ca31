/** Looking up a key in the index costs an eighth of creating its record. */
const LOOKUPS_PER_ENTRY = 8;
/** The cost of fetching a record from disk, in entries. */
export const FETCH_COST = 24;

/**
 * The amount of work that a long operation may still do in this turn of the event loop. Work is counted, not
 * timed, so that a run can be repeated exactly. When the slice is used up, the operation yields and continues
 * in a later turn.
 */
export class Slice {
  readonly #size: number;
  #left: number;
  /** The number of the turn. Positions in the index are valid only within one turn. */
  turn = 0;

  /**
   * `entries` is the work that fits into a turn, in records created and examined. The first turn may have
   * only a part of it left.
   */
  constructor(entries: number, firstPart = 1) {
    this.#size = entries * LOOKUPS_PER_ENTRY;
    this.#left = this.#size * firstPart;
  }

  get isUsedUp(): boolean {
    return this.#left <= 0;
  }

  /** Counts look-ups of keys in the index, or work of the same cost. */
  countLookups(times = 1): void {
    this.#left -= times;
  }

  /** Counts created records, some of them fetched from disk. */
  read(records: number, fetches = 0): void {
    this.#left -= (records + fetches * FETCH_COST) * LOOKUPS_PER_ENTRY;
  }

  /** Uses only a part of the turn. Low-priority work delays others less this way. */
  shrinkTo(part: number): void {
    this.#left = Math.min(this.#left, this.#size * part);
  }

  /** Ends this turn, so that long work continues in later ones. */
  endTurn(): void {
    this.#left = 0;
  }

  /** Starts the next turn. */
  renew(): void {
    this.#left = this.#size;
    this.turn++;
  }
}

/**
 * Long work in steps. The generator yields whenever its {@link Slice} is used up. Low-priority work yields
 * the number of milliseconds for which it should pause, and work that needs the disk what it waits for.
 */
export type Steps<T> = Generator<number | Promise<unknown> | undefined, T>;
