/**
 * Answers one question, for a start and for the running member: is that member in my cluster, and
 * on my timeline? A timeline is one unbroken Raft log.
 *
 * The ids cannot answer it. They are hashes of URLs and token, so a restore, a forced start, a copy
 * and a second bootstrap all have the ids of the original. Raft assumes that entries with equal
 * index and term are equal (Raft paper §5.3), and would mix two such timelines without noticing.
 * Three things keep them apart:
 *
 * 1. A move, a restore and a forced start jump to a distant term, so they share no later term with
 *    the timeline that they leave.
 * 2. A restore stores the revision at which it begins, because all restored logs look alike.
 * 3. Members compare that revision, and a few committed entries, which are called landmarks.
 */
import { crc32c } from '../base/crc32c.js';
import type { Random } from '../base/random.js';
import { clusterId, type Landmark, memberId } from '../membership/index.js';
import type { ClusterQueries, CommittedEntry, Standing, StandingQuestion } from '../peer/index.js';
import { type Entry, EntryType, type MemoryStorage, NO_NODE } from '../raft/index.js';
import { BOOTSTRAP_TERM } from '../recovery/directory/initial-wal.js';
import type { MemberData, RaftLog } from '../server/member-data.js';
import type { DiskLog } from '../server/replication/disk-log.js';
import { RESTORE_KEY } from '../server/state/state.js';
import { Bucket } from '../storage/backend/index.js';
import { EMPTY_ORIGIN } from './facts.js';

/** The smallest jump of the term: more than a cluster reaches by elections. */
export const MIN_TERM_JUMP = 1_000_000;
/** A random part of the jump, so that two copies of one cluster reach different terms. */
const TERM_JUMP_SPREAD = 100_000_000;
/** Restored clusters begin between this term and its double, beyond all others and within 31 bits. */
const RESTORED_TERMS = 1_000_000_000;
/**
 * Terms this close belong to one restore. Two different restores collide twice in a million times.
 */
const SAME_RESTORE_TERMS = 1000;
/** Keeps an answer short. The entry of the last move is always included. */
const MAX_REPORTED_TERMS = 16;
/**
 * A new leader appends an empty entry. The search for the last request skips at most this many
 * entries.
 */
const SEARCHED_ENTRIES = 100;
const DEFAULT_TOKEN = 'etcd-cluster';

export interface OwnData extends Pick<MemberData, 'log' | 'state'> {
  /** In a running member, the entries that have left the memory. */
  readonly diskLog?: Pick<DiskLog, 'read'>;
}

export interface Identified {
  /**
   * - `same`: nothing shows a difference. With etcd or an earlier kvorum, only the cluster id is
   *   compared.
   * - `no-data`: it has this cluster's id, but neither data nor a leader so far.
   */
  readonly relation: 'same' | 'no-data' | 'other-timeline' | 'other-cluster';
  readonly standing: Standing;
}

/**
 * Asks the member at `url`, and compares its answer with `own`: this member's data or, if it has
 * none, only its cluster id.
 * @throws PeerRequestError, or the system's error, if nobody answers there
 */
export async function identify(
  url: string,
  own: OwnData | bigint,
  queries: Pick<ClusterQueries, 'standing' | 'members'>,
): Promise<Identified> {
  const data = typeof own === 'bigint' ? undefined : own;
  // Take our position before asking. The answer may lack entries that we commit meanwhile, and that
  // must not count as a difference.
  const before = data && {
    ...data.log.storage.initialState().hardState,
    landmarks: landmarksOf(data),
    servedIndex: data.state.cluster.member(data.log.memberId)?.clientUrls.length
      ? data.state.backend.consistentIndex
      : Number.POSITIVE_INFINITY,
  };
  const index = before?.landmarks.find(({ checksum }) => checksum !== undefined)?.index;
  const reported = await queries.standing(url, { asker: data && introduce(data), index });
  const standing: Standing = reported ?? {
    clusterId: (await queries.members(url)).clusterId,
    stage: 'running',
    origin: '',
  };
  const answer = (relation: Identified['relation']): Identified => ({ relation, standing });
  if (standing.clusterId !== (data?.log.clusterId ?? own)) return answer('other-cluster');
  if (hasNoData(standing)) return answer('no-data');
  if (data === undefined || before === undefined) return answer('same');
  const { landmarks = [], history } = standing;
  const asked = landmarks.filter(({ checksum }) => checksum !== undefined);
  const entries = await Promise.all(asked.map((each) => readLandmark(data, each.index)));
  const hasDiverged =
    contradict([...before.landmarks, ...entries.flat()], landmarks) ||
    // We had already served at an index at which it says that we never had, so its cluster was
    // bootstrapped again. This shows even if both WALs are truncated.
    (history !== undefined && history.askerUnusedIndex >= before.servedIndex) ||
    // A leader has every entry that was committed up to its term (Raft paper §5.4).
    (history?.leads !== undefined &&
      history.leads.term >= before.term &&
      history.leads.index < before.commit) ||
    (history !== undefined &&
      areOfTwoRestores(
        { revision: data.state.cluster.restoredRevision, landmarks: before.landmarks },
        { revision: history.restoredRevision, landmarks },
      ));
  return answer(hasDiverged ? 'other-timeline' : 'same');
}

function introduce({
  log: { clusterId, memberId: from },
  state,
}: OwnData): StandingQuestion['asker'] {
  return { clusterId, from, peerUrls: state.cluster.member(from)?.peerUrls ?? [] };
}

/**
 * An initial member that has lost its disk answers with the right cluster id, but proves nothing.
 */
function hasNoData({ stage, origin, move }: Standing): boolean {
  return (
    stage === 'blank' || stage === 'prepared' || (origin === EMPTY_ORIGIN && !move?.isUnderWay)
  );
}

/**
 * Whether two lists of entries cannot come from one log. In one log, terms never decrease, and each
 * index has one entry.
 */
function contradict(ours: readonly CommittedEntry[], theirs: readonly CommittedEntry[]): boolean {
  const falls = (a: CommittedEntry, b: CommittedEntry): boolean =>
    a.index <= b.index && a.term > b.term;
  const differ = (a: CommittedEntry, b: CommittedEntry): boolean =>
    a.index === b.index && (a.checksum ?? b.checksum) !== (b.checksum ?? a.checksum);
  return ours.some((a) => theirs.some((b) => falls(a, b) || falls(b, a) || differ(a, b)));
}

interface Beginning {
  readonly revision: number;
  readonly landmarks: readonly Landmark[];
}

/**
 * Whether two members come from different restores. The stored revision alone cannot decide that:
 * etcd and earlier kvorums do not store it, and keep whatever the snapshot had. Such a member still
 * reaches the restore's term through the others, so the terms are compared too.
 */
function areOfTwoRestores(a: Beginning, b: Beginning): boolean {
  const [termOfA = 0, termOfB = 0] = [a, b].map(({ revision, landmarks }) => {
    const term = landmarks.at(-1)?.term ?? 0;
    return term > BOOTSTRAP_TERM || revision === 0 ? term : restoredTerm(revision);
  });
  if (a.revision === b.revision || Math.abs(termOfA - termOfB) < SAME_RESTORE_TERMS) return false;
  if (a.revision > 0 && b.revision > 0) return true;
  const [revision, term] = a.revision > 0 ? [a.revision, termOfB] : [b.revision, termOfA];
  return term > BOOTSTRAP_TERM && term < restoredTerm(revision);
}

/** What the WAL shows of a member's timeline when its store is damaged. */
export interface LogSummary {
  /** The term of its last vote or leader. */
  readonly term: number;
  readonly committedIndex: number;
  readonly mayMove: boolean;
  termOf(index: number): number | undefined;
}

/** Whether a store that ends with this entry must be from another timeline than the log. */
export function isForeignState(entry: Landmark, log: LogSummary): boolean {
  const index = Math.min(entry.index, log.committedIndex);
  const term = log.termOf(index);
  if (term !== undefined && contradict([{ index, term }], [entry])) return true;
  if (log.termOf(entry.index) === entry.term || log.mayMove || log.term <= BOOTSTRAP_TERM)
    return false;
  return isOfRestore(Math.max(entry.term, log.term)) && !isNear(entry.term, log.term);
}

export const isOfRestore = (term: number): boolean => term >= RESTORED_TERMS;

/** Whether two terms are so close that no jump lies between them. */
export const isNear = (a: number, b: number): boolean => Math.abs(a - b) < MIN_TERM_JUMP / 2;

/**
 * Whether a cluster with these members may have been bootstrapped with this token. If not, the
 * operator has chosen a new token to begin a new cluster. The default token always matches: kubeadm
 * uses no other, and the ids of members that joined later do not follow from their flags.
 */
export function mayHaveToken(
  token: string,
  id: bigint,
  members: readonly { readonly id?: bigint; readonly peerUrls: readonly string[] }[],
): boolean {
  return (
    token === DEFAULT_TOKEN ||
    members.some(
      (each) => each.id === memberId(each.peerUrls, token) || id === loneId(each.peerUrls, token),
    )
  );
}

const loneId = (peerUrls: readonly string[], token: string): bigint =>
  clusterId([memberId(peerUrls, token)]);

const lastTermOf = (storage: MemoryStorage): number => storage.term(storage.lastIndex()) ?? 0;

/** A term that no other copy of this log will reach. */
export function distantTerm(storage: MemoryStorage, random: Random): number {
  const from = Math.max(storage.initialState().hardState.term, lastTermOf(storage));
  return from + MIN_TERM_JUMP + random.below(TERM_JUMP_SPREAD);
}

/**
 * The first term after a restore. All restored members compute the same one, so one that starts
 * late does not depose the leader.
 */
const restoredTerm = (revision: number): number =>
  RESTORED_TERMS + (crc32c(Buffer.from(String(revision))) % RESTORED_TERMS);

/**
 * Raises the term durably. This is safe: to Raft, it looks like many elections in which this member
 * did not vote.
 */
export async function jumpToTerm(term: number, { storage, wal }: RaftLog): Promise<void> {
  const { hardState: before } = storage.initialState();
  if (before.term >= term) return;
  const hardState = { term, vote: NO_NODE, commit: before.commit };
  await new Promise<void>((resolve, reject) => {
    wal.append(hardState, [], () => {});
    wal.sync((error) => (error === null ? resolve() : reject(error)));
  });
  storage.setHardState(hardState);
}

/**
 * Begins a new timeline for restored data. The first start does this, because the restore itself
 * may have been made by etcd's `etcdutl`. It can be repeated until there is a leader.
 */
export async function beginRestoredTimeline({ log, state }: OwnData): Promise<void> {
  const { backend, cluster, store } = state;
  await jumpToTerm(restoredTerm(store.revision), log);
  if (cluster.restoredRevision === store.revision) return;
  backend.put(Bucket.cluster, RESTORE_KEY, Buffer.from(String(store.revision)));
  backend.closeGroup();
  await backend.sync();
  cluster.restoredRevision = store.revision;
}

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
export async function readLandmark(
  { log: { storage }, state, diskLog }: OwnData,
  index: number,
): Promise<CommittedEntry[]> {
  const committed = Math.max(
    storage.initialState().hardState.commit,
    state.backend.consistentIndex,
  );
  if (index > Math.min(committed, storage.lastIndex())) return [];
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
 * Compares this member's data with the landmarks of one that {@link identify} has accepted:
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

/** Whether the other member has committed an entry that is later than the end of this log. */
export function lacksEntries({ log: { storage } }: OwnData, { landmarks = [] }: Standing): boolean {
  const { index = 0, term = 0 } = landmarks.at(-1) ?? {};
  const lastTerm = lastTermOf(storage);
  return term > lastTerm || (term === lastTerm && index > storage.lastIndex());
}

/**
 * Whether the voter at these URLs serves a cluster that has replaced this member's. It does if it
 * has removed this member, or was restored with the same token. A restore with another token is
 * only a copy.
 */
export function hasTakenOver(
  { relation, standing }: Identified,
  peerUrls: readonly string[],
  token: string,
  { state }: OwnData,
): boolean {
  const { history } = standing;
  if (history?.leader !== 'now' || relation === 'no-data') return false;
  if (relation !== 'other-cluster' && history.hasRemovedAsker) return true;
  const hasToken =
    relation === 'other-timeline' || standing.clusterId === loneId(history.peerUrls, token);
  // A cached DNS answer may lead to a member of any cluster.
  const isThatVoter = history.peerUrls.some((url) => peerUrls.includes(url));
  const isOtherRestore = ![0, state.cluster.restoredRevision].includes(history.restoredRevision);
  return relation !== 'same' && isOtherRestore && hasToken && isThatVoter;
}
