import type { Clock } from '../base/clock.js';
import type { Config } from '../config/index.js';
import { anyOf, type FindingsDependencies } from '../findings/index.js';
import { requiresClientCertificates, type TlsOptions } from '../transport/index.js';
import { dangerOfPeerPort, openAddresses } from './exposure.js';
import { Installation } from './installation.js';
import type { Sockets } from './sockets.js';
import { certificatesOf } from './tls.js';
import { dangerOfWebUi } from './web-ui.js';

export type Surroundings = Pick<FindingsDependencies, 'certificates' | 'exposure' | 'installation'>;

/**
 * What the findings need to know of a member's ports.
 * @throws StartError
 */
export function surroundingsOf(
  config: Config,
  { peers, ...others }: Sockets,
  { peerTls, clientTls, clock }: { peerTls: TlsOptions; clientTls: TlsOptions; clock: Clock },
): Surroundings {
  const [peerAddresses, uiAddresses] = [peers.served, others.webUi.served];
  const checksPeers = requiresClientCertificates(peerTls);
  const checksClients = requiresClientCertificates(clientTls);
  const open = anyOf([
    openAddresses('listen-client-urls', others.clients.served, checksClients),
    config.enableGrpcGateway &&
      openAddresses('listen-client-http-urls', others.httpClients.served, checksClients),
    openAddresses('listen-peer-urls', peerAddresses, checksPeers),
  ]);
  return {
    installation: new Installation(config),
    certificates: [
      ...certificatesOf('client', clientTls, Object.values(others), clock),
      ...certificatesOf('peer', peerTls, [peers], clock),
    ],
    exposure: (hasUsers) => ({
      open_access: anyOf([
        dangerOfPeerPort(peerAddresses, checksPeers, hasUsers),
        ...new Set(uiAddresses.map((served) => dangerOfWebUi(served, config, hasUsers))),
      ]),
      // Users close the client port, and make an open peer port a warning.
      open_to_network: !hasUsers && open,
    }),
  };
}
