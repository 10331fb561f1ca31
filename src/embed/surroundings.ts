import { readFile, realpath } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { Clock } from '../base/clock.js';
import { isBundled } from '../base/threads.js';
import { isOfThisBuild } from '../base/version.js';
import type { Config } from '../config/index.js';
import { anyOf, type FindingsDependencies, type Found } from '../findings/index.js';
import { requiresClientCertificates, type TlsOptions } from '../transport/index.js';
import { dangerOfPeerPort, openAddresses } from './exposure.js';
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
        ...new Set(uiAddresses.map((served) => dangerOfWebUi(served, hasUsers))),
      ]),
      // Authentication protects the client port. An open peer port then has a finding of its own.
      open_to_network: !hasUsers && open,
    }),
  };
}

/** Checks whether the files that a member may still load belong to its version. */
class Installation {
  readonly #loadsLater: string | undefined;
  #found: Found = {};

  constructor({ backup, witnessUrl }: Pick<Config, 'backup' | 'witnessUrl'>) {
    const usesS3 = [backup.url, witnessUrl].some((url = '') => /^s3:/i.test(url));
    if (!isBundled) this.#loadsLater = 'logins and metrics';
    // The AWS SDK loads each source of credentials when it first asks it.
    else if (usesS3 && !process.env.AWS_ACCESS_KEY_ID) this.#loadsLater = 'credentials for S3';
  }

  get found(): Found {
    return this.#found;
  }

  async sample(): Promise<void> {
    const directory = fileURLToPath(new URL('../../..', import.meta.url));
    const lacksFiles = this.#loadsLater !== undefined && (await isReplaced());
    this.#found = {
      installation_changed: anyOf([
        lacksFiles && `${this.#loadsLater} need the files in ${directory}`,
        (await isWorkingDirectoryGone()) && 'its working directory is gone, so logins fail',
      ]),
    };
  }
}

const isReplaced = (): Promise<boolean> =>
  readFile(new URL('../base/version.js', import.meta.url), 'utf8').then(
    (text) => !isOfThisBuild(text),
    // A lack of file descriptors says nothing about the file.
    ({ code }: NodeJS.ErrnoException) => code !== 'EMFILE' && code !== 'ENFILE',
  );

/** Node.js starts no thread then. Changing the directory would give relative paths in flags another meaning. */
const isWorkingDirectoryGone = (): Promise<boolean> =>
  realpath('.').then(
    () => false,
    ({ code }: NodeJS.ErrnoException) => code === 'ENOENT',
  );
