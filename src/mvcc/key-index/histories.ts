import { knob, relate } from '../../base/knob.js';

/** Versions in a sealed block. The history of a key that was written a million times is never copied. */
const BLOCK_VERSIONS = knob('histories.BLOCK_VERSIONS', 256, [2, 4]);
relate('doubling the capacity of a row reaches a block', () =>
  Number.isInteger(Math.log2(BLOCK_VERSIONS.value)),
);
const MIN_CAPACITY_VERSIONS = knob('histories.MIN_CAPACITY_VERSIONS', 64, [1]);
/** A new shared array has capacity for so many times what is used. */
const GROWTH = 1.5;

/** A version is two numbers: its main revision, and its sized code (`sized-code.ts`). */
export const MAIN = 0;
export const SIZED = 1;

/** For each row: where its newest versions lie, how many they are, and how many would fit there. */
const OFFSET = 0;
const LENGTH = 1;
const CAPACITY = 2;
const PLACE_NUMBERS = 3;

/** The older part of a long history. */
interface Sealed {
  readonly blocks: Float64Array[];
  /** Versions at the start of the first block that are dropped. */
  skipped: number;
  count: number;
}

/**
 * The older versions of the keys in one chunk of rows, oldest first. A row's newest ones lie in an
 * array that all rows share; when they fill a block, they move out into one of their own.
 */
export class Histories {
  readonly #rows: number;
  readonly #places: Uint32Array;
  #shared = new Float64Array(MIN_CAPACITY_VERSIONS.value * 2);
  #end = 0;
  /** The sum of all rows' capacity, at most `#end`. */
  #usedVersions = 0;
  #sealed: Map<number, Sealed> | undefined;

  constructor(rows: number) {
    this.#rows = rows;
    this.#places = new Uint32Array(rows * PLACE_NUMBERS);
  }

  get isEmpty(): boolean {
    return this.#usedVersions === 0;
  }

  /** The size of the array that the rows share; for tests. */
  get sharedBytes(): number {
    return this.#shared.byteLength;
  }

  count(index: number): number {
    return this.#place(index, LENGTH) + (this.#sealed?.get(index)?.count ?? 0);
  }

  /** {@link MAIN} or {@link SIZED} of the version at a position below {@link count}. */
  numberAt(index: number, position: number, column: number): number {
    const sealed = this.#sealed?.get(index);
    if (sealed !== undefined && position < sealed.count) {
      const at = position + sealed.skipped;
      const block = sealed.blocks[Math.floor(at / BLOCK_VERSIONS.value)] as Float64Array;
      return block[(at % BLOCK_VERSIONS.value) * 2 + column] as number;
    }
    const at = this.#place(index, OFFSET) + position - (sealed?.count ?? 0);
    return this.#shared[at * 2 + column] as number;
  }

  push(index: number, main: number, sized: number): void {
    const places = this.#places;
    const place = index * PLACE_NUMBERS;
    const capacity = places[place + CAPACITY] as number;
    if (places[place + LENGTH] === capacity) {
      if (capacity === BLOCK_VERSIONS.value) this.#seal(index);
      else this.#enlarge(index, Math.max(1, capacity * 2));
    }
    const length = places[place + LENGTH] as number;
    const at = ((places[place + OFFSET] as number) + length) * 2;
    this.#shared[at + MAIN] = main;
    this.#shared[at + SIZED] = sized;
    places[place + LENGTH] = length + 1;
  }

  /**
   * Call it before {@link push} if many rows are about to get a version. If that needs a larger
   * array, all rows get their capacity now: growing step by step would copy everything five times.
   */
  expectMany(index: number): void {
    const capacity = this.#place(index, CAPACITY);
    if (this.#place(index, LENGTH) < capacity || capacity === BLOCK_VERSIONS.value) return;
    if ((this.#end + this.#capacityForNext(index)) * 2 > this.#shared.length) this.#enlargeAll();
  }

  #enlargeAll(): void {
    let capacity = 0;
    const usedBefore = this.#usedVersions;
    for (let row = 0; row < this.#rows; row++) {
      const wanted = this.#capacityForNext(row);
      capacity += wanted;
      // A row without versions has no capacity; it will take its one from the end.
      if (this.#place(row, CAPACITY) > 0) this.#setCapacity(row, wanted);
    }
    this.#repack(Math.max(capacity, usedBefore * GROWTH));
  }

  /** The capacity that a row has after its next version. */
  #capacityForNext(index: number): number {
    const capacity = this.#place(index, CAPACITY);
    const mustGrow = this.#place(index, LENGTH) === capacity && capacity < BLOCK_VERSIONS.value;
    return mustGrow ? Math.max(1, capacity * 2) : capacity;
  }

  /** Forgets the oldest versions of a row; it must have so many. */
  drop(index: number, count: number): void {
    const rest = count - this.#dropSealed(index, count);
    if (rest === 0) return;
    const offset = this.#place(index, OFFSET);
    const length = this.#place(index, LENGTH);
    this.#shared.copyWithin(offset * 2, (offset + rest) * 2, (offset + length) * 2);
    this.#places[index * PLACE_NUMBERS + LENGTH] = length - rest;
    // A key that was written often once, and now and then ever since, must not keep the capacity of that time.
    let capacity = length > rest ? this.#place(index, CAPACITY) : 0;
    while (capacity > 0 && (length - rest) * 4 <= capacity) capacity /= 2;
    this.#setCapacity(index, capacity);
    const sharedVersions = this.#shared.length / 2;
    if (sharedVersions > MIN_CAPACITY_VERSIONS.value && this.#usedVersions * 4 < sharedVersions)
      this.#repack(this.#usedVersions * GROWTH);
  }

  #place(index: number, column: number): number {
    return this.#places[index * PLACE_NUMBERS + column] as number;
  }

  #seal(index: number): void {
    const start = this.#place(index, OFFSET) * 2;
    this.#sealed ??= new Map();
    const sealed = this.#sealed.get(index) ?? { blocks: [], skipped: 0, count: 0 };
    this.#sealed.set(index, sealed);
    sealed.blocks.push(this.#shared.slice(start, start + BLOCK_VERSIONS.value * 2));
    sealed.count += BLOCK_VERSIONS.value;
    this.#places[index * PLACE_NUMBERS + LENGTH] = 0;
  }

  /** Returns how many of `count` versions were sealed ones. */
  #dropSealed(index: number, count: number): number {
    const sealed = this.#sealed?.get(index);
    if (sealed === undefined) return 0;
    const dropped = Math.min(count, sealed.count);
    sealed.count -= dropped;
    sealed.blocks.splice(0, Math.floor((sealed.skipped + dropped) / BLOCK_VERSIONS.value));
    sealed.skipped = (sealed.skipped + dropped) % BLOCK_VERSIONS.value;
    if (sealed.count === 0) this.#sealed?.delete(index);
    return dropped;
  }

  #setCapacity(index: number, capacity: number): void {
    this.#usedVersions += capacity - this.#place(index, CAPACITY);
    this.#places[index * PLACE_NUMBERS + CAPACITY] = capacity;
  }

  #enlarge(index: number, capacity: number): void {
    if ((this.#end + capacity) * 2 > this.#shared.length)
      this.#repack((this.#usedVersions + capacity) * GROWTH);
    this.#setCapacity(index, capacity);
    this.#moveToEnd(index, this.#shared);
  }

  #repack(capacity: number): void {
    const old = this.#shared;
    this.#shared = new Float64Array(Math.max(MIN_CAPACITY_VERSIONS.value, Math.ceil(capacity)) * 2);
    this.#end = 0;
    for (let index = 0; index < this.#rows; index++) {
      if (this.#place(index, CAPACITY) > 0) this.#moveToEnd(index, old);
    }
  }

  #moveToEnd(index: number, source: Float64Array): void {
    const from = this.#place(index, OFFSET) * 2;
    const to = this.#end * 2;
    const numbers = this.#place(index, LENGTH) * 2;
    const shared = this.#shared;
    for (let at = 0; at < numbers; at++) shared[to + at] = source[from + at] as number;
    this.#places[index * PLACE_NUMBERS + OFFSET] = this.#end;
    this.#end += this.#place(index, CAPACITY);
  }
}
