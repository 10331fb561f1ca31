import type { DiskFile } from '../disk.js';

/** The file is checked at most once in this time. */
const INTERVAL_MS = 100;

/**
 * Notices that another program has deleted or truncated the open segment. The system still accepts writes to
 * such a file, but the next start would not find them. A file that was only moved is tolerated: it keeps the
 * writes, and stopping would only cause an earlier start without it.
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
      // A failed check proves nothing. If the disk is broken, the write reports it.
      () => null,
    );
  }

  checkIfDue(file: DiskFile, path: string, nowMs: number): Promise<Error | null> | undefined {
    if (nowMs < this.#dueMs) return undefined;
    this.#dueMs = nowMs + INTERVAL_MS;
    return this.check(file, path);
  }
}
