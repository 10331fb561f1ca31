import { knob } from '../../base/knob.js';

/** Small, because thousands of a connection's streams may be paused with one keep-alive each. */
const FIRST_CAPACITY_BYTES = knob('waiting-input.FIRST_CAPACITY_BYTES', 256, [8]);
/** Data processed per turn of the event loop: thousands of small messages, some milliseconds. */
const PART_BYTES = knob('waiting-input.PART_BYTES', 16 * 1024, [100]);

/**
 * Messages of a client that does not read its responses, or whose handler has paused the stream. Their size
 * is limited by the stream's receive window, which is not increased meanwhile.
 */
export class WaitingInput {
  #bytes: Buffer = Buffer.alloc(0);
  #start = 0;
  #end = 0;
  /** The client has ended its side after these messages. */
  hasEnded = false;
  /** The next part is scheduled for a later turn. */
  isPlanned = false;
  /** The handler must then be told that it can write again. */
  isDrained = false;

  /** Allocated memory. */
  get capacityBytes(): number {
    return this.#bytes.length;
  }

  /** Size of the waiting data. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** Copies `bytes[start, end)`: a few bytes must not keep the whole input buffer in memory. */
  add(bytes: Buffer, start: number, end: number): void {
    const count = end - start;
    if (this.#end + count > this.#bytes.length) this.#grow(this.length + count);
    bytes.copy(this.#bytes, this.#end, start, end);
    this.#end += count;
  }

  /** Passes a part to `take`, which returns where it stopped. The bytes never change afterwards. */
  read(take: (bytes: Buffer, start: number, end: number) => number): void {
    this.#start = take(
      this.#bytes,
      this.#start,
      Math.min(this.#end, this.#start + PART_BYTES.value),
    );
  }

  /** Switches to a new buffer, because messages may still refer to the old one. */
  #grow(length: number): void {
    const grown = Buffer.allocUnsafeSlow(Math.max(FIRST_CAPACITY_BYTES.value, 2 * length));
    this.#bytes.copy(grown, 0, this.#start, this.#end);
    this.#bytes = grown;
    this.#end -= this.#start;
    this.#start = 0;
  }
}
