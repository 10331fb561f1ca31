import { EtcdError } from '../../base/errors.js';
import { type Member, quorumOf } from '../../membership/index.js';
import type { PeerLink } from '../peer-link.js';

/** How long a member must have been reachable to count as connected. */
export const HEALTH_INTERVAL_MS = 5000;

/** The voting members and since when they are reachable, from the point of view of one member. */
export interface ClusterHealth {
  readonly localId: bigint;
  readonly nowMs: number;
  readonly voters: readonly Member[];
  /** Since when members are reachable, on the clock of `nowMs`. */
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
}

/** A member counts as started when it has published its name. */
const isStarted = (member: Member): boolean => member.name !== '';

const startedCount = (members: readonly Member[]): number => members.filter(isStarted).length;

/** Whether this member has been connected with the other one since `sinceMs`. */
export function isConnectedSince(health: ClusterHealth, id: bigint, sinceMs: number): boolean {
  const activeSinceMs = health.peers.activeSinceMs(id);
  return id === health.localId || (activeSinceMs !== undefined && activeSinceMs < sinceMs);
}

function connectedCount(health: ClusterHealth): number {
  const sinceMs = health.nowMs - HEALTH_INTERVAL_MS;
  return health.voters.filter(({ id }) => isConnectedSince(health, id, sinceMs)).length;
}

/**
 * Refuses an addition that could cost the cluster its quorum: a new member counts as down until it has
 * started.
 * @throws EtcdError MemberNotEnoughStarted, Unhealthy
 */
export function checkAddition(health: ClusterHealth, isLearner: boolean): void {
  const { voters } = health;
  const started = startedCount(voters);
  // Always allow the step from one member to two. It is needed after a restore, and while a cluster is being
  // set up.
  const isFirst = started === 1 && voters.length === 1;
  if (!isLearner && !isFirst && started < quorumOf(voters.length + 1)) {
    throw new EtcdError('MemberNotEnoughStarted');
  }
  if (voters.length === 1) return;
  if (connectedCount(health) < quorumOf(voters.length + 1)) throw new EtcdError('Unhealthy');
}

/**
 * Refuses a removal if too few of the remaining voters would be running. A member that is down may always be
 * removed. The id need not belong to a member.
 * @throws EtcdError MemberNotEnoughStarted, Unhealthy
 */
export function checkRemoval(health: ClusterHealth, id: bigint): void {
  const { voters, localId } = health;
  const remaining = voters.filter((voter) => voter.id !== id);
  if (startedCount(remaining) < quorumOf(remaining.length)) {
    throw new EtcdError('MemberNotEnoughStarted');
  }
  if (id !== localId && health.peers.activeSinceMs(id) === undefined) return;
  const needed = 1 + Math.floor((voters.length - 1) / 2);
  if (connectedCount(health) - 1 < needed) throw new EtcdError('Unhealthy');
}

/**
 * Refuses to promote a learner while too few voters have started.
 * @throws EtcdError MemberNotEnoughStarted
 */
export function checkPromotion(voters: readonly Member[]): void {
  if (startedCount(voters) + 1 < quorumOf(voters.length + 1)) {
    throw new EtcdError('MemberNotEnoughStarted');
  }
}
