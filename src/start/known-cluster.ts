/**
 * How a member without data learns of a cluster that its flags do not name. A running cluster dials
 * each of its members ten times a second, so an incoming request (a call) shows that this address
 * belongs to it. The member stores what it has learned, because a supervisor may restart it at a
 * moment when nobody calls.
 */

import { layoutOf } from '../base/layout.js';
import { isLocalUrl } from '../base/local-url.js';
import { areSameUrls } from '../base/new-addresses.js';
import { tokenDigest } from '../base/timeline.js';
import { formatId } from '../membership/index.js';
import { type Call, parseId } from '../peer/index.js';
import type { InitialMember, ServerOptions } from '../server/options.js';
import { initialClusterOf } from '../server/state/initial-cluster.js';
import { type Disk, readWholeFile } from '../storage/disk.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import type { UnadvertisedAddress } from './facts.js';
import { mayHaveToken } from './identity.js';

/** Limits of the stored file; both are far above what a real cluster needs. */
const MAX_MEMBERS = 16;
const MAX_FILE_BYTES = 1 << 20;

export interface KnownCluster {
  readonly clusterId: bigint;
  /** The id of the timeline of the first caller that had one. */
  readonly timeline?: string | undefined;
  /** The `host:port` that the first caller has dialed. */
  readonly host?: string | undefined;
  /** The members that have called, named by their ids, and those found in the backup. */
  readonly members: readonly InitialMember[];
}

interface Dependencies {
  readonly options: ServerOptions;
  readonly disk: Disk;
}

/** Adds the callers to `known`. Returns the same object if they add nothing. */
export function withCalls(
  known: KnownCluster | undefined,
  calls: readonly Call[],
  options: ServerOptions,
): KnownCluster | undefined {
  return withCallers(
    known,
    calls.filter((call) => isEvidence(call, options)),
  );
}

export function withCallers(
  known: KnownCluster | undefined,
  evidence: readonly Call[],
): KnownCluster | undefined {
  const clusterId = evidence.at(-1)?.clusterId;
  if (clusterId === undefined) return known;
  const callers = evidence
    .filter((call) => call.clusterId === clusterId)
    .map(({ from, peerUrls }) => ({ name: formatId(from), peerUrls }));
  const found = withMembers(known, clusterId, callers);
  const cluster = found.host === undefined ? { ...found, host: evidence.at(-1)?.host } : found;
  const timeline = evidence.at(-1)?.timeline?.id;
  return timeline && cluster.timeline === undefined ? { ...cluster, timeline } : cluster;
}

/**
 * Adds members to `known`, or replaces it if it is another cluster. Returns the same object if
 * nothing changes.
 */
export function withMembers(
  known: KnownCluster | undefined,
  clusterId: bigint,
  found: readonly InitialMember[],
): KnownCluster {
  const same = known?.clusterId === clusterId ? known : { clusterId, members: [] };
  const added = found
    .filter(
      ({ peerUrls }) => !same.members.some((member) => areSameUrls(member.peerUrls, peerUrls)),
    )
    .map(({ name, peerUrls }) => ({ name, peerUrls }));
  if (added.length === 0 || same.members.length >= MAX_MEMBERS) return same;
  return { ...same, members: [...same.members, ...added] };
}

function isEvidence(call: Call, options: ServerOptions): boolean {
  const { initialMembers } = options;
  const { clusterId, memberId } = initialClusterOf(options);
  // An id is a hash of the member's URLs, so it also shows whom the caller means if a proxy has changed the Host.
  if (call.to !== memberId && !isDialed(call, options)) return false;
  if (call.clusterId === clusterId) {
    // The caller has another member id for this address, so this member was replaced at some time.
    if (call.to !== undefined && call.to !== memberId) return true;
    // Calls from the other initial members prove nothing: they also call during a first bootstrap.
    // `bootstrap-gate.ts` asks them anyway.
    return !initialMembers.some(({ peerUrls }) =>
      peerUrls.some((url) => call.peerUrls.includes(url)),
    );
  }
  return call.to === memberId || isFromOwnCluster(call, options);
}

/** Whether a call with another cluster id is meant for this member, and its token does not ask for a new cluster. */
export function isFromOwnCluster(call: Call, options: ServerOptions): boolean {
  const { initialClusterToken } = options;
  const caller = { id: call.from, peerUrls: call.peerUrls };
  const { token = '' } = call.timeline ?? {};
  const isStored = token === '' ? undefined : token === tokenDigest(initialClusterToken);
  return (
    isDialed(call, options) && mayHaveToken(initialClusterToken, isStored, call.clusterId, [caller])
  );
}

/**
 * Whether a call to one of `urls` can have this Host header. etcd sends the URL's host and port. kvorum omits the ports
 * 80 and 443, and sends `localhost` over a Unix socket.
 */
function hasHost(urls: readonly string[], host: string): boolean {
  if (host === 'localhost' && urls.some((url) => url.startsWith('unix'))) return true;
  const endings = ['', ':80', ':443'].map((port) => `//${host.toLowerCase()}${port}`);
  return urls.some((url) => endings.some((ending) => url.toLowerCase().endsWith(ending)));
}

type OwnUrlOptions = Pick<ServerOptions, 'name' | 'advertisePeerUrls' | 'initialMembers'>;

/** `--initial-cluster` may have another name for the advertised address. */
const ownUrlsOf = ({ name, advertisePeerUrls, initialMembers }: OwnUrlOptions): string[] => [
  ...advertisePeerUrls,
  ...(initialMembers.find((each) => each.name === name)?.peerUrls ?? []),
];

const withoutLocalhost = (text: string): string => text.replace(/localhost|\[::1\]/i, '127.0.0.1');

/** A join compares addresses, so `localhost` may stand for 127.0.0.1. */
function isOwnHost(host: string, options: OwnUrlOptions): boolean {
  const own = ownUrlsOf(options);
  return hasHost(own, host) || hasHost(own.map(withoutLocalhost), withoutLocalhost(host));
}

/**
 * Whether the caller has dialed our own host name. A stale DNS entry may send calls for another member here.
 * A member without a peer URL of its own does not know its name, so any may be the right one.
 */
export const isDialed = (
  { host }: Pick<Call, 'host'>,
  options: OwnUrlOptions & Pick<ServerOptions, 'mayLackPeerUrl'>,
): boolean => options.mayLackPeerUrl === true || isOwnHost(host, options);

/** Undefined if this member can find itself in the list of that cluster. */
export function findUnadvertised(
  { host, clusterId, members }: KnownCluster,
  options: OwnUrlOptions,
): UnadvertisedAddress | undefined {
  if (!host || !ownUrlsOf(options).every(isLocalUrl) || isOwnHost(host, options)) return undefined;
  const callerUrls = members.flatMap(({ peerUrls }) => peerUrls);
  return {
    host,
    advertised: options.advertisePeerUrls,
    clusterId: formatId(clusterId),
    callerUrls,
  };
}

export function rememberCluster(
  { clusterId, timeline, host, members }: KnownCluster,
  { options, disk }: Dependencies,
  dataDir = options.dataDir,
): Promise<void> {
  const json = {
    token: options.initialClusterToken,
    cluster: formatId(clusterId),
    timeline,
    host,
    members,
  };
  return writeSmallFile(disk, layoutOf(dataDir).knownClusterFile, JSON.stringify(json));
}

/**
 * Undefined if nothing is stored, or if the operator has since chosen a new token, or a peer URL
 * that the other cluster has not dialed. An unreadable file counts as the cluster of the flags, so
 * all its initial members must answer.
 */
export async function recallCluster({
  options,
  disk,
}: Dependencies): Promise<KnownCluster | undefined> {
  const path = layoutOf(options.dataDir).knownClusterFile;
  if (!(await disk.exists(path))) return undefined;
  const unreadable = { clusterId: initialClusterOf(options).clusterId, members: [] };
  try {
    const json = JSON.parse(
      Buffer.from(await readWholeFile(disk, path, MAX_FILE_BYTES)).toString(),
    );
    const clusterId = parseId(json.cluster);
    const members: InitialMember[] = json.members.map(({ name, peerUrls }: InitialMember) => ({
      name: String(name),
      peerUrls: peerUrls.map(String),
    }));
    if (clusterId === undefined) return unreadable;
    const timeline = typeof json.timeline === 'string' ? json.timeline : undefined;
    const host = typeof json.host === 'string' ? json.host : undefined;
    const isForeign = clusterId !== unreadable.clusterId;
    if (isForeign && host !== undefined && !isDialed({ host }, options)) return undefined;
    return json.token === options.initialClusterToken
      ? { clusterId, timeline, host, members }
      : undefined;
  } catch {
    return unreadable;
  }
}
