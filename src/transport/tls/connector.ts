import type { NetConnectOpts } from 'node:net';
import { createSecureContext } from 'node:tls';
import type { Clock } from '../../base/clock.js';
import { LimitedLog } from '../../base/limited-log.js';
import type { Logger } from '../../base/logger.js';
import { checkAllowed } from './certificate-rules.js';
import { clientContext, clientFiles, ReloadingContext } from './contexts.js';
import { type Dialer, type TlsClient, tlsDialer, verifierOfServers } from './dialer.js';
import { checkTlsOptions, hasNoCertificate, type TlsOptions } from './options.js';
import { RefusalAlerts } from './refusal-alert.js';

export interface TlsConnectorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The client side of TLS. As with {@link TlsAcceptor}, changed files are reloaded automatically. */
export class TlsConnector {
  readonly #tls: TlsOptions;
  readonly #context: ReloadingContext<TlsClient>;
  readonly #alerts: RefusalAlerts;

  /** @throws TlsError if the files cannot be used */
  constructor(tls: TlsOptions, dependencies: TlsConnectorDependencies) {
    this.#tls = tls;
    this.#alerts = new RefusalAlerts(tls, dependencies);
    if (!hasNoCertificate(tls)) checkTlsOptions(tls);
    const log = new LimitedLog(dependencies);
    this.#context = new ReloadingContext(
      {
        tls,
        own: clientFiles(tls),
        label: 'TLS files for connections to members',
        create: (credentials) => ({
          secureContext: createSecureContext(clientContext(tls, credentials)),
          verifier: tls.isSelfSigned
            ? undefined
            : verifierOfServers(credentials.authorities, dependencies.clock, log),
        }),
      },
      dependencies,
    );
  }

  /**
   * Opens connections with the files as they are then. The server's certificate must be valid for `host`; undefined if the
   * server has no name (a Unix socket). If it is refused, the server is told so at `address`.
   */
  dialer(host: string | undefined, address?: NetConnectOpts): Dialer {
    return (options) =>
      tlsDialer(this.#context.current, {
        host,
        check: (leaf) => checkAllowed(leaf, this.#tls),
        onRefused: () => address && this.#alerts.send(address),
      })(options);
  }
}
