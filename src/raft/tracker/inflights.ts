import { RaftInvariantError } from '../errors.js';

/** Limits of the messages in flight to one follower. */
export interface InflightLimits {
  readonly maxMessages: number;
  readonly maxBytes: number;
}

/**
 * The append messages in flight to one follower: a ring buffer of (last index, size) that grows as
 * needed. Indexes are added in ascending order and removed from the front.
 */
export class Inflights {
  readonly #limits: InflightLimits;
  #indexes: number[] = [];
  #sizes: number[] = [];
  #start = 0;
  #count = 0;
  #bytes = 0;
  /** So many of the oldest have arrived, and wait only for the follower's disk. They count by their size alone. */
  #receivedCount = 0;

  constructor(limits: InflightLimits) {
    this.#limits = limits;
  }

  /** Number of messages in flight. */
  get count(): number {
    return this.#count;
  }

  /** Whether no further message may be sent. */
  get full(): boolean {
    const { maxMessages, maxBytes } = this.#limits;
    return this.#count - this.#receivedCount >= maxMessages || this.#bytes >= maxBytes;
  }

  /** Adds a message that ends at `index` and has `sizeBytes` of entries. It may exceed the byte limit. */
  add(index: number, sizeBytes: number): void {
    if (this.full) throw new RaftInvariantError('cannot add to full inflights');
    if (this.#count === this.#indexes.length) this.#grow();
    const position = (this.#start + this.#count) % this.#indexes.length;
    this.#indexes[position] = index;
    this.#sizes[position] = sizeBytes;
    this.#count++;
    this.#bytes += sizeBytes;
  }

  /** Removes the messages that end at or before `index`. */
  freeUpTo(index: number): void {
    const capacity = this.#indexes.length;
    while (this.#count > 0 && (this.#indexes[this.#start] as number) <= index) {
      this.#bytes -= this.#sizes[this.#start] as number;
      this.#start = this.#start + 1 === capacity ? 0 : this.#start + 1;
      this.#count--;
      if (this.#receivedCount > 0) this.#receivedCount--;
    }
  }

  /** The follower has the messages that end at or before `index` in its memory. */
  receivedUpTo(index: number): void {
    for (; this.#receivedCount < this.#count; this.#receivedCount++) {
      const position = (this.#start + this.#receivedCount) % this.#indexes.length;
      if ((this.#indexes[position] as number) > index) return;
    }
  }

  /** Removes all messages. */
  reset(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
    this.#receivedCount = 0;
  }

  /** Doubles the ring buffer, and moves the oldest message to the front. */
  #grow(): void {
    const capacity = Math.max(2 * this.#indexes.length, 8);
    const indexes = new Array<number>(capacity).fill(0);
    const sizes = new Array<number>(capacity).fill(0);
    for (let offset = 0; offset < this.#count; offset++) {
      const position = (this.#start + offset) % this.#indexes.length;
      indexes[offset] = this.#indexes[position] as number;
      sizes[offset] = this.#sizes[position] as number;
    }
    this.#indexes = indexes;
    this.#sizes = sizes;
    this.#start = 0;
  }
}
