import { createHash } from 'node:crypto';

/** Choices that depend only on a seed. */
export class Dice {
  readonly #seed: string;
  #count = 0;

  constructor(seed: string) {
    this.#seed = seed;
  }

  pick<Item>(items: readonly Item[]): Item {
    const hash = createHash('sha256')
      .update(`${this.#seed} ${this.#count++}`)
      .digest();
    return items[hash.readUInt32BE() % items.length] as Item;
  }
}
