/**
 * LevelDB's internal keys (doc/impl.md in LevelDB's repository): the user key followed by 8 bytes little
 * endian, with the sequence number of the write and, in the lowest byte, whether it was a put or a deletion.
 */
const TRAILER_BYTES = 8;
const DELETION = 0;

/** The length of the user key in an internal key. */
export function userKeyLength(internalLength: number): number {
  return Math.max(internalLength - TRAILER_BYTES, 0);
}

/** A copy of the user key in an internal key. */
export const userKeyOf = (key: Uint8Array): Buffer =>
  Buffer.from(key.subarray(0, userKeyLength(key.length)));

/** Whether the internal key belongs to a deletion. */
export function isDeletion(key: Buffer, internalLength: number): boolean {
  return key[internalLength - TRAILER_BYTES] === DELETION;
}

/** The sequence number of the write. LevelDB numbers writes in order. */
export function sequenceOf(key: Buffer, internalLength: number): number {
  const low = key.readUIntLE(internalLength - TRAILER_BYTES + 1, 3);
  return key.readUInt32LE(internalLength - 4) * 2 ** 24 + low;
}

/** Compares `a[0, aLength)` with `b[0, bLength)`; returns a negative number, 0 or a positive number. */
export function compareKeys(
  a: Uint8Array,
  aLength: number,
  b: Uint8Array,
  bLength: number,
): number {
  const length = Math.min(aLength, bLength);
  for (let at = 0; at < length; at++) {
    const difference = (a[at] as number) - (b[at] as number);
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}

/** Compares internal keys in LevelDB's order: by user key, and the newest write first for equal user keys. */
export function compareInternalKeys(
  a: Uint8Array,
  aLength: number,
  b: Uint8Array,
  bLength: number,
): number {
  const byUserKey = compareKeys(a, userKeyLength(aLength), b, userKeyLength(bLength));
  if (byUserKey !== 0) return byUserKey;
  for (let at = 1; at <= TRAILER_BYTES; at++) {
    const difference = (b[bLength - at] as number) - (a[aLength - at] as number);
    if (difference !== 0) return difference;
  }
  return 0;
}
