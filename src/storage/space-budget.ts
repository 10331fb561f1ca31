/** The one budget for disk space: each kind of work must leave what the more urgent kinds need. */

const MIB = 2 ** 20;

/** What must stay free after each kind of work, the most urgent first. Votes, logins and compactions always go on. */
export const LEAVES_FREE_BYTES = {
  /** The alarm: one entry, and the zeros that the WAL writes after it. */
  alarm: MIB / 2,
  /** A truncation that frees WAL files, or a migration. */
  rescue: 4 * MIB,
  /** A rewrite whose size is known exactly, or a file of the backup. LevelDB can still write its memtables. */
  table: 8 * MIB,
  /** A deletion or a received snapshot. A region that is nearly dead can still be rewritten. */
  deletion: 12 * MIB,
  /** Any other rewrite, and the reopening of a LevelDB. */
  rewrite: 16 * MIB,
  /** The puts that a full follower takes to reach a later compaction. A usual region can still be rewritten. */
  catchUp: 24 * MIB,
  /** A put or a new lease. The largest merge still fits. */
  put: 48 * MIB,
  /** What only saves work: dead revisions, old WAL, a checkpoint, the copy of a torn WAL file. */
  optional: 56 * MIB,
  /** A rewrite of tables that a reader keeps, which frees nothing yet. A disk with this much is *ample*. */
  besideReader: 256 * MIB,
} as const;

export type Work = keyof typeof LEAVES_FREE_BYTES;

/** Both are infinite if they are unknown. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/** From this size on, a store has the largest regions and merges. */
const LARGE_STORE_BYTES = 32 * MIB;
const LEAST_SHARE = 0.25;

export const UNLIMITED: DiskSpace = { freeBytes: Infinity, sizeBytes: Infinity };

/**
 * How much this work may write; negative if the disk lacks that much for it. On a tiny disk all amounts shrink, so
 * that puts can fill half of it. What is kept for regions and merges also shrinks with a small store.
 */
export function freeSpaceFor(work: Work, space: DiskSpace, storeBytes = Infinity): number {
  const { freeBytes, sizeBytes } = space;
  const leftBytes = LEAVES_FREE_BYTES[work];
  const mergeBytes =
    work === 'besideReader' ? 0 : Math.max(0, leftBytes - LEAVES_FREE_BYTES.rewrite);
  const share = Math.min(1, Math.max(LEAST_SHARE, storeBytes / LARGE_STORE_BYTES));
  const scale = Math.min(1, sizeBytes / (2 * LEAVES_FREE_BYTES.put));
  return freeBytes - Math.min(scale * leftBytes, leftBytes - (1 - share) * mergeBytes);
}

/** Dead revisions and old WAL may each take half of the optional space that there would be without them. */
export function allowanceOf(takenBytes: number, freeBytes: number): number {
  return Math.max(0, (takenBytes + freeBytes) / 2);
}
