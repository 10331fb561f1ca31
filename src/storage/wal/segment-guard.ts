import type { DiskFile } from '../disk.js';

/** At most one write in this time pays for a look at the file. */
const INTERVAL_MS = 100;

/**
 * Notices that another program has taken the open segment away. The system goes on accepting writes
 * to such a file, but the next start would not find them. A moved file keeps them, and a stop would only
 * hasten a start without it.
 */
export class SegmentGuard {
  readonly #segmentSizeBytes: number;
  #dueMs = Number.NEGATIVE_INFINITY;

  /** An open segment has this size from its start. */
  constructor(segmentSizeBytes: number) {
    this.#segmentSizeBytes = segmentSizeBytes;
  }

  /** Resolves to the fault, or null. Undefined on a disk that has no other programs. */
  check(file: DiskFile, path: string): Promise<Error | null> | undefined {
    return file.sizeBytesAt?.(path).then(
      (sizeBytes) => {
        if (sizeBytes !== undefined && sizeBytes >= this.#segmentSizeBytes) return null;
        const deed = sizeBytes === undefined ? 'deleted or replaced' : 'truncated';
        return new Error(`another program has ${deed} the open segment`);
      },
      // That proves nothing. If the disk fails, the write says so.
      () => null,
    );
  }

  checkIfDue(file: DiskFile, path: string, nowMs: number): Promise<Error | null> | undefined {
    if (nowMs < this.#dueMs) return undefined;
    this.#dueMs = nowMs + INTERVAL_MS;
    return this.check(file, path);
  }
}
