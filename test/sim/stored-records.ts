import type { Dice } from '../support/dice.js';

/** Keys are latin1 strings, which compare as their bytes do. */
export type Change = readonly [key: string, value: Buffer | undefined];

/** The records of a database on a simulated disk. A loss of power takes the newest batches that were not synced. */
export class StoredRecords {
  #values = new Map<string, Buffer>();
  /** In order, unless something was added. */
  #sortedKeys: string[] | undefined = [];
  /** What unsynced batches have changed: the values before. */
  #undo: Change[][] = [];
  /** A view has these values: the next change is made to a copy. */
  #isShared = false;
  sizeBytes = 0;
  /** Records that are not what was written, or have vanished. */
  readonly damagedKeys = new Set<string>();
  /** A table is cut or missing: nothing can be read. */
  hasLostFile = false;

  get isDamaged(): boolean {
    return this.hasLostFile || this.damagedKeys.size > 0;
  }

  /** A record changes, or vanishes, behind the back of the member; also in what a loss of power brings back. */
  damage(key: string, value: Buffer | undefined): void {
    this.#own();
    this.sync();
    this.#set([[key, value]]);
    this.damagedKeys.add(key);
  }

  get(key: string): Buffer | undefined {
    return this.#values.get(key);
  }

  apply(changes: readonly Change[]): void {
    this.#own();
    this.#undo.push(changes.map(([key]) => [key, this.#values.get(key)]));
    this.#set(changes);
    for (const [key] of changes) if (this.damagedKeys.delete(key)) this.sync();
  }

  sync(): void {
    this.#undo = [];
  }

  losePower(dice: Dice): void {
    this.#own();
    const kept = dice.below(this.#undo.length + 1);
    while (this.#undo.length > kept) this.#set((this.#undo.pop() ?? []).reverse());
    this.#undo = [];
  }

  copy(): StoredRecords {
    const copy = new StoredRecords();
    copy.#set([...this.#values]);
    return copy;
  }

  /** What there is now, whatever comes later. */
  view(): RecordsView {
    this.#isShared = true;
    this.#sortedKeys ??= [...this.#values.keys()].sort();
    return { keys: this.#sortedKeys, values: this.#values };
  }

  #own(): void {
    if (!this.#isShared) return;
    this.#isShared = false;
    this.#values = new Map(this.#values);
  }

  #set(changes: readonly Change[]): void {
    for (const [key, value] of changes) {
      const before = this.#values.get(key);
      if ((before === undefined) !== (value === undefined)) this.#sortedKeys = undefined;
      if (value === undefined) this.#values.delete(key);
      else this.#values.set(key, value);
      this.sizeBytes += (value?.length ?? 0) - (before?.length ?? 0);
    }
  }
}

export interface RecordsView {
  readonly keys: readonly string[];
  readonly values: ReadonlyMap<string, Buffer>;
}

/** The place of the first key that is not below `key`. */
export function lowerBound(keys: readonly string[], key: string): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
