import { SERVER_VERSION } from '../../base/version.js';
import { compareMinor, parseVersion, type SemanticVersion } from '../../peer/index.js';

const release = (minor: number): SemanticVersion => ({ major: 3, minor });

/**
 * The version of a new cluster until all members have reported theirs. It is a placeholder, and
 * says nothing about what they support.
 */
export const MIN_CLUSTER_VERSION = '3.0.0';

/** Whether all members of a cluster have reported their versions. */
export const isDecided = (clusterVersion: string | undefined): clusterVersion is string =>
  clusterVersion !== undefined && clusterVersion !== MIN_CLUSTER_VERSION;

/** The etcd releases whose data and clusters this member supports. */
export const OLDEST_RELEASE = release(4);
export const NEWEST_RELEASE = release(8);

/**
 * The first release that supports each feature. A cluster has the version of its oldest member. So this table
 * decides everything that depends on other members, or on an etcd that may be started again: what is sent,
 * logged and stored.
 */
const KNOWN_SINCE = {
  /**
   * Log entries about names, versions and downgrades. An earlier member crashes permanently on such an entry,
   * unless it has the legacy form too.
   */
  clusterRequests: release(5),
  /**
   * The hash of a password in a log entry. Earlier members hash the password themselves, and would store the
   * hash of an empty one.
   */
  passwordHashes: release(5),
  /** While an entry is being applied, the applied index is still that of the previous entry. */
  lateIndex: release(5),
  /** The term next to the index in a database. */
  storedTerm: release(5),
  /** `--max-learners`. Earlier members allow one learner. */
  maxLearners: release(6),
  /** The storage format has a version, the same as the cluster. */
  storageVersion: release(6),
  /** There are no keys of the v2 API: a member refuses to start on them. */
  onlyV3Keys: release(6),
  /** Unusual encodings of requests are read like usual ones. */
  unusualEncodings: release(7),
  /** Every member checks the ranges of a transaction, not only the one that has the client. */
  rangesOfTransactions: release(7),
  /**
   * Snapshots without a list of members: no `.snap` files, and no data in Raft's messages. Only members before
   * 3.7 read the list, but a cluster at version 3.7 can still be downgraded to 3.6.
   */
  snapshotsWithoutMembers: release(8),
} as const satisfies Record<string, SemanticVersion>;

/** Every write asks about the same version; parsing it each time took 1 % of a put. */
let lastAsked: { readonly version?: string; readonly parsed?: SemanticVersion | undefined } = {};

/**
 * Whether a release, or all members of a cluster with that version, support something; undefined if the
 * version is invalid or not decided yet.
 */
export function supports(
  version: string | undefined,
  what: keyof typeof KNOWN_SINCE,
): boolean | undefined {
  if (!isDecided(version)) return undefined;
  if (version !== lastAsked.version) lastAsked = { version, parsed: parseVersion(version) };
  const { parsed } = lastAsked;
  return parsed === undefined ? undefined : compareMinor(parsed, KNOWN_SINCE[what]) >= 0;
}

/**
 * The release that this member claims to run. In a newer cluster, it claims that cluster's version: etcd
 * refuses a downgrade if a member already seems to be older.
 */
export function reportedVersion(clusterVersion: string | undefined): string {
  const cluster = clusterVersion === undefined ? undefined : parseVersion(clusterVersion);
  const own = parseVersion(SERVER_VERSION);
  const isNewer = cluster !== undefined && own !== undefined && compareMinor(cluster, own) > 0;
  return isNewer ? `${cluster.major}.${cluster.minor}.0` : SERVER_VERSION;
}
