import { knob } from '../../base/knob.js';

/** A larger value stays in its own Buffer: copying it would take more memory than that saves. */
const MAX_COPIED_BYTES = knob('packed-records.MAX_COPIED_BYTES', 256, [30]);
/** Takes the place of a value that was copied. */
const COPIED = Buffer.alloc(0);

/** A record that waits to be written. */
export interface BufferedRecord {
  /** The prefix byte of its bucket. */
  readonly prefix: number;
  readonly key: Buffer;
  /** `undefined`: the key is deleted. */
  readonly value: Buffer | undefined;
}

/**
 * Many records in a few objects. With Buffers of its own, a small record takes 200 bytes of V8's heap, so the
 * deletion of some million keys would fill it: such a group stays in memory until all of it can be written.
 */
export class PackedRecords {
  readonly #prefixes: Uint8Array;
  /** Keys and small values, in the order of the records. */
  readonly #bytes: Buffer;
  /** Where in `#bytes` each key starts, and where it ends and its copied value starts. */
  readonly #starts: Uint32Array;
  readonly #values: (Buffer | undefined)[];
  /** The positions of the records in the order of their keys, and the oldest record of a key first. */
  readonly #sorted: Uint16Array;

  /** Takes at most 2^16 records. */
  constructor(
    prefixes: readonly number[],
    keys: readonly Buffer[],
    values: readonly (Buffer | undefined)[],
  ) {
    this.#prefixes = Uint8Array.from(prefixes);
    this.#values = values.map((value) => (isSmall(value) ? COPIED : value));
    this.#starts = new Uint32Array(2 * keys.length + 1);
    const parts: Buffer[] = [];
    let sizeBytes = 0;
    for (const [at, key] of keys.entries()) {
      const value = values[at];
      for (const part of [key, isSmall(value) ? value : COPIED]) {
        sizeBytes += part.length;
        parts.push(part);
        this.#starts[parts.length] = sizeBytes;
      }
    }
    this.#bytes = Buffer.concat(parts, sizeBytes);
    // Keys of the key bucket are revisions, so they are sorted already, and this takes one comparison for each.
    const order = Array.from(keys, (_, at) => at);
    order.sort((a, b) => this.#compare(a, prefixes[b] ?? 0, keys[b] ?? COPIED) || a - b);
    this.#sorted = Uint16Array.from(order);
  }

  at(position: number): BufferedRecord {
    const value = this.#values[position];
    return {
      prefix: this.#prefixes[position] as number,
      key: this.#part(2 * position),
      value: value === COPIED ? this.#part(2 * position + 1) : value,
    };
  }

  /** The newest record for the key. */
  find(prefix: number, key: Buffer): BufferedRecord | undefined {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compare(this.#sorted[middle] as number, prefix, key) > 0) high = middle;
      else low = middle + 1;
    }
    const last = this.#sorted[low - 1];
    return last !== undefined && this.#compare(last, prefix, key) === 0 ? this.at(last) : undefined;
  }

  #part(index: number): Buffer {
    return this.#bytes.subarray(this.#starts[index], this.#starts[index + 1]);
  }

  /** Compares the key of a record with another one. For keys this short, a loop is faster than `Buffer.compare`. */
  #compare(position: number, prefix: number, key: Buffer): number {
    const bytes = this.#bytes;
    const start = this.#starts[2 * position] as number;
    const length = (this.#starts[2 * position + 1] as number) - start;
    let difference = (this.#prefixes[position] as number) - prefix;
    for (let index = 0; difference === 0 && index < length && index < key.length; index++) {
      difference = (bytes[start + index] as number) - (key[index] as number);
    }
    return difference === 0 ? length - key.length : difference;
  }
}

function isSmall(value: Buffer | undefined): value is Buffer {
  return value !== undefined && value.length <= MAX_COPIED_BYTES.value;
}
