import { knob } from '../../../base/knob.js';

/** The size of the prefix before each message: a format byte and the length (gRPC over HTTP/2). */
export const PREFIX_BYTES = 5;
const FIRST_CAPACITY_BYTES = knob('partial-message.FIRST_CAPACITY_BYTES', 16 * 1024, [8]);
const GROWTH = 4;

/**
 * Collects a message that arrives in several DATA frames. Memory is allocated for received bytes, not for the
 * length in the prefix, so a client cannot reserve much memory by sending little.
 */
export class PartialMessage {
  readonly #prefix = Buffer.alloc(PREFIX_BYTES);
  #prefixBytes = 0;
  #body: Buffer = EMPTY;
  #bodyBytes = 0;

  /** Takes the required part of `bytes[start, end)`; returns where the rest starts. */
  add(bytes: Buffer, start: number, end: number): number {
    let at = start;
    if (this.#prefixBytes < PREFIX_BYTES) {
      const copied = bytes.copy(
        this.#prefix,
        this.#prefixBytes,
        at,
        Math.min(end, at + PREFIX_BYTES - this.#prefixBytes),
      );
      this.#prefixBytes += copied;
      return at + copied;
    }
    const count = Math.min(end - at, this.lengthBytes - this.#bodyBytes);
    this.#ensure(this.#bodyBytes + count);
    bytes.copy(this.#body, this.#bodyBytes, at, at + count);
    this.#bodyBytes += count;
    at += count;
    return at;
  }

  /** The prefix is complete, so format and length are known. */
  get hasPrefix(): boolean {
    return this.#prefixBytes === PREFIX_BYTES;
  }

  get isComplete(): boolean {
    return this.hasPrefix && this.#bodyBytes === this.lengthBytes;
  }

  get format(): number {
    return this.#prefix[0] ?? 0;
  }

  get lengthBytes(): number {
    return this.#prefix.readUInt32BE(1);
  }

  /** Allocated memory. */
  get capacityBytes(): number {
    return this.#body.length;
  }

  /** The message; available when it is complete. */
  get body(): Buffer {
    return this.#body.subarray(0, this.#bodyBytes);
  }

  #ensure(length: number): void {
    if (length <= this.#body.length) return;
    const wanted = Math.max(length, FIRST_CAPACITY_BYTES.value, this.#body.length * GROWTH);
    const grown = Buffer.allocUnsafeSlow(Math.min(this.lengthBytes, wanted));
    this.#body.copy(grown, 0, 0, this.#bodyBytes);
    this.#body = grown;
  }
}

const EMPTY = Buffer.alloc(0);
