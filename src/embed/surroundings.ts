import type { Clock } from '../base/clock.js';
import type { Config } from '../config/index.js';
import type { FindingsDependencies } from '../findings/index.js';
import { requiresClientCertificates, type TlsOptions } from '../transport/index.js';
import { dangerOfPeerPort } from './exposure.js';
import { dangerOfPage } from './page.js';
import type { Sockets } from './sockets.js';
import { certificatesOf } from './tls.js';

export type Surroundings = Pick<FindingsDependencies, 'certificates' | 'openWays'>;

/**
 * What the findings need to know of a member's ports.
 * @throws StartError
 */
export function surroundingsOf(
  config: Config,
  { peers, ...others }: Sockets,
  { peerTls, clientTls, clock }: { peerTls: TlsOptions; clientTls: TlsOptions; clock: Clock },
): Surroundings {
  const [peerAddresses, pageAddresses] = [peers.served, others.page.served];
  return {
    certificates: [
      ...certificatesOf('client', clientTls, Object.values(others), clock),
      ...certificatesOf('peer', peerTls, [peers], clock),
    ],
    openWays: (hasUsers) => [
      dangerOfPeerPort(peerAddresses, requiresClientCertificates(peerTls), hasUsers),
      ...new Set(pageAddresses.map((served) => dangerOfPage(served, config, hasUsers))),
    ],
  };
}
