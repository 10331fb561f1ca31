import type { Logger } from '../../base/logger.js';
import { encodeMember, formatId, type Member } from '../../membership/index.js';
import { type ConfState, EMPTY_CONF_STATE, type Entry, type NodeId } from '../../raft/index.js';
import { membersAfter } from '../../server/state/log-membership.js';
import { type Backend, Bucket } from '../../storage/backend/index.js';
import type { DatabaseFacts } from './etcd-database.js';

/** The members according to the WAL, around the entry that a database has reached. */
export interface LoggedMembership {
  /** The configuration at the start of the WAL; undefined if unknown. */
  readonly start: ConfState | undefined;
  /** The members in the snapshot file for the start of the WAL. */
  readonly inSnapshot: readonly Member[];
  /** The entries from there up to the database's last entry. */
  readonly applied: readonly Entry[];
  /** The entries after that. */
  readonly later: readonly Entry[];
}

/** The members in a database cannot match its WAL; the message names the member. */
export class MembershipDamageError extends Error {
  override readonly name = 'MembershipDamageError';
}

/**
 * The members of a database, corrected for known errors of etcd. The WAL contains Raft's own configuration,
 * on which votes are based.
 *
 * - Some releases of 3.5 did not store the promotion of a learner, so the cluster had one voter less after an
 *   upgrade to 3.6 (etcd's issue 19557). Such a member becomes a voter.
 * - Some releases did not delete removed members. They are deleted here.
 * - A restore by 3.4 writes the members only to the snapshot file. They are copied from there.
 *
 * Correct members are returned unchanged.
 * @throws MembershipDamageError if a member is missing that was never removed
 */
export function correctedMembers(
  { members, removedIds }: Pick<DatabaseFacts, 'members' | 'removedIds'>,
  { start, inSnapshot, applied, later }: LoggedMembership,
): readonly Member[] {
  if (start === undefined) return members;
  const voting = membersAfter(start, applied);
  // Before 3.5, the database stored membership changes before it stored the index of their entries.
  const latest = membersAfter({ voters: [...voting.keys()], learners: [] }, later);
  // After a restore by 3.4, the database still has the removed ids of the old cluster.
  const removed = removedIds.filter((id) => !latest.has(id));
  const known = new Set<NodeId>([...members.map(({ id }) => id), ...removed]);
  const missing = [...start.voters, ...start.learners].filter(
    (id) => !known.has(id) && voting.has(id),
  );
  const found = missing.map((id) => {
    const member = inSnapshot.find((candidate) => candidate.id === id);
    if (member !== undefined) return member;
    throw new MembershipDamageError(`member ${formatId(id)} is in the WAL but not in the database`);
  });
  const corrected = [...members, ...found]
    .filter(({ id }) => voting.has(id) || latest.has(id))
    .map((member) => {
      const isLearner = voting.get(member.id) ?? member.isLearner;
      return isLearner === member.isLearner ? member : { ...member, isLearner };
    });
  const isSame =
    corrected.length === members.length && corrected.every((m, at) => m === members[at]);
  return isSame ? members : corrected;
}

/** The configuration with these members. */
export function confStateOf(members: readonly Member[]): ConfState {
  const ids = (areLearners: boolean): NodeId[] =>
    members.filter(({ isLearner }) => isLearner === areLearners).map(({ id }) => id);
  return { ...EMPTY_CONF_STATE, voters: ids(false), learners: ids(true) };
}

/** Replaces the members that were read from a database with `corrected`. */
export function writeMembers(
  backend: Pick<Backend, 'put' | 'delete' | 'closeGroup'>,
  members: readonly Member[],
  corrected: readonly Member[],
  logger: Logger,
): void {
  const stale = members.filter((member) => !corrected.includes(member));
  const fresh = corrected.filter((member) => !members.includes(member));
  for (const { id } of stale) backend.delete(Bucket.members, Buffer.from(formatId(id)));
  for (const member of fresh) {
    const key = Buffer.from(formatId(member.id));
    backend.put(Bucket.members, key, Buffer.from(encodeMember(member)));
  }
  logger.warn('corrected the member list in the database of etcd, which differs from the log', {
    'old-members': stale.map(encodeMember),
    'new-members': fresh.map(encodeMember),
  });
  backend.closeGroup();
}
