/**
 * Landmarks are a few committed entries, by which two members compare their logs. They decide what
 * timeline ids cannot: whether a disk is an older copy of the same timeline, and whether a member
 * without an id belongs to it.
 */
import { crc32c } from '../base/crc32c.js';
import type { Landmark } from '../membership/index.js';
import type { CommittedEntry } from '../peer/index.js';
import { type Entry, EntryType, type MemoryStorage } from '../raft/index.js';
import type { MemberData } from '../server/member-data.js';
import type { DiskLog } from '../server/replication/disk-log.js';

/** Keeps an answer short. The entry of the last move is always included. */
const MAX_REPORTED_TERMS = 16;
/**
 * A new leader appends an empty entry. The search for the last request skips at most this many
 * entries.
 */
const SEARCHED_ENTRIES = 100;

export interface OwnData extends Pick<MemberData, 'log' | 'state'> {
  /** In a running member, the entries that have left the memory. */
  readonly diskLog?: Pick<DiskLog, 'read'>;
}

/**
 * Whether two lists of entries cannot come from one log. In one log, terms never decrease, and each
 * index has one entry.
 */
export function contradict(
  ours: readonly CommittedEntry[],
  theirs: readonly CommittedEntry[],
): boolean {
  const falls = (a: CommittedEntry, b: CommittedEntry): boolean =>
    a.index <= b.index && a.term > b.term;
  const differ = (a: CommittedEntry, b: CommittedEntry): boolean =>
    a.index === b.index && (a.checksum ?? b.checksum) !== (b.checksum ?? a.checksum);
  return ours.some((a) => theirs.some((b) => falls(a, b) || falls(b, a) || differ(a, b)));
}

/** Whether both lists have the same request. Then one log is the beginning of the other, unless they contradict. */
export const shareRequest = (
  ours: readonly CommittedEntry[],
  theirs: readonly CommittedEntry[],
): boolean =>
  ours.some(
    (a) =>
      a.checksum !== undefined &&
      theirs.some((b) => a.index === b.index && a.checksum === b.checksum),
  );

export const committedIndexOf = ({ log, state }: OwnData): number =>
  Math.max(log.storage.initialState().hardState.commit, state.backend.consistentIndex);

export const lastTermOf = (storage: MemoryStorage): number =>
  storage.term(storage.lastIndex()) ?? 0;

/** Committed entries: the last move, the last one applied, the last request, and both ends of the newest terms. */
export function landmarksOf({ log: { storage }, state }: OwnData): CommittedEntry[] {
  const { backend, cluster } = state;
  const found: CommittedEntry[] = [
    { index: backend.consistentIndex, term: backend.consistentTerm },
  ];
  const moved = cluster.storedMembers().find((member) => member.moved)?.moved;
  if (moved !== undefined) found.push({ index: moved.index, term: moved.term });
  let index = Math.min(storage.initialState().hardState.commit, storage.lastIndex());
  const request = lastRequest(storage, Math.max(index, backend.consistentIndex));
  if (request !== undefined) found.push(landmarkOf(request));
  for (let count = 0; count < MAX_REPORTED_TERMS && index > 0; count++) {
    const term = storage.term(index);
    if (term === undefined) break;
    const first = firstOfTerm(storage, { index, term });
    found.push({ index, term }, { index: first, term });
    index = first - 1;
  }
  return found.filter(({ term }) => term > 0).sort((a, b) => a.index - b.index);
}

const landmarkOf = ({ index, term, data }: Entry): CommittedEntry => ({
  index,
  term,
  checksum: crc32c(data),
});

/**
 * The last committed request. Two timelines can have equal terms, but not equal requests, because
 * request ids contain the time.
 */
function lastRequest(storage: MemoryStorage, committed: number): Entry | undefined {
  const last = Math.min(committed, storage.lastIndex());
  const first = Math.max(storage.firstIndex(), last - SEARCHED_ENTRIES);
  if (first > last) return undefined;
  return storage
    .entries(first, last + 1, Number.MAX_SAFE_INTEGER)
    ?.findLast(({ type, data }) => type === EntryType.normal && data.length > 0);
}

/** The entry at `index` with its checksum; none unless it is committed and still in the log. */
export async function readLandmark(data: OwnData, index: number): Promise<CommittedEntry[]> {
  const {
    log: { storage },
    diskLog,
  } = data;
  if (index > Math.min(committedIndexOf(data), storage.lastIndex())) return [];
  const entries =
    index >= storage.firstIndex()
      ? storage.entries(index, index + 1, Number.MAX_SAFE_INTEGER)
      : await diskLog?.read(index, 0);
  return entries?.slice(0, 1).map(landmarkOf) ?? [];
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
 * Compares this member's data with the landmarks of one that `identify` has accepted:
 *
 * - `behind`: this member has nothing newer.
 * - `ahead`: it has everything that the other has committed, and more.
 * - `unproven`: it has something newer, and its log does not show that it has the rest.
 */
export function compareAge(
  data: OwnData,
  reported: readonly Landmark[],
): 'behind' | 'ahead' | 'unproven' {
  const { storage } = data.log;
  const last = reported.at(-1);
  if (last === undefined) return 'behind';
  const hasNoMore = landmarksOf(data).every(({ index }) => index <= last.index);
  if (lastTermOf(storage) <= last.term && hasNoMore) return 'behind';
  return storage.term(last.index) === last.term ? 'ahead' : 'unproven';
}

/** Whether an entry that another member has committed is later than the end of this log. */
export function lacksEntry({ log: { storage } }: OwnData, entry: Landmark | undefined): boolean {
  const end = { index: storage.lastIndex(), term: lastTermOf(storage) };
  return entry !== undefined && isBefore(end, entry);
}

/** Raft's order of two logs, by their last entries (Raft paper §5.4.1). */
export const isBefore = (a: Landmark, b: Landmark): boolean =>
  a.term < b.term || (a.term === b.term && a.index < b.index);
