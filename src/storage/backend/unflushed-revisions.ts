import { BUCKET_PREFIXES } from './buckets.js';
import { BATCH_BYTES, BATCH_PAIRS, type ScanRange } from './scan.js';
import type { WriteBuffer } from './write-buffer.js';

/** The buffered revisions after `lastKey` that are in a range. Each batch takes little time, and so may be empty. */
export function* putsAfter(
  buffers: readonly WriteBuffer[],
  lastKey: Buffer,
  { gte, lt }: ScanRange,
): Generator<[Buffer, Buffer][]> {
  for (const buffer of buffers) {
    for (let at = 0; at < buffer.recordCount;) {
      const batch: [Buffer, Buffer][] = [];
      const end = Math.min(buffer.recordCount, at + BATCH_PAIRS.value);
      for (let sizeBytes = 0; at < end && sizeBytes < BATCH_BYTES.value; at++) {
        const { prefix, key, value } = buffer.at(at);
        if (prefix !== BUCKET_PREFIXES.key || value === undefined) continue;
        const isInRange = !(gte && key.compare(gte) < 0) && !(lt && key.compare(lt) >= 0);
        if (!isInRange || key.compare(lastKey) <= 0) continue;
        batch.push([key, value]);
        sizeBytes += value.length;
      }
      yield batch;
    }
  }
}
