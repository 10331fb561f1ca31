/**
 * A move, a restore and a forced start jump to a distant term. That is for members that know no
 * timeline ids: an etcd of the old timeline then loses every election, and none
 * of its later entries has the index and term of one of ours. Nothing here reads a term as evidence.
 */

import { crc32c } from '../base/crc32c.js';
import type { Random } from '../base/random.js';
import { type MemoryStorage, NO_NODE } from '../raft/index.js';
import type { RaftLog } from '../server/member-data.js';
import { promised } from '../storage/disk.js';
import { lastTermOf } from './landmarks.js';

/** The smallest jump of the term: more than a cluster reaches by elections. */
export const MIN_TERM_JUMP = 1_000_000;
/** A random part of the jump, so that two copies of one cluster reach different terms. */
const TERM_JUMP_SPREAD = 100_000_000;
/** Restored clusters begin between this term and its double, beyond all others and within 31 bits. */
const RESTORED_TERMS = 1_000_000_000;

/** A term that no other copy of this log will reach. */
export function distantTerm(storage: MemoryStorage, random: Random): number {
  const from = Math.max(storage.initialState().hardState.term, lastTermOf(storage));
  return from + MIN_TERM_JUMP + random.below(TERM_JUMP_SPREAD);
}

/**
 * The first term after a restore. All restored members compute the same one, so one that starts
 * late does not depose the leader.
 */
export const restoredTerm = (revision: number): number =>
  RESTORED_TERMS + (crc32c(Buffer.from(String(revision))) % RESTORED_TERMS);

/**
 * Raises the term durably. This is safe: to Raft, it looks like many elections in which this member
 * did not vote.
 */
export async function jumpToTerm(term: number, { storage, wal }: RaftLog): Promise<void> {
  const { hardState: before } = storage.initialState();
  if (before.term >= term) return;
  const hardState = { term, vote: NO_NODE, commit: before.commit };
  wal.append(hardState, [], () => {});
  await promised((done) => wal.sync(done));
  storage.setHardState(hardState);
}
