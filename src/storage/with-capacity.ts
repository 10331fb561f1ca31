/**
 * `buffer` if it has `sizeBytes`, or else a larger one that begins with its first `keptBytes`. The rest
 * of that one is not initialized.
 */
export function withCapacity(buffer: Buffer, sizeBytes: number, keptBytes = 0): Buffer {
  if (sizeBytes <= buffer.length) return buffer;
  // With some to spare, sizes that rise a little at a time need few allocations.
  const larger = Buffer.allocUnsafeSlow(Math.ceil(sizeBytes * 1.5));
  buffer.copy(larger, 0, 0, keptBytes);
  return larger;
}
