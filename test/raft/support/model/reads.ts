import { durableIndex } from './disk.js';
import {
  type Bounds,
  changeIn,
  IDS,
  type Id,
  isEtcd,
  isQuorum,
  type Member,
  termAt,
  votersOf,
} from './state.js';

/** The rules for reads. A read changes no member, so they are functions of a state. */

export interface ReadRequest {
  /** Null if the request says nothing about its sender: it is the leader's own, or comes from an etcd. */
  readonly from: Id | null;
  readonly stamp: number;
  readonly durable: number;
}

export const PLAIN_REQUEST: ReadRequest = {
  from: null,
  stamp: 0,
  durable: Number.POSITIVE_INFINITY,
};

export function requestOf(member: Member, bounds: Bounds): ReadRequest {
  const { id, leader, term, syncedIndex } = member;
  if (leader === null || leader === id || isEtcd(id, bounds)) return PLAIN_REQUEST;
  const isMistaken = bounds.bug === 'ask with the index synced in this run';
  return { from: id, stamp: term, durable: isMistaken ? syncedIndex : durableIndex(member) };
}

/** The index that the leader gives to a read. */
export function readIndex(leader: Member, request: ReadRequest, { bug }: Bounds): number {
  if (bug === 'read at the commit index') return leader.commit;
  const limit = bug === "ignore the asker's announcement" ? 0 : request.durable;
  let index = leader.commit;
  for (const id of IDS) {
    const announced = leader.announced[id];
    index = Math.max(index, id === request.from ? Math.min(announced, limit) : announced);
  }
  return index;
}

/** The index of the second answer, if the followers' heartbeat responses allow one now. */
export function secondIndex(leader: Member, members: readonly Member[], { bug }: Bounds): number {
  const followers = members.filter(({ id }) => id !== leader.id);
  const isLevel = (each: Member): boolean =>
    Math.min(leader.announced[each.id], durableIndex(each)) <= leader.commit;
  const isHasty = bug === 'answer again after one heartbeat response';
  const isDue = isHasty ? followers.some(isLevel) : followers.every(isLevel);
  return isDue ? leader.commit : Number.POSITIVE_INFINITY;
}

/** What the leader applies before it answers from its own state, as it does for a lease's TTL. */
export function questionIndex(leader: Member, bounds: Bounds): number {
  if (bounds.bug === 'answer a question from the commit index') return leader.commit;
  return Math.max(leader.commit, ...Object.values(leader.announced));
}

/** Whether a request that reaches the leader now can get an answer. */
export function canAnswer(
  leader: Member,
  request: ReadRequest,
  members: readonly Member[],
  bounds: Bounds,
): boolean {
  const hasCommitted = termAt(leader.log, leader.commit) === leader.term;
  if (!hasCommitted && bounds.bug !== 'read before the first commit of the term') return false;
  if (confirmsItself(leader, request, bounds)) return true;
  // The round of heartbeats takes time. Meanwhile a crash may take a member back to the term on its disk, and
  // the leader may apply the change.
  const confirming = members.filter(({ disk }) => disk.term <= leader.term).map(({ id }) => id);
  if (isQuorum(votersOf(leader, bounds), confirming)) return true;
  return changeIn(leader.log) > 0 && isQuorum(bounds.change ?? '', confirming);
}

function confirmsItself(leader: Member, { from, stamp }: ReadRequest, bounds: Bounds): boolean {
  if (from === null || from === leader.id || isEtcd(leader.id, bounds)) return false;
  if (stamp !== leader.term && bounds.bug !== 'trust a stamp of another term') return false;
  return (
    isQuorum(votersOf(leader, bounds), [leader.id, from]) ||
    bounds.bug === 'trust a stamp without a quorum'
  );
}
