import { systemClock as clock } from '../base/clock.js';
import { silentLogger } from '../base/logger.js';
import { systemRandom } from '../base/random.js';
import { memberLists } from '../config/bootstrap.js';
import type { Config } from '../config/index.js';
import { ClusterQueries, HttpPeerNetwork, NodePeerConnector, type PeerTls } from '../peer/index.js';
import { ResizeError, resizeCluster } from '../server/membership/resize.js';
import { restartProblem } from '../server/membership/rolling-restart.js';
import { connectTls, tlsOptions } from './tls.js';

const QUERY_TIMEOUT_MS = 5000;

/**
 * {@link resizeCluster} for the cluster of the member with this configuration, with its certificate.
 * `update` is given if the members restart afterwards; it has the advice for a refusal.
 * @throws ResizeError, StartError
 */
export async function resize(
  config: Config,
  size: number,
  update?: { readonly advice: string },
): Promise<string[]> {
  const { initialMembers } = memberLists(config);
  const { firstMembers = [], originalMembers } = memberLists({ ...config, clusterSize: size });
  const tools = { clock, logger: silentLogger, random: systemRandom };
  // Read the certificate only when it is needed. Before a first installation, neither it nor a
  // cluster exists.
  const tls: PeerTls = (url) => connectTls(tlsOptions('peer', config, tools), tools)(url);
  const network = new HttpPeerNetwork(new NodePeerConnector(tls));
  using queries = new ClusterQueries({ timeoutMs: QUERY_TIMEOUT_MS }, { clock, network });
  const problem = update && (await restartProblem(initialMembers, size, queries));
  if (problem)
    throw new ResizeError(`this update would lose the quorum: ${problem}. ${update.advice}`);
  return await resizeCluster(
    { ...config, initialMembers, firstMembers, originalMembers, size },
    { clock, queries },
  );
}
