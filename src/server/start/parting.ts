/**
 * A cluster that moves may be a copy, whose original goes on under the same ids. Raft takes entries
 * of equal index and term for equal (Raft paper §5.3), so the two must not share a term:
 *
 * 1. Members leap to a distant term before they elect a leader at the new addresses. What the
 *    original adds to a log then matches nothing in the copy, and wins no election there.
 * 2. Raft cannot take back what a folder has committed, so its start compares that with the others'.
 */
import type { Random } from '../../base/random.js';
import type { Landmark } from '../../membership/index.js';
import { type MemoryStorage, NO_NODE } from '../../raft/index.js';
import type { MemberData, RaftLog } from '../member-data.js';

/** More elections than an original will hold. */
const LEAST_LEAP = 1_000_000;
/** Keeps two copies of one original apart. */
const LEAP_SPREAD = 100_000_000;
/** Keeps an answer short. The move itself is told at any age. */
const MAX_TOLD_TERMS = 16;

type Data = Pick<MemberData, 'log' | 'state'>;

/** To Raft, this is a long row of elections in which the member has not voted. */
export async function leapTerm({ storage, wal }: RaftLog, random: Random): Promise<void> {
  const { term, commit } = storage.initialState().hardState;
  const from = Math.max(term, lastTermOf(storage));
  const hardState = { term: from + LEAST_LEAP + random.below(LEAP_SPREAD), vote: NO_NODE, commit };
  await new Promise<void>((resolve, reject) => {
    wal.append(hardState, [], () => {});
    wal.sync((error) => (error === null ? resolve() : reject(error)));
  });
  storage.setHardState(hardState);
}

const lastTermOf = (storage: MemoryStorage): number => storage.term(storage.lastIndex()) ?? 0;

/** Committed entries: the last move, the last one applied, and both ends of the newest terms. */
export function landmarksOf({ log: { storage }, state }: Data): Landmark[] {
  const { backend, cluster } = state;
  const found = [{ index: backend.consistentIndex, term: backend.consistentTerm }];
  const moved = cluster.storedMembers().find((member) => member.moved)?.moved;
  if (moved !== undefined) found.push({ index: moved.index, term: moved.term });
  let index = storage.initialState().hardState.commit;
  for (let count = 0; count < MAX_TOLD_TERMS && index > 0; count++) {
    const term = storage.term(index);
    if (term === undefined) break;
    const first = firstOfTerm(storage, { index, term });
    found.push({ index, term }, { index: first, term });
    index = first - 1;
  }
  return found.filter(({ term }) => term > 0).sort((a, b) => a.index - b.index);
}

function firstOfTerm(storage: MemoryStorage, { index, term }: Landmark): number {
  let [low, high] = [storage.firstIndex() - 1, index];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (storage.term(middle) === term) high = middle;
    else low = middle + 1;
  }
  return high;
}

/**
 * How this folder stands to the landmarks of another member:
 *
 * - `parted`: they cannot be of one log, in which terms never decrease.
 * - `behind`: it has nothing newer.
 * - `ahead`: it has all that the other has committed, and more.
 * - `unproven`: it has something newer, and its log does not show that it has the rest.
 */
export function compareHistory(
  data: Data,
  told: readonly Landmark[],
): 'parted' | 'behind' | 'ahead' | 'unproven' {
  const { storage } = data.log;
  const own = landmarksOf(data);
  const falls = (a: Landmark, b: Landmark): boolean => a.index <= b.index && a.term > b.term;
  if (own.some((a) => told.some((b) => falls(a, b) || falls(b, a)))) return 'parted';
  const last = told.at(-1);
  if (last === undefined) return 'behind';
  if (lastTermOf(storage) <= last.term && own.every(({ index }) => index <= last.index))
    return 'behind';
  return storage.term(last.index) === last.term ? 'ahead' : 'unproven';
}
