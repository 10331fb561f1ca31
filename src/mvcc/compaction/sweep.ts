import { Bucket } from '../../storage/backend/index.js';
import { type KeepTest, KeyValueHasher } from '../key-value-hasher.js';
import { codeOfRevisionKey, encodeMainRevision, mainOfRevisionKey } from '../revision-key.js';
import type { KeyValueHash, RecordStore } from '../types.js';
import type { KeptRevisions } from './kept-revisions.js';

/** The task of a compaction on disk. */
export interface SweepBounds {
  /** The revision of the previous compaction. */
  readonly previous: number;
  /** The revision of this compaction. */
  readonly revision: number;
}

/** The interface of a sweep to its compaction. */
export interface SweepOwner {
  /** Marks a record for removal at the end of the slice. */
  remove(key: Buffer, recordBytes: number): void;
  /**
   * Ends a slice: removes the marked records and lets other work run for `pauseMs` or one turn of the event
   * loop. Throws if the sweep must end.
   */
  sliceEnded(pauseMs: number): Promise<void>;
  /** How long to pause after processing this many more records. */
  waitMs(records: number): number;
}

/** The speed of a sweep. */
export interface SweepPace {
  /** Records processed between two pauses. */
  readonly batchLimit: number;
  /** The length of a pause. */
  readonly sleepIntervalMs: number;
}

/**
 * Visits all records up to the revision of a compaction. Decides which of them are removed, and computes the
 * hash of the state that the compaction found.
 */
export async function sweepRecords(
  { previous, revision }: SweepBounds,
  kept: KeptRevisions,
  { batchLimit, sleepIntervalMs }: SweepPace,
  store: RecordStore,
  owner: SweepOwner,
): Promise<KeyValueHash> {
  const isHashed: KeepTest = (main, code) => kept.isEmpty || kept.includes(main, code);
  const hasher = new KeyValueHasher(previous, revision, isHashed);
  let sinceRest = 0;
  // If an old version cannot be read, its deletion must stay: otherwise the key would reappear.
  const range = { lt: encodeMainRevision(revision + 1), isChecked: true };
  for await (const batch of store.scan(Bucket.key, range)) {
    for (const [key, record] of batch) {
      hasher.add(key, record, 0, record.length);
      const isKept = kept.includes(mainOfRevisionKey(key), codeOfRevisionKey(key));
      if (!isKept) owner.remove(key, record.length);
      if (++sinceRest < batchLimit) continue;
      sinceRest = 0;
      await owner.sliceEnded(Math.max(sleepIntervalMs, owner.waitMs(batchLimit)));
    }
  }
  await owner.sliceEnded(0);
  return hasher.result();
}
