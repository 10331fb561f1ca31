import { compareMinor, parseVersion, type SemanticVersion } from '../../peer/index.js';
import { clusterVersionText, downgradeTarget } from '../state/cluster-version.js';
import type { DowngradeInfo } from '../state/downgrade-state.js';
import { MIN_CLUSTER_VERSION, supports } from '../state/releases.js';

/** The facts on which a leader bases its decision. */
export interface VersionFacts {
  /** The current cluster version; undefined if it is not decided yet. */
  readonly clusterVersion: string | undefined;
  /** The server versions of all members, including this one; undefined if a member did not answer. */
  readonly serverVersions: readonly (string | undefined)[];
  readonly downgrade: DowngradeInfo;
}

/** The decision: set a version, do nothing, or report an impossible downgrade. */
export type VersionDecision =
  | { readonly kind: 'set'; readonly version: string }
  | { readonly kind: 'keep' }
  | { readonly kind: 'invalid downgrade target' };

const KEEP: VersionDecision = { kind: 'keep' };
const INVALID: VersionDecision = { kind: 'invalid downgrade target' };

/** Determines the version that the cluster should have. */
export function decideClusterVersion(facts: VersionFacts): VersionDecision {
  const lowest = lowestVersion(facts.serverVersions);
  const current =
    facts.clusterVersion === undefined ? undefined : parseVersion(facts.clusterVersion);
  if (current === undefined) {
    const version = lowest === undefined ? MIN_CLUSTER_VERSION : clusterVersionText(lowest);
    return { kind: 'set', version };
  }
  if (lowest === undefined) return KEEP;
  if (facts.downgrade.enabled) return decideDowngrade(current, lowest, facts.downgrade);
  const isRaised = current.major === lowest.major && current.minor < lowest.minor;
  return isRaised ? { kind: 'set', version: clusterVersionText(lowest) } : KEEP;
}

function decideDowngrade(
  current: SemanticVersion,
  lowest: SemanticVersion,
  downgrade: DowngradeInfo,
): VersionDecision {
  const target = parseVersion(downgrade.targetVersion);
  if (target === undefined) return INVALID;
  if (compareMinor(target, current) === 0) return KEEP;
  const isValid =
    // etcd accepts the request, but its members end when the version falls below 3.5.
    supports(downgrade.targetVersion, 'clusterRequests') === true &&
    compareMinor(target, downgradeTarget(current)) === 0 &&
    compareMinor(target, downgradeTarget(lowest)) === 0;
  return isValid ? { kind: 'set', version: clusterVersionText(target) } : INVALID;
}

/** Whether every member runs the target version of the downgrade. */
export function isDowngradeDone(
  targetVersion: string,
  serverVersions: readonly (string | undefined)[],
): boolean {
  const target = parseVersion(targetVersion);
  if (target === undefined) return false;
  return serverVersions.every((text) => {
    const version = text === undefined ? undefined : parseVersion(text);
    return version !== undefined && compareMinor(version, target) === 0;
  });
}

/** Undefined if the version of any member is unknown. */
function lowestVersion(texts: readonly (string | undefined)[]): SemanticVersion | undefined {
  let lowest: SemanticVersion | undefined;
  for (const text of texts) {
    const version = text === undefined ? undefined : parseVersion(text);
    if (version === undefined) return undefined;
    if (lowest === undefined || compareMinor(version, lowest) < 0) lowest = version;
  }
  return lowest;
}
