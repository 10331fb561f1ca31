/**
 * A stored value is a marker, a CRC-32C of bucket, key and value, and then the value. LevelDB's own
 * checksums do not suffice: its binding verifies none, and a merge makes new ones for whatever it has read.
 */
import { crc32c, viewOf } from '../../base/crc32c.js';

export const HEADER_BYTES = 5;
const MARKER = 0xf5;

/** Computes and verifies checksums. It keeps its view of a buffer, since most have many records. */
export class RecordChecksums {
  #source: Uint8Array = new Uint8Array(0);
  #view = viewOf(this.#source);

  /** Fills in the header of the stored value `target[0, end)`. The key begins at `keyStart`. */
  write(prefix: number, key: Uint8Array, keyStart: number, target: Buffer, end: number): void {
    target[0] = MARKER;
    target.writeUInt32LE(this.#of(crc32c(key, prefix, keyStart), target, HEADER_BYTES, end), 1);
  }

  /** The stored value for a key with its prefix. */
  stored(key: Buffer, value: Uint8Array): Buffer {
    const target = Buffer.allocUnsafe(HEADER_BYTES + value.length);
    target.set(value, HEADER_BYTES);
    this.write(key[0] as number, key, 1, target, target.length);
    return target;
  }

  /** Like {@link matches}, for a key with its prefix and a whole stored value. */
  matchesFor(key: Buffer, stored: Buffer): boolean {
    return this.matches(key[0] as number, key, 1, stored, 0, stored.length);
  }

  /** Whether the stored value `source[start, end)` is what was written under the key. */
  matches(
    prefix: number,
    key: Uint8Array,
    keyStart: number,
    source: Buffer,
    start: number,
    end: number,
  ): boolean {
    if (end - start < HEADER_BYTES || source[start] !== MARKER) return false;
    const crc = this.#of(crc32c(key, prefix, keyStart), source, start + HEADER_BYTES, end);
    return crc === storedChecksum(source, start);
  }

  #of(crc: number, source: Uint8Array, start: number, end: number): number {
    if (source !== this.#source) {
      this.#source = source;
      this.#view = viewOf(source);
    }
    return crc32c(source, crc, start, end, this.#view);
  }
}

export const storedChecksum = (source: Buffer, start = 0): number => source.readUInt32LE(start + 1);

export const hasChecksum = (source: Uint8Array, start = 0, end = source.length): boolean =>
  start < end && source[start] === MARKER;
