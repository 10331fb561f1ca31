import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { formatId } from '../membership/index.js';
import {
  type ClusterQueries,
  compareMinor,
  type ListedCluster,
  type ListedMember,
  parseVersion,
} from '../peer/index.js';
import { BootstrapError } from '../server/errors.js';
import type { InitialMember } from '../server/options.js';
import type { Identity } from '../server/state/initial-cluster.js';
import { MIN_CLUSTER_VERSION, NEWEST_RELEASE } from '../server/state/releases.js';
import { hasPublished, refuseIfUsed, usedIdError } from './used-id.js';

/** A running cluster to which this member belongs. */
export interface Joining extends Identity {
  /** All members of the cluster, including this one. */
  readonly members: readonly ListedMember[];
  readonly clusterVersion?: string | undefined;
}

export interface JoinOptions {
  readonly name: string;
  readonly initialMembers: readonly InitialMember[];
  readonly initialClusterToken: string;
}

/**
 * Determines this member's id in a running cluster. It finds itself by its peer URLs in the list of
 * another member, and asks all members of that list for their versions. So `initialMembers` only has
 * to lead to the cluster; if it does not, `findCallers` gives more URLs.
 * @throws BootstrapError
 */
export async function joinCluster(
  options: JoinOptions,
  queries: ClusterQueries,
  logger: Logger,
  findCallers: () => Promise<readonly string[]> = async () => [],
): Promise<Joining> {
  const { initialMembers, name } = options;
  const ownUrls = initialMembers.find((member) => member.name === name)?.peerUrls ?? [];
  const listed = remotePeerUrls(options);
  const found = await findLists(listed, ownUrls, queries, logger);
  if (found.every(({ own }) => own === undefined)) {
    const callers = (await findCallers()).filter((url) => !listed.includes(url));
    found.push(...(await findLists(callers, ownUrls, queries, logger)));
  }
  const { existing, own } = found.find(isAdded) ?? found.find((each) => each.own) ?? found[0] ?? {};
  if (existing === undefined) {
    throw noClusterInfo('could not retrieve cluster information from the given URLs');
  }
  if (existing.members.length === 0) {
    throw noClusterInfo('failed to get raft cluster member(s) from the given URLs');
  }
  const mismatch = await findMismatch(existing, initialMembers, queries);
  if (own === undefined) throw new BootstrapError(mismatch ?? `${name} is not in the cluster`);
  if (mismatch !== undefined) {
    const text = "--initial-cluster is outdated, so this member takes its cluster's list";
    logger.warn(text, { reason: mismatch });
  }
  // The questions below may come after this id is removed, and then find nothing.
  if (hasPublished(own)) throw usedIdError(own);
  const identity = { memberId: own.id, clusterId: existing.clusterId };
  const others = existing.members.flatMap(({ id, peerUrls }) => (id === own.id ? [] : peerUrls));
  const [, clusterVersion] = await Promise.all([
    Promise.all(others.map((url) => refuseIfKnown(url, identity, queries))),
    checkVersions(existing, own.id, queries, logger),
  ]);
  return { ...identity, members: existing.members, clusterVersion };
}

/**
 * Refuses if the member at `url` knows that our id was used. Every member is asked, because one may
 * have been down when this member served. Other failures are ignored: a cluster that waits for its
 * second voter has no leader to ask.
 */
async function refuseIfKnown(
  url: string,
  identity: Identity,
  queries: ClusterQueries,
): Promise<void> {
  try {
    await refuseIfUsed(url, identity, queries);
  } catch (error) {
    if (error instanceof BootstrapError) throw error;
  }
}

function noClusterInfo(reason: string): BootstrapError {
  return new BootstrapError(`cannot fetch cluster info from peer urls: ${reason}`);
}

/** Peer URLs of the other members, sorted. */
function remotePeerUrls({ initialMembers, name }: JoinOptions): string[] {
  return initialMembers
    .filter((member) => member.name !== name)
    .flatMap((member) => member.peerUrls)
    .sort();
}

/** The list of one member, and this one in it. */
interface FoundList {
  readonly existing: ListedCluster;
  readonly own: ListedMember | undefined;
}

const isAdded = ({ own }: FoundList): boolean => own !== undefined && !hasPublished(own);

/** Collects member lists until one shows this member as newly added. A peer that lags may not list it yet. */
async function findLists(
  urls: readonly string[],
  ownUrls: readonly string[],
  queries: ClusterQueries,
  logger: Logger,
): Promise<FoundList[]> {
  const found: FoundList[] = [];
  for (const url of urls) {
    try {
      const existing = await queries.members(url);
      found.push({ existing, own: await findByUrls(existing.members, ownUrls, queries) });
      if (found.some(isAdded)) break;
    } catch (error) {
      logger.warn('failed to get cluster response', {
        address: `${url}/members`,
        error: errorText(error),
      });
    }
  }
  return found;
}

/** Resolves host names. */
type Names = Pick<ClusterQueries, 'addressOf'>;

/** Why etcd would refuse to join with these flags; undefined if they list exactly the cluster's members. */
async function findMismatch(
  existing: ListedCluster,
  initialMembers: readonly InitialMember[],
  queries: Names,
): Promise<string | undefined> {
  const shown = existing.members.map((m) => `${formatId(m.id)}=${m.peerUrls.join(',')}`);
  const problem = `error validating peerURLs {${shown.join(' ')}}`;
  if (existing.members.length !== initialMembers.length)
    return `${problem}: member count is unequal`;
  for (const { id, peerUrls } of existing.members) {
    if ((await findByUrls(initialMembers, peerUrls, queries)) !== undefined) continue;
    const urls = `[${peerUrls.join(' ')}]`;
    return `${problem}: PeerURLs: no match found for existing member (${formatId(id)}, ${urls})`;
  }
  return undefined;
}

/** The member with these peer URLs. Names are resolved only if no text is equal. */
export async function findByUrls<Found extends InitialMember>(
  members: readonly Found[],
  urls: readonly string[],
  queries: Names,
): Promise<Found | undefined> {
  return (
    members.find(({ peerUrls }) => urlKey(peerUrls) === urlKey(urls)) ??
    (await findAsync(members, ({ peerUrls }) => sameUrls(peerUrls, urls, queries)))
  );
}

const urlKey = (urls: readonly string[]): string => [...urls].sort().join();

async function findAsync<T>(
  list: readonly T[],
  matches: (element: T) => Promise<boolean>,
): Promise<T | undefined> {
  for (const element of list) if (await matches(element)) return element;
  return undefined;
}

/** Whether the URLs are equal, either as text or after their host names are resolved. */
async function sameUrls(
  left: readonly string[],
  right: readonly string[],
  queries: Names,
): Promise<boolean> {
  if (left.length !== right.length) return false;
  if (urlKey(left) === urlKey(right)) return true;
  const resolve = (urls: readonly string[]) =>
    Promise.all(urls.map((url) => withAddress(url, queries)));
  return urlKey(await resolve(left)) === urlKey(await resolve(right));
}

async function withAddress(text: string, queries: Names): Promise<string> {
  const [, scheme, host, rest] = /^(https?:\/\/)(\[[^\]]*\]|[^:/]*)(.*)$/.exec(text) ?? [];
  if (scheme === undefined || host === undefined || host === '') return text;
  try {
    const address = await queries.addressOf(host.replace(/^\[|\]$/g, ''));
    return scheme + address + rest;
  } catch {
    return scheme + host.toLowerCase() + rest;
  }
}

/**
 * At least one other member must answer. All answers must contain a cluster version that this member
 * supports. Returns one of them.
 */
export async function checkVersions(
  { members }: ListedCluster,
  ownId: bigint,
  queries: ClusterQueries,
  logger: Logger,
): Promise<string | undefined> {
  const others = members.filter((member) => member.id !== ownId);
  const versions = await Promise.all(
    others.map((member) => clusterVersion(member, queries, logger)),
  );
  const isDowngrading = await downgradeEnabled(others, queries, logger);
  // As in etcd, a member that joins during a downgrade must run the target version.
  const lowest = isDowngrading ? NEWEST_RELEASE : parseVersion(MIN_CLUSTER_VERSION);
  let isCompatible = false;
  for (const version of versions) {
    const parsed = version === undefined ? undefined : parseVersion(version);
    if (parsed === undefined) continue;
    const isTooLow = lowest !== undefined && compareMinor(parsed, lowest) < 0;
    if (isTooLow || compareMinor(parsed, NEWEST_RELEASE) > 0) {
      logger.warn('cluster version of remote member is not compatible', {
        'remote-member-cluster-version': version,
      });
      throw new BootstrapError('incompatible with current running cluster');
    }
    isCompatible = true;
  }
  if (!isCompatible) throw new BootstrapError('incompatible with current running cluster');
  return versions.find((version) => version !== undefined);
}

async function clusterVersion(
  member: ListedMember,
  queries: ClusterQueries,
  logger: Logger,
): Promise<string | undefined> {
  for (const url of member.peerUrls) {
    try {
      return (await queries.version(url)).cluster;
    } catch (error) {
      logger.warn('failed to get version', {
        address: `${url}/version`,
        'remote-member-id': formatId(member.id),
        error: errorText(error),
      });
    }
  }
  return undefined;
}

async function downgradeEnabled(
  members: readonly ListedMember[],
  queries: ClusterQueries,
  logger: Logger,
): Promise<boolean> {
  for (const url of members.flatMap((member) => member.peerUrls)) {
    try {
      return await queries.isDowngradeEnabled(url);
    } catch (error) {
      logger.debug('failed to get downgrade status', { address: url, error: errorText(error) });
    }
  }
  return false;
}
