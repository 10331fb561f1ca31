import type { Random } from '../../base/random.js';
import type { Cluster } from '../../membership/index.js';
import type { PeerLink } from '../peer-link.js';
import { supports } from '../state/releases.js';
import type { VersionSource } from './version-monitor.js';

export interface LoggedPasswordDependencies {
  readonly cluster: Pick<Cluster, 'version' | 'members'>;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  readonly queries: VersionSource;
  readonly random: Random;
}

const DECOY_BYTES = 16;

/**
 * What a log entry carries in the field `password`, beside the hash. Members before 3.5 ignore the
 * hash and hash this field themselves; all others ignore the field.
 *
 * The password itself is logged only if such a member is known to be there. While the cluster has
 * no version, the members that are connected are asked. One that is unreachable may be old as well,
 * and would take an empty field for the empty password: it gets a random password instead.
 */
export async function loggedPassword(
  password: string,
  { cluster, peers, queries, random }: LoggedPasswordDependencies,
): Promise<string> {
  const areHashesKnown = supports(cluster.version, 'passwordHashes');
  if (areHashesKnown !== undefined) return areHashesKnown ? '' : password;
  const connected = cluster.members().filter(({ id }) => peers.activeSinceMs(id) !== undefined);
  const answers = await Promise.allSettled(
    connected.flatMap(({ peerUrls }) => peerUrls.map((url) => queries.version(url))),
  );
  const hasOldMember = answers.some(
    (answer) =>
      answer.status === 'fulfilled' && supports(answer.value.server, 'passwordHashes') === false,
  );
  return hasOldMember ? password : random.bytes(DECOY_BYTES).toString('hex');
}
