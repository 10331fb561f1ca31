/**
 * Whether numbered members can restart one at a time without losing the quorum.
 *
 * A StatefulSet with `podManagementPolicy: Parallel` restarts from the highest pod down. It waits for
 * the pods above, but does not look at those below. So a broken pod that comes first does not stop it,
 * and the update may well be its cure. The chart's `kvorum.restartProblem` applies the same rule to the
 * readiness of the pods.
 */
import { quorumOf } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';
import type { InitialMember } from '../options.js';

type Queries = Pick<ClusterQueries, 'members' | 'fact' | 'freeSpace'>;

interface State {
  readonly name: string;
  /** Undefined for a voter that answers. */
  readonly absence?: string | undefined;
  readonly hasLeader?: boolean;
}

/**
 * Why restarting the first `size` of the present members would lose the quorum; undefined if it would
 * not. A cluster that has none now, or that loses it with any restart, has nothing to wait for.
 */
export async function restartProblem(
  present: readonly InitialMember[],
  size: number,
  queries: Queries,
): Promise<string | undefined> {
  const states = await Promise.all(present.map((member) => stateOf(member, queries)));
  const isLed = states.some(({ hasLeader }) => hasLeader);
  const voters = states.filter(({ absence }) => absence === undefined);
  // During an election, nobody has a leader.
  if (!isLed && voters.length < quorumOf(present.length)) return undefined;
  const absences = states
    .slice(0, size)
    .map(({ absence, hasLeader }) => absence ?? (isLed && !hasLeader ? 'has no leader' : ''));
  const first = absences.lastIndexOf('');
  const away = absences
    .slice(0, Math.max(first, 0))
    .flatMap((absence, number) => (absence === '' ? [] : `${states[number]?.name} ${absence}`));
  if (away.length === 0 || size - away.length - 1 >= quorumOf(size)) return undefined;
  return `${states[first]?.name} would restart while ${away.join(' and ')}`;
}

async function stateOf({ name, peerUrls }: InitialMember, queries: Queries): Promise<State> {
  try {
    const [{ members }, leader, freeSpace] = await Promise.all([
      Promise.any(peerUrls.map((url) => queries.members(url))),
      queries.fact(peerUrls, 'leader'),
      queries.freeSpace(peerUrls),
    ]);
    const listed = members.find((each) => each.peerUrls.some((url) => peerUrls.includes(url)));
    if (listed === undefined) return { name, absence: 'has not joined' };
    // A learner never campaigns, so it may name a leader that is gone. Its answer must not count as `hasLeader`.
    if (listed.isLearner) return { name, absence: 'is a learner' };
    if (freeSpace?.isOutOfService === true) return { name, absence: 'is out of service' };
    // An etcd does not say who leads.
    return { name, hasLeader: leader !== 0n };
  } catch {
    return { name, absence: 'does not answer' };
  }
}
