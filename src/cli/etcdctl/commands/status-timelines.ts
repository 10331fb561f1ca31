/** Compares the timelines that members report. */
import type { Position, Timeline } from '../../../proto/generated/kvorumpb.js';

/** `one` ignores the member that has answered with `other`. */
export const ignores = (one: Position, other: Position): boolean =>
  one.members.some(({ id, hasOtherHistory }) => id === other.memberId && hasOtherHistory);

export const lists = (one: Position, other: Position): boolean =>
  one.members.some(({ id }) => id === other.memberId);

/**
 * - `same`, `different`: the ids prove it.
 * - `lagging`: the ids differ, but one member may not have applied the other's yet.
 * - `unknown`: one has no id.
 */
export function compareTimelines(
  one: Position | undefined,
  other: Position | undefined,
): 'same' | 'different' | 'lagging' | 'unknown' {
  if (!one?.timeline?.id || !other?.timeline?.id) return 'unknown';
  if (one.timeline.id === other.timeline.id) return 'same';
  return mayLag(one, other) || mayLag(other, one) ? 'lagging' : 'different';
}

/** A voter may still show the parent's id. A learner that replays the log may show any earlier one. */
function mayLag(behind: Position, ahead: Position): boolean {
  const listed = ahead.members.find(({ id }) => id === behind.memberId);
  if (listed === undefined || behind.memberId === ahead.memberId) return false;
  if (ignores(ahead, behind) || ignores(behind, ahead)) return false;
  return listed.isLearner || ahead.timeline?.parentId === behind.timeline?.id;
}

/** Such as "9c2e01ab (restore at revision 7, 2026-12-17T09:30:00Z; parent 51d0c3f2)". */
export function timelineText({ id, kind, revision, unixMs, parentId }: Timeline): string {
  // Null for a time that no date can hold.
  const time: string | null = unixMs > 0 ? new Date(unixMs).toJSON() : null;
  const when = time === null ? '' : `, ${time.replace(/\.\d+/, '')}`;
  const parent = parentId === '' ? '' : `; parent ${parentId}`;
  const at = revision === 0 ? '' : ` at revision ${revision}`;
  return `${id || 'no id yet'} (${kind}${at}${when}${parent})`;
}
