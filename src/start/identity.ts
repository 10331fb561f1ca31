/**
 * Answers one question, for a start and for the running member: is that member in my cluster, and
 * on my timeline (`base/timeline.ts`)? Raft assumes that entries with equal index and term are equal
 * (Raft paper §5.3), and would mix two timelines without noticing.
 *
 * The committed ids decide. docs/internals-start.md lists the few cases in which they cannot.
 */
import { continues, descendsFrom, labelOf, type Timeline } from '../base/timeline.js';
import { clusterId, memberId } from '../membership/index.js';
import type { ClusterQueries, CommittedEntry, Standing } from '../peer/index.js';
import { EMPTY_ORIGIN } from './facts.js';
import {
  committedIndexOf,
  contradict,
  landmarksOf,
  type OwnData,
  readLandmark,
  shareRequest,
} from './landmarks.js';
import { isJustRestored, timelineOf, timelineReport } from './own-timeline.js';
import { hasHadLeader } from './raft-log.js';

export const DEFAULT_TOKEN = 'etcd-cluster';

export interface Identified {
  /**
   * - `same`: it is on this timeline. With an etcd, only the cluster id is compared.
   * - `no-data`: it has this cluster's id, but no data so far, and so no other past.
   */
  readonly relation: 'same' | 'no-data' | 'other-timeline' | 'other-cluster';
  /** It may catch up from this member, but must not lead it or get its vote: it lacks this member's id. */
  readonly lacksId?: boolean;
  /** Both logs have the same request. Otherwise `same` means only that nothing contradicts it. */
  readonly isProven?: boolean;
  /** This member is just restored, and has served in the other's log before that. */
  readonly hasServedThere?: boolean;
  readonly standing: Standing;
}

/**
 * Asks the member at `url`, and compares its answer with `own`: this member's data or, if it has
 * none, only its cluster id. `id` is the other's member id, if that is known.
 * @throws PeerRequestError, or the system's error, if nobody answers there
 */
export async function identify(
  url: string,
  own: OwnData | bigint,
  queries: Pick<ClusterQueries, 'standing' | 'members'>,
  id?: bigint,
): Promise<Identified> {
  const data = typeof own === 'bigint' ? undefined : own;
  // Take our position before asking. The answer may lack entries that we commit meanwhile, and that
  // must not count as a difference.
  const before = data && positionOf(data);
  const index = before?.landmarks.find(({ checksum }) => checksum !== undefined)?.index;
  const reported = await queries.standing(url, { asker: data && introduce(data), index });
  const standing: Standing = reported ?? {
    clusterId: (await queries.members(url)).clusterId,
    stage: 'running',
    origin: '',
  };
  if (standing.clusterId !== (data?.log.clusterId ?? own))
    return { relation: 'other-cluster', standing };
  if (hasNoData(standing)) return { relation: 'no-data', standing };
  if (data === undefined || before === undefined) return { relation: 'same', standing };
  const asked = standing.landmarks?.filter(({ checksum }) => checksum !== undefined) ?? [];
  const entries = await Promise.all(asked.map((each) => readLandmark(data, each.index)));
  const member = id === undefined ? undefined : data.state.cluster.member(id);
  const position = {
    ...before,
    landmarks: [...before.landmarks, ...entries.flat()],
    committedIndex: committedIndexOf(data),
    hasOtherServed: member === undefined || member.clientUrls.length > 0,
  };
  const kinship = compare(position, standing);
  if (kinship === 'other') return { relation: 'other-timeline', standing };
  const isProven = shareRequest(position.landmarks, asked);
  const hasServedThere = isJustRestored(data) && (await checkServed(url, standing, data, queries));
  return { relation: 'same', lacksId: kinship === 'behind', isProven, hasServedThere, standing };
}

/** The standing can only rule it out: an etcd has none, and a member that loads its keys reports no index. */
async function checkServed(
  url: string,
  { stage, history }: Standing,
  { log }: OwnData,
  queries: Pick<ClusterQueries, 'members'>,
): Promise<boolean> {
  if (stage !== 'running' || history?.askerUnusedIndex) return false;
  const listed = await queries.members(url).catch(() => undefined);
  return Boolean(listed?.members.find(({ id }) => id === log.memberId)?.clientUrls.length);
}

/** This member's side of a comparison. */
export interface Position {
  readonly timeline: Timeline | undefined;
  readonly loggedTimelines: readonly string[];
  readonly landmarks: readonly CommittedEntry[];
  readonly restoredRevision: number;
  readonly hasHadLeader: boolean;
  /** Raft's hard state, and the end of the log. */
  readonly term: number;
  readonly commit: number;
  readonly lastIndex: number;
  /** An index up to which this member has served; infinite if it never has. */
  readonly servedIndex: number;
  /** These two are read after the answer. */
  readonly committedIndex: number;
  readonly hasOtherServed: boolean;
}

function positionOf(data: OwnData): Omit<Position, 'committedIndex' | 'hasOtherServed'> {
  const { log, state } = data;
  const { timeline, loggedTimelines = [] } = timelineReport(data);
  const hasServed = Boolean(state.cluster.member(log.memberId)?.clientUrls.length);
  return {
    ...log.storage.initialState().hardState,
    timeline: timeline ?? undefined,
    loggedTimelines,
    landmarks: landmarksOf(data),
    restoredRevision: state.cluster.restoredRevision,
    hasHadLeader: hasHadLeader(log),
    lastIndex: log.storage.lastIndex(),
    servedIndex: hasServed ? state.backend.consistentIndex : Number.POSITIVE_INFINITY,
  };
}

/** How a member with data and this cluster's id relates to this one; `behind` is {@link Identified.lacksId}. */
export function compare(own: Position, other: Standing): 'same' | 'behind' | 'other' {
  const { landmarks = [], loggedTimelines = [], history } = other;
  const [ours, theirs] = [own.timeline, other.timeline ?? undefined];
  const [ourId, theirId] = [ours?.id ?? '', theirs?.id ?? ''];
  if (haveDiverged(own, other)) return 'other';
  if (ourId !== '' && (ourId === theirId || loggedTimelines.includes(ourId))) return 'same';
  if (own.loggedTimelines.includes(theirId)) return 'same';
  // A forced start has removed us, unless we have joined it and were removed before we caught up.
  const isFromBefore = Number.isFinite(own.servedIndex) || own.lastIndex > (theirs?.forkIndex ?? 0);
  if (theirs?.kind === 'force' && history?.hasRemovedAsker && isFromBefore) return 'other';
  // One log is the beginning of the other. The one that lacks the id is behind, or has skipped the
  // record under an etcd.
  if (shareRequest(own.landmarks, landmarks)) return 'same';
  if (areUnrelated(ours, theirs) || areUnrelated(theirs, ours)) return 'other';
  if (contradict([...own.landmarks, ...beginningOf(ours)], [...landmarks, ...beginningOf(theirs)]))
    return 'other';
  if (areOfTwoRestores(own, other)) return 'other';
  if (ourId === '' || continues(theirs, ourId)) return 'same';
  const isAhead = (landmarks.at(-1)?.index ?? 0) > own.committedIndex;
  if (other.timeline !== undefined) return isAhead ? 'other' : 'behind';
  // The other member has no id. If it has more than we have, and yet has never been seen to serve
  // since this timeline began, it is left over from another one, unless a quorum has elected it.
  const isLeftOver = isAhead && !own.hasOtherServed && ours?.kind !== 'upgrade' && !history?.leads;
  return isLeftOver ? 'other' : 'same';
}

/** Whether the records show that `timeline` does not have the log of `other`. */
function areUnrelated(timeline: Timeline | undefined, other: Timeline | undefined): boolean {
  if (timeline === undefined || !other?.id) return false;
  if (continues(timeline, other.id) || continues(other, timeline.id)) return false;
  if (timeline.id !== '' || descendsFrom(timeline, other.id)) return true;
  // A restore has left the log with which the other goes on.
  return timeline.ancestors.slice(timeline.continued).some((id) => continues(other, id));
}

/** The leader's position in a record is a landmark that outlasts the truncation of the WAL. */
const beginningOf = (timeline: Timeline | undefined): CommittedEntry[] =>
  timeline?.id ? [{ index: timeline.index, term: timeline.term }] : [];

/** Whether two logs differ, whatever their ids. They do if an older copy of a disk has gone on by itself. */
function haveDiverged(own: Position, { landmarks = [], history }: Standing): boolean {
  const { leads, askerUnusedIndex = 0 } = history ?? {};
  return (
    contradict(own.landmarks, landmarks) ||
    // We had already served at an index at which it says that we never had.
    askerUnusedIndex >= own.servedIndex ||
    // A leader has every entry that was committed up to its term (Raft paper §5.4).
    (leads !== undefined && leads.term >= own.term && leads.index < own.commit)
  );
}

/**
 * Restored data has no id before its first leader, and all restored logs look alike. So it is known
 * by the revision at which it began. etcd does not store that; for its data it is 0.
 */
function areOfTwoRestores(own: Position, { history, stage, timeline }: Standing): boolean {
  if (history === undefined) return false;
  const [ours, theirs] = [own.restoredRevision, history.restoredRevision];
  if (ours > 0 && theirs > 0 && ours !== theirs) return true;
  if (theirs > 0 && own.timeline?.kind === 'bootstrap') return true;
  if (ours === 0) return false;
  if (timeline?.kind === 'bootstrap') return true;
  const hasServedThere = stage === 'running' && history.askerUnusedIndex === 0;
  if (own.hasHadLeader || !hasServedThere) return false;
  // This member has served there on other data. Only the same restore again is the beginning of that log.
  const ourHash = own.timeline?.restoredHash;
  return theirs === 0 || (timeline?.restoredHash ?? ourHash) !== ourHash;
}

function introduce(data: OwnData) {
  const { clusterId, memberId: from } = data.log;
  const peerUrls = data.state.cluster.member(from)?.peerUrls ?? [];
  return { clusterId, from, peerUrls, timeline: labelOf(timelineOf(data)) };
}

/**
 * A member that bootstraps or joins answers with the right cluster id, but proves nothing. If it
 * reports no origin, only its lack of committed entries shows it.
 */
function hasNoData({ stage, origin, move, history, landmarks }: Standing): boolean {
  if (stage === 'blank' || stage === 'prepared') return true;
  const isEmpty = origin === EMPTY_ORIGIN || (history !== undefined && landmarks?.length === 0);
  return isEmpty && !move?.isUnderWay;
}

/**
 * Whether a cluster may be the one that `token` names. If not, the operator has chosen a new token
 * to begin a new cluster. The default token always matches, since kubeadm uses no other.
 * `isStoredToken` is undefined if the cluster has stored none. Then only the ids of its initial
 * members show the token, as long as one of them is left.
 */
export function mayHaveToken(
  token: string,
  isStoredToken: boolean | undefined,
  id: bigint,
  members: readonly { readonly id?: bigint; readonly peerUrls: readonly string[] }[],
): boolean {
  const isOfToken = (member: (typeof members)[number]): boolean => {
    const initialId = memberId(member.peerUrls, token);
    return member.id === initialId || id === clusterId([initialId]);
  };
  return token === DEFAULT_TOKEN || (isStoredToken ?? members.some(isOfToken));
}

/** For {@link mayHaveToken}. */
export const isTokenOf = (
  timeline: Timeline | null | undefined,
  token: string,
): boolean | undefined => (timeline?.token ? timeline.token === token : undefined);
