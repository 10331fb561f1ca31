import { compareMinor, parseVersion, type SemanticVersion } from '../../peer/index.js';
import { NEWEST_RELEASE, supports } from './releases.js';

/**
 * The cluster version is higher than this member's version, so other members may write data that it does not
 * understand.
 */
export class ClusterVersionError extends Error {
  override readonly name = 'ClusterVersionError';
}

/** The form of cluster versions: the patch number is always 0. */
export function clusterVersionText({ major, minor }: SemanticVersion): string {
  return `${major}.${minor}.0`;
}

/** The short form: `3.7`. */
export function minorText({ major, minor }: SemanticVersion): string {
  return `${major}.${minor}`;
}

/** The form that clients receive: `3.7`. */
export function majorMinorText(version: string): string {
  const parsed = parseVersion(version);
  return parsed === undefined ? version : minorText(parsed);
}

/** The version to which `version` can be downgraded: the previous minor version. */
export function downgradeTarget({ major, minor }: SemanticVersion): SemanticVersion {
  return { major, minor: minor - 1 };
}

/**
 * The index in the token that the entry after `appliedIndex` creates. All members of the cluster must create
 * the same token.
 */
export function tokenIndex(appliedIndex: number, clusterVersion: string | undefined): number {
  return supports(clusterVersion, 'lateIndex') === false ? appliedIndex + 1 : appliedIndex;
}

/**
 * The version of the storage format for a cluster version. Undefined if there is none; a stored version is
 * removed then.
 */
export function storageVersionFor(clusterVersion: string): string | undefined {
  const parsed = parseVersion(clusterVersion);
  const hasOne = supports(clusterVersion, 'storageVersion') === true;
  return parsed !== undefined && hasOne ? clusterVersionText(parsed) : undefined;
}

/**
 * Checks whether this member supports the cluster version. Called at the start and whenever the version
 * changes. The error has etcd's text.
 * @throws ClusterVersionError
 */
export function refuseNewerCluster(clusterVersion: string | undefined): void {
  if (clusterVersion === undefined) return;
  const cluster = parseVersion(clusterVersion);
  if (cluster === undefined) {
    throw new ClusterVersionError(`the cluster's version cannot be read: ${clusterVersion}`);
  }
  if (compareMinor(NEWEST_RELEASE, cluster) >= 0) return;
  const reason = 'invalid downgrade; server version is lower than determined cluster version';
  throw new ClusterVersionError(
    `${reason} (${clusterVersionText(NEWEST_RELEASE)}, ${clusterVersion})`,
  );
}
