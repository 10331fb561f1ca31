declare global {
  interface Buffer {
    /** What `toString('latin1')` calls. Every release of Node has it, but its types do not. */
    latin1Slice(start: number, end: number): string;
  }
}

/** `bytes.toString('latin1')` for the keys of frequent requests: 51 ns instead of 110 ns for 19 bytes. */
export function latin1Of(bytes: Buffer): string {
  return bytes.length === 0 ? '' : bytes.latin1Slice(0, bytes.length);
}
