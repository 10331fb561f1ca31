import type { Logger } from '../base/logger.js';
import { formatId } from '../membership/index.js';
import {
  type ClusterQueries,
  type ListedCluster,
  type ListedMember,
  PeerRequestError,
} from '../peer/index.js';
import { BootstrapError } from '../server/errors.js';
import type { ServerOptions } from '../server/options.js';
import { initialClusterOf } from '../server/state/initial-cluster.js';
import { confirmWithQuorum } from './bootstrap-gate.js';
import type { Surroundings } from './facts.js';
import { checkVersions, findByUrls, type Joining, type JoinOptions, joinCluster } from './join.js';
import { checkAcknowledged, hasPublished, notListedError, usedIdError } from './used-id.js';

export type RejoinOptions = JoinOptions &
  Pick<ServerOptions, 'initialClusterState' | 'autoReplace'>;

interface RejoinDependencies {
  readonly queries: ClusterQueries;
  readonly logger: Logger;
}

interface Replaced {
  readonly name: string;
  readonly ownUrls: readonly string[];
  readonly old: ListedMember | undefined;
}

/** The HTTP statuses of a member without `--auto-replace`, and of a version that lacks the flag. */
const WITHOUT_FLAG: ReadonlySet<number | undefined> = new Set([403, 404]);

/**
 * Gets an id in a running cluster for a member without data, from the member at `url`. If the
 * cluster lists our peer URLs under an unused id, that is the result. Otherwise `--auto-replace`
 * asks for the id of a new learner.
 * @throws BootstrapError if further attempts are of no use; otherwise why this one failed
 */
export async function rejoin(
  url: string,
  options: RejoinOptions & Pick<Surroundings, 'hasSeenBootstrap' | 'knownClusterIds'>,
  { queries, logger }: RejoinDependencies,
): Promise<Joining> {
  const { name, initialMembers, initialClusterState, hasSeenBootstrap } = options;
  const ownUrls = initialMembers.find((member) => member.name === name)?.peerUrls ?? [];
  const { knownClusterIds = [] } = options;
  const listOwnCluster = async (): Promise<ListedCluster> => {
    const listed = await queries.members(url);
    const isOwn = [initialClusterOf(options).clusterId, ...knownClusterIds].includes(
      listed.clusterId,
    );
    if (isOwn || initialClusterState === 'existing') return listed;
    throw new PeerRequestError(`it belongs to another cluster, ${formatId(listed.clusterId)}`);
  };
  const { members } = await listOwnCluster();
  const added = await findByUrls(members, ownUrls, queries);
  const hasListOfAdd = initialClusterState === 'existing' && initialMembers.length > 1;
  // Join at once after `member add`. The second voter of a cluster cannot wait for a quorum,
  // because it is part of it.
  if (added && (hasListOfAdd || added.name === '')) {
    const listOfCluster = members.map(({ id, peerUrls }) => ({
      name: id === added.id ? name : formatId(id),
      peerUrls,
    }));
    const joining = { ...options, initialMembers: listOfCluster };
    if (await checkUnused(url, members, added, queries).catch(() => true))
      return await joinCluster(joining, queries, logger);
  }
  await confirmWithQuorum(url, queries);
  const listed = await listOwnCluster();
  const old = await findByUrls(listed.members, ownUrls, queries);
  const isUnused = old !== undefined && (await checkUnused(url, listed.members, old, queries));
  const asBefore = isUnused ? { ...listed, memberId: old.id } : undefined;
  if (options.autoReplace !== true) {
    if (asBefore !== undefined) return asBefore;
    const { message: usual } = old ? usedIdError(old) : notListedError({ name, peerUrls: ownUrls });
    const awaited = listed.members.flatMap((member) => (member.name === '' ? member.peerUrls : []));
    const message =
      old || awaited.length === 0
        ? usual
        : `the cluster waits for a new member at ${awaited.join(' and ')}; if that is this one, start it with the ` +
          `settings that "member add" has printed, including --initial-advertise-peer-urls; if not, ${usual}`;
    const isOfFlags =
      initialClusterState === 'existing' ||
      listed.clusterId === initialClusterOf(options).clusterId;
    throw new BootstrapError(
      isOfFlags
        ? message
        : `this member has no data, and cluster ${formatId(listed.clusterId)} at ${url} knows its address. To begin a ` +
            `separate cluster, set a new --initial-cluster-token. Otherwise: ${message}`,
    );
  }
  // An initial member may have voted and then lost its disk before it published itself. So an id
  // that looks unused is safe only if we saw the bootstrap ourselves, or it comes from `member
  // add`.
  if (asBefore !== undefined && (hasSeenBootstrap || old?.name === '')) return asBefore;
  try {
    return await replace(url, listed, { name, ownUrls, old }, { queries, logger });
  } catch (error) {
    const isWithoutFlag = error instanceof PeerRequestError && WITHOUT_FLAG.has(error.status);
    if (asBefore !== undefined && isWithoutFlag) return asBefore;
    throw error;
  }
}

async function replace(
  url: string,
  listed: ListedCluster,
  { name, ownUrls, old }: Replaced,
  { queries, logger }: RejoinDependencies,
): Promise<Joining> {
  const { clusterId } = listed;
  await checkVersionAt(url, listed, { queries, logger });
  const request = { clusterId, name, peerUrls: old?.peerUrls ?? ownUrls, oldId: old?.id ?? 0n };
  const members = await queries.replaceMember(url, request);
  const own = await findByUrls(members, request.peerUrls, queries);
  if (own?.isLearner !== true || own.id === old?.id) {
    throw new PeerRequestError('the response has no new learner');
  }
  logger.warn('this member has no data, so it joins as a learner with a new id', {
    'old-member-id': old === undefined ? 'none' : formatId(old.id),
    'local-member-id': formatId(own.id),
  });
  return { clusterId, memberId: own.id, members };
}

/**
 * Whether no process seems to have run with this id. A learner with a name comes from an earlier
 * replacement, and counts as used: it receives entries before it publishes itself, and an etcd
 * leader does not report that.
 */
async function checkUnused(
  url: string,
  members: readonly ListedMember[],
  member: ListedMember,
  queries: ClusterQueries,
): Promise<boolean> {
  if (hasPublished(member) || (member.isLearner && member.name !== '')) return false;
  return !(await checkAcknowledged(url, members, member.id, queries));
}

/** A new cluster has no version for a moment, so a mismatch is not final. */
async function checkVersionAt(
  url: string,
  { clusterId, members }: ListedCluster,
  { queries, logger }: RejoinDependencies,
): Promise<void> {
  const asked = await findByUrls(members, [url], queries);
  try {
    await checkVersions({ clusterId, members: asked ? [asked] : members }, 0n, queries, logger);
  } catch (error) {
    throw error instanceof BootstrapError ? new PeerRequestError(error.message) : error;
  }
}
