/**
 * CRC-32C (Castagnoli), reflected polynomial 0x82F63B78, used like Go's crc32.Update: pass the checksum so
 * far, and get the one that includes `bytes`. Long inputs go to the processor's instruction, through
 * `@node-rs/crc32`. Tables serve short ones, and all where that library does not load.
 */
import { createRequire } from 'node:module';

/** See scripts/copy-crc-library.mjs. */
const LIBRARY_PATH = '../../programs/crc32/index.cjs';
/**
 * A call of the library takes 500 ns and 0.3 ns a byte, the tables 1 ns a byte: they meet near 800 bytes. But between
 * a control plane's writes the tables leave the processor's cache, and a node's lease then takes over 10 µs with them.
 */
export const MIN_NATIVE_BYTES = 400;
/**
 * Loading the library takes 2.5 MB, and as long as the tables need for this many bytes (15 ms). So a thread
 * loads it only after that much long input, and a short command or an idle member never does.
 */
export const LOAD_AFTER_BYTES = 16 << 20;
const SLICES = 16;
/** For fewer bytes, creating a DataView costs more than it saves. */
const MIN_WORDWISE_BYTES = 64;

/**
 * Table k, at [k · 256, (k + 1) · 256), advances a byte by k more zero bytes. With 16 tables, one step
 * handles 16 bytes. With a DataView this is about twice as fast as 8 bytes per step read one by one.
 */
const TABLES = buildTables();

function buildTables(): Int32Array {
  const tables = new Int32Array(SLICES * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
    tables[byte] = crc;
  }
  for (let index = 256; index < tables.length; index++) {
    const value = tables[index - 256] as number;
    tables[index] = (tables[value & 0xff] as number) ^ (value >>> 8);
  }
  return tables;
}

type NativeCrc = (bytes: Uint8Array, crc: number) => number;

let native: NativeCrc | undefined;
let untilLoadBytes = LOAD_AFTER_BYTES;

function loadWhenDue(sizeBytes: number): NativeCrc | undefined {
  if (untilLoadBytes <= 0) return undefined;
  untilLoadBytes -= sizeBytes;
  if (untilLoadBytes > 0) return undefined;
  try {
    const library: { crc32c: NativeCrc } = createRequire(import.meta.url)(LIBRARY_PATH);
    return library.crc32c;
  } catch {
    // A package has the library's binary only for the platform on which it was built.
    return undefined;
  }
}

/** The view that {@link crc32c} reads through. */
export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * The checksum of the bytes already included in `crc` followed by `bytes[start, end)`; unsigned 32 bits. A caller with many
 * short parts of one buffer saves time by passing its {@link viewOf}.
 */
export function crc32c(
  bytes: Uint8Array,
  crc = 0,
  start = 0,
  end = bytes.length,
  knownView?: DataView,
): number {
  const sizeBytes = end - start;
  if (sizeBytes >= MIN_NATIVE_BYTES) {
    native ??= loadWhenDue(sizeBytes);
    if (native !== undefined) {
      return native(new Uint8Array(bytes.buffer, bytes.byteOffset + start, sizeBytes), crc);
    }
  }
  return crc32cByTables(bytes, crc, start, end, knownView);
}

/** {@link crc32c} without the library. */
export function crc32cByTables(
  bytes: Uint8Array,
  crc: number,
  start: number,
  end: number,
  knownView?: DataView,
): number {
  const table = TABLES;
  let state = ~crc;
  let offset = start;
  // The loop bounds guarantee that these values exist; the casts only tell the compiler.
  if (end - start >= MIN_WORDWISE_BYTES) {
    const view = knownView ?? viewOf(bytes);
    for (const last = end - 16; offset <= last; offset += 16) {
      const first = state ^ view.getInt32(offset, true);
      const second = view.getInt32(offset + 4, true);
      const third = view.getInt32(offset + 8, true);
      const fourth = view.getInt32(offset + 12, true);
      state =
        (table[3840 + (first & 0xff)] as number) ^
        (table[3584 + ((first >>> 8) & 0xff)] as number) ^
        (table[3328 + ((first >>> 16) & 0xff)] as number) ^
        (table[3072 + (first >>> 24)] as number) ^
        (table[2816 + (second & 0xff)] as number) ^
        (table[2560 + ((second >>> 8) & 0xff)] as number) ^
        (table[2304 + ((second >>> 16) & 0xff)] as number) ^
        (table[2048 + (second >>> 24)] as number) ^
        (table[1792 + (third & 0xff)] as number) ^
        (table[1536 + ((third >>> 8) & 0xff)] as number) ^
        (table[1280 + ((third >>> 16) & 0xff)] as number) ^
        (table[1024 + (third >>> 24)] as number) ^
        (table[768 + (fourth & 0xff)] as number) ^
        (table[512 + ((fourth >>> 8) & 0xff)] as number) ^
        (table[256 + ((fourth >>> 16) & 0xff)] as number) ^
        (table[fourth >>> 24] as number);
    }
  }
  for (; offset < end; offset++) {
    state = (table[(state ^ (bytes[offset] as number)) & 0xff] as number) ^ (state >>> 8);
  }
  return ~state >>> 0;
}
