/**
 * Many renewals in one request to a kvorum leader. The request holds each lease's id as a big-endian int64. The
 * response holds one int64 for each lease, in the same order: the TTL in seconds, or one of the codes below.
 */

export const BATCH_PATH = '/kvorum/leases';

/** This member does not decide about leases. */
export const NOT_PRIMARY = -2n;
/** The lease has expired, but its revocation is not applied yet. */
export const EXPIRED = -1n;
/** The leader cannot answer at once. The follower asks for this lease alone, so that the others need not wait. */
export const MUST_WAIT = 0n;

export const BATCH_ITEM_BYTES = 8;

export function encodeBatch(values: readonly bigint[]): Buffer {
  const bytes = Buffer.allocUnsafe(values.length * BATCH_ITEM_BYTES);
  for (const [place, value] of values.entries()) {
    bytes.writeBigInt64BE(value, place * BATCH_ITEM_BYTES);
  }
  return bytes;
}

/** Undefined if the length is wrong. */
export function decodeBatch(bytes: Uint8Array): bigint[] | undefined {
  if (bytes.length % BATCH_ITEM_BYTES !== 0) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const length = bytes.length / BATCH_ITEM_BYTES;
  return Array.from({ length }, (_, place) => view.getBigInt64(place * BATCH_ITEM_BYTES));
}
