/**
 * A member that has lost its data must not use its id again. It has forgotten its votes and the
 * entries that it acknowledged, but the others rely on them.
 *
 * Two things show that an id was used. A member publishes its client URLs when it starts. Before
 * that entry is applied, the leader may already have received an acknowledgement from it.
 */
import { formatId } from '../membership/index.js';
import { type ClusterQueries, type ListedMember, PeerRequestError } from '../peer/index.js';
import { BootstrapError } from '../server/errors.js';
import type { InitialMember } from '../server/options.js';
import type { Identity } from '../server/state/initial-cluster.js';
import { joinAdvice } from './advice.js';

export const hasPublished = ({ clientUrls }: ListedMember): boolean => clientUrls.length > 0;

/**
 * Asks the leader of the member at `url` whether `id` has acknowledged entries. If not, and the
 * leader has committed in its term, a quorum without `id` has every committed entry. An etcd
 * does not report this, so for it the result is false.
 * @throws PeerRequestError, or the system's error, if no leader answers
 */
export async function checkAcknowledged(
  url: string,
  members: readonly ListedMember[],
  id: bigint,
  queries: ClusterQueries,
): Promise<boolean> {
  const leaderId = await queries.fact([url], 'leader');
  if (leaderId === undefined) return false;
  if (leaderId === id) return true;
  const leader = members.find((member) => member.id === leaderId);
  const followers = leader ? await queries.fact(leader.peerUrls, 'followers') : null;
  if (followers === null) throw new PeerRequestError('it has no leader');
  return followers?.includes(id) ?? false;
}

/**
 * Returns whether the member at `url` lists this identity.
 * @throws BootstrapError if it was used; another error if that member does not know
 */
export async function refuseIfUsed(
  url: string,
  { memberId, clusterId }: Identity,
  queries: ClusterQueries,
): Promise<boolean> {
  const listed = await queries.members(url);
  if (listed.clusterId !== clusterId) {
    throw new PeerRequestError(`it belongs to another cluster, ${formatId(listed.clusterId)}`);
  }
  const own = listed.members.find(({ id }) => id === memberId);
  if (own === undefined) return false;
  if (hasPublished(own) || (await checkAcknowledged(url, listed.members, own.id, queries)))
    throw usedIdError(own);
  return true;
}

export function usedIdError({ id, peerUrls }: ListedMember): BootstrapError {
  const name = formatId(id);
  return new BootstrapError(
    `member ${name} has already been bootstrapped, and its data is gone: if the others have a quorum, remove it with ` +
      `"etcdctl member remove ${name}", add it again with "etcdctl member add", and start it with ` +
      `--initial-cluster-state=existing; or in one step, ${joinAdvice('replace', { name, advertisePeerUrls: peerUrls })}; ` +
      'if they have none, see "kvorum status --cluster" there',
  );
}

export function notListedError({ name, peerUrls }: InitialMember): BootstrapError {
  const advice = joinAdvice('add', { name, advertisePeerUrls: peerUrls });
  return new BootstrapError(`${name} is not in the cluster: ${advice}`);
}
