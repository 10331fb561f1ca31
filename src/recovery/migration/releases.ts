import { compareMinor, parseVersion } from '../../peer/index.js';
import { minorText } from '../../server/state/cluster-version.js';
import {
  MIN_CLUSTER_VERSION,
  NEWEST_RELEASE,
  OLDEST_RELEASE,
} from '../../server/state/releases.js';
import type { DatabaseFacts } from './etcd-database.js';

/**
 * Why the data of this cluster cannot be read, and a solution; undefined if it can be read. Until a cluster
 * has heard from all its members, it has the lowest version, whatever their release.
 */
export function unknownReleaseReason(facts: DatabaseFacts): string | undefined {
  const { clusterVersion, storageVersion } = facts;
  for (const text of [clusterVersion, storageVersion]) {
    if (text === undefined || text === MIN_CLUSTER_VERSION) continue;
    const version = parseVersion(text);
    if (version === undefined) return `has the version ${JSON.stringify(text.slice(0, 20))}`;
    if (compareMinor(version, OLDEST_RELEASE) < 0) {
      return `is of a cluster at version ${text}: upgrade it to etcd 3.4 or later first`;
    }
    if (compareMinor(version, NEWEST_RELEASE) > 0) {
      return (
        `is of a cluster at version ${text}, but this kvorum supports versions up to ${minorText(NEWEST_RELEASE)}: use a newer kvorum, or start ` +
        'that etcd again and downgrade first with "etcdctl downgrade enable"'
      );
    }
  }
  return undefined;
}
