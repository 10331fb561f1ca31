/**
 * Combines the code of a change (`revision-key.ts`) and the size of its record in one number. So the index
 * knows the size of every version without using more memory. These numbers have the same order as the codes.
 *
 * For a put that is the first change of its transaction, V8 stores the number as a small integer, which makes
 * lists of old versions fast.
 */
const SIZES = 2 ** 26;

/**
 * Larger records are counted as 64 MB, forty times the default limit of a request. The last few sizes are
 * excluded, because together with a code of 2^27 or more the number would be rounded.
 */
const MAX_SIZE_BYTES = SIZES - 16;

export function sizedCode(code: number, sizeBytes: number): number {
  return code * SIZES + Math.min(sizeBytes, MAX_SIZE_BYTES);
}

export function codeOf(sized: number): number {
  return Math.floor(sized / SIZES);
}

export function sizeOf(sized: number): number {
  return sized - codeOf(sized) * SIZES;
}

/** Whether {@link sizeOf} is the record's size to the byte. */
export function hasExactSize(sized: number): boolean {
  return sized <= Number.MAX_SAFE_INTEGER && sizeOf(sized) < MAX_SIZE_BYTES;
}
