import { knob } from '../../base/knob.js';

/** Longer keys get a buffer of their own, so that repacking never copies more than 4 MB. */
const MAX_PACKED_BYTES = knob('key-bytes.MAX_PACKED_BYTES', 4096, [4, 8]);
const MIN_CAPACITY_BYTES = knob('key-bytes.MIN_CAPACITY_BYTES', 1024, [8]);
const NO_BYTES: Buffer = Buffer.alloc(0);

/**
 * The keys of one chunk of rows, packed into one buffer. New keys are appended. When the buffer is
 * full or mostly freed, the keys move to a new one of a fitting size, which reuses the freed bytes.
 */
export class KeyBytes {
  /** For each row, the offset and the length of its key. */
  readonly #places: Uint32Array;
  #packed = NO_BYTES;
  #end = 0;
  /** The bytes before `#end` that belong to keys. */
  #usedBytes = 0;
  #long: Map<number, Buffer> | undefined;
  /** No key was freed yet, so rows are taken in order and the chunk will probably be filled. */
  #isFilling = true;

  constructor(rows: number) {
    this.#places = new Uint32Array(rows * 2);
  }

  /** The buffer that holds a key; valid until the next key is added or freed. */
  bufferOf(index: number): Buffer {
    if (this.lengthOf(index) <= MAX_PACKED_BYTES.value) return this.#packed;
    return this.#long?.get(index) as Buffer;
  }

  offsetOf(index: number): number {
    return this.#places[index * 2] as number;
  }

  lengthOf(index: number): number {
    return this.#places[index * 2 + 1] as number;
  }

  /** Makes space for a key. The caller writes it to {@link bufferOf} at {@link offsetOf}. */
  reserve(index: number, lengthBytes: number): void {
    if (lengthBytes > MAX_PACKED_BYTES.value) {
      this.#long ??= new Map();
      this.#long.set(index, Buffer.allocUnsafeSlow(lengthBytes));
    } else {
      if (this.#end + lengthBytes > this.#packed.length) this.#grow(index, lengthBytes);
      this.#places[index * 2] = this.#end;
      this.#end += lengthBytes;
      this.#usedBytes += lengthBytes;
    }
    this.#places[index * 2 + 1] = lengthBytes;
  }

  free(index: number): void {
    if (this.#long?.delete(index) !== true) this.#usedBytes -= this.lengthOf(index);
    this.#places.fill(0, index * 2, index * 2 + 2);
    this.#isFilling = false;
    const { length } = this.#packed;
    if (length > MIN_CAPACITY_BYTES.value && this.#usedBytes * 2 < length) {
      this.#repack(this.#usedBytes * 1.25);
    }
  }

  #grow(index: number, lengthBytes: number): void {
    const neededBytes = this.#usedBytes + lengthBytes;
    const fullBytes = ((neededBytes / (index + 1)) * this.#places.length) / 2;
    // A few keys do not predict the sizes of the rest, so the estimate is limited.
    const guessBytes = this.#isFilling ? Math.min(fullBytes * 1.05, neededBytes * 32) : 0;
    this.#repack(Math.max(guessBytes, neededBytes * (this.#isFilling ? 1.1 : 1.25)));
  }

  #repack(capacityBytes: number): void {
    const old = this.#packed;
    const packed = Buffer.allocUnsafeSlow(
      Math.max(MIN_CAPACITY_BYTES.value, Math.ceil(capacityBytes)),
    );
    this.#packed = packed;
    if (this.#usedBytes === this.#end) {
      old.copy(packed, 0, 0, this.#end);
      return;
    }
    this.#end = 0;
    for (let index = 0; index < this.#places.length / 2; index++) {
      const length = this.lengthOf(index);
      if (length === 0 || length > MAX_PACKED_BYTES.value) continue;
      const offset = this.offsetOf(index);
      this.#places[index * 2] = this.#end;
      this.#end += old.copy(packed, this.#end, offset, offset + length);
    }
  }
}
