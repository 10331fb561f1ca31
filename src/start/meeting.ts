/**
 * Decides whether a member stops when it meets another timeline. It has no effects, and
 * test/start/meeting.test.ts has its table. All times are by this member's clock.
 *
 * Stopping is never needed to keep the two logs apart; `timeline-guard.ts` does that. It only keeps
 * clients from data that the operator has given up, so in doubt both go on, as with etcd.
 */
import { descendsFrom, type Timeline } from '../base/timeline.js';

/**
 * A restore that is found within this time was made beside a cluster that could reach it. One that
 * is found later may have been made while this cluster was cut off.
 */
export const FOUND_AT_ONCE_MS = 10_000;

/** This member, and what it knows of its timeline. */
export interface OwnSide {
  readonly timeline: Timeline | undefined;
  readonly token: string;
  /** The revision at which a restore began its log; 0 if there was none, or it is not known. */
  readonly restoredRevision: number;
  /** The last write of a client at any of its members that have answered, or else the timeline's beginning. */
  readonly lastWriteUnixMs: number;
  /** Those members are so many that each quorum has one of them. */
  readonly isComplete: boolean;
  /** They are a quorum, or all the voters that the other side has left. */
  readonly isQuorate: boolean;
  /** One of them has come to the verdict `keep` before. */
  readonly hasOutlasted: boolean;
  /** Since when it has run without a pause in a cluster that has had a leader, and has a quorum without the other side. */
  readonly servingSinceUnixMs: number | undefined;
  /** It is a cluster of one that has nothing of its own: it is empty, or is restored and has not served yet. */
  readonly unused?: 'empty' | 'restored' | undefined;
}

export interface OtherSide {
  /** Undefined if it has no id, or is an etcd or an earlier kvorum. */
  readonly timeline: Timeline | undefined;
  readonly restoredRevision: number;
  /** When it began: for a restore, when the data was restored. */
  readonly beganUnixMs: number;
  /** When it got its first leader. */
  readonly servesSinceUnixMs: number;
  /** Whether a client has written there since. */
  readonly hasWrites: boolean;
  readonly hasLeader: boolean;
  /**
   * - `lists-us`: it takes this member for one of its own.
   * - `removed-us`: it has removed this member.
   * - `at-voter`: it runs at the address of one of this cluster's voters.
   */
  readonly contact: 'lists-us' | 'removed-us' | 'at-voter' | 'none';
}

/**
 * - `yield`: this member stops.
 * - `keep`: its timeline has been in use since the other began, which it must remember.
 * - `doubt`: both go on for now.
 */
export type Verdict = 'yield' | 'keep' | 'doubt';

export function meet(own: OwnSide, other: OtherSide, nowUnixMs: number): Verdict {
  const { timeline, contact, beganUnixMs } = other;
  if (contact === 'lists-us')
    return own.unused === 'empty' || (own.unused && other.hasLeader) ? 'yield' : 'doubt';
  if (timeline === undefined) {
    // Nobody knows when it began. An earlier version may have been forced, and we obey its removal
    // as etcd does. But it may also be an old disk, if it has no leader or our timeline is younger.
    const isRestoredSince = ![0, other.restoredRevision].includes(own.restoredRevision);
    const isYounger = isRestoredSince || (own.timeline?.kind ?? 'upgrade') !== 'upgrade';
    return contact === 'removed-us' && other.hasLeader && !isYounger ? 'yield' : 'doubt';
  }
  // A restore that has no id yet is the younger one, whenever its files were written.
  if (own.timeline?.kind === 'restore' && own.timeline.id === '') return 'doubt';
  if (own.hasOutlasted || own.lastWriteUnixMs >= beganUnixMs) return 'keep';
  if (contact === 'removed-us') return 'yield';
  if (contact !== 'at-voter' || !isRestoreOf(own, timeline)) return 'doubt';
  if (own.servingSinceUnixMs !== undefined) {
    const hasSeenItBegin =
      own.servingSinceUnixMs <= other.servesSinceUnixMs &&
      nowUnixMs - other.servesSinceUnixMs < FOUND_AT_ONCE_MS;
    // One machine that was restored by mistake must not stop a cluster that works, even an idle one.
    if (hasSeenItBegin || !other.hasWrites) return 'keep';
  }
  // Without writes there is no hurry, so wait for the members that may have outlasted it.
  const isSure = own.isComplete && (other.hasWrites || own.isQuorate);
  return other.hasLeader && isSure ? 'yield' : 'doubt';
}

/** Whether `other` was restored from this cluster's data to take its place. With another token it is only a copy. */
function isRestoreOf({ timeline, token }: OwnSide, other: Timeline): boolean {
  if (other.kind !== 'restore' || other.token !== token) return false;
  if (descendsFrom(timeline, other.id)) return false;
  // The snapshot is from a time without ids, and a cluster that began with one has had no such time.
  if (other.ancestors.length === 0) return timeline?.kind !== 'bootstrap';
  const family = [timeline?.id, ...(timeline?.ancestors ?? [])];
  return other.ancestors.some((id) => family.includes(id));
}
