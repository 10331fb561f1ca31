import { knob } from '../base/knob.js';
import { FrameTooLargeError } from './errors.js';

/** For frames up to this size, memory for the whole frame is allocated as soon as its length is known. */
const EAGER_BYTES = knob('frame-buffer.EAGER_BYTES', 4 * 1024 * 1024, [16]);

const NO_BYTES = Buffer.alloc(0);

/**
 * The undecoded bytes of a stream, which may arrive in chunks of any size. A chunk that starts with a
 * complete frame is read in place. Incomplete frames are collected in a buffer that grows with the data that
 * has arrived, and not with the length that the frame claims to have.
 *
 * Views returned by {@link take} stay valid, because data is only appended.
 */
export class FrameBuffer {
  #bytes: Buffer = NO_BYTES;
  #start = 0;
  #end = 0;
  /** True if this object has allocated the buffer, so its free part may be written. */
  #isOwn = false;
  #wantedBytes = 0;

  /** Number of available bytes. */
  get sizeBytes(): number {
    return this.#end - this.#start;
  }

  /** Says how many bytes the reader needs, so that the next {@link push} allocates enough memory. */
  want(sizeBytes: number): void {
    this.#wantedBytes = sizeBytes;
  }

  push(chunk: Buffer): void {
    const held = this.sizeBytes;
    if (held === 0) {
      this.#bytes = chunk;
      this.#start = 0;
      this.#end = chunk.length;
      this.#isOwn = false;
      return;
    }
    if (!this.#isOwn || this.#bytes.length - this.#end < chunk.length) this.#grow(chunk.length);
    this.#bytes.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  #grow(additionalBytes: number): void {
    const total = this.sizeBytes + additionalBytes;
    const capacity = Math.min(this.#wantedBytes, Math.max(2 * total, EAGER_BYTES.value));
    const larger = Buffer.allocUnsafeSlow(Math.max(total, capacity));
    this.#bytes.copy(larger, 0, this.#start, this.#end);
    this.#end -= this.#start;
    this.#start = 0;
    this.#bytes = larger;
    this.#isOwn = true;
  }

  /** Removes and returns one byte; there must be one. */
  takeByte(): number {
    return this.#bytes[this.#start++] as number;
  }

  /** The unsigned 64-bit big-endian number at the front. At least eight bytes must be available. */
  peekUint64(): number {
    const value =
      this.#bytes.readUInt32BE(this.#start) * 0x1_0000_0000 +
      this.#bytes.readUInt32BE(this.#start + 4);
    if (value > Number.MAX_SAFE_INTEGER) throw new FrameTooLargeError();
    return value;
  }

  /** Removes the first `sizeBytes` bytes, which must be available, and returns a view of them. */
  take(sizeBytes: number): Buffer {
    const start = this.#start;
    this.#start += sizeBytes;
    return this.#bytes.subarray(start, this.#start);
  }

  skip(sizeBytes: number): void {
    this.#start += sizeBytes;
  }
}
