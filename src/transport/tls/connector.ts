import { connect as connectPlain, type NetConnectOpts } from 'node:net';
import { Duplex } from 'node:stream';
import { connect, createSecureContext, type SecureContext, type SecureVersion } from 'node:tls';
import type { Clock } from '../../base/clock.js';
import { lookupAll } from '../../base/go/net.js';
import { LimitedLog } from '../../base/limited-log.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import type { CaPool } from './ca-pool.js';
import { checkAllowed } from './certificate-rules.js';
import { clientContext, clientFiles, ReloadingContext } from './contexts.js';
import { type Dialer, type TlsClient, tlsDialer, verifierOfServers } from './dialer.js';
import { checkTlsOptions, hasNoCertificate, type TlsOptions } from './options.js';

export interface TlsConnectorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How often to look for changed files. A {@link Dialer} returns its socket at once, so it cannot check them itself. */
const REFRESH_MS = 1000;

/** The client side of TLS. */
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
    const ofSystem = verifierOfServers(undefined, dependencies.clock, log);
    const verifierOf = (cas: CaPool | undefined): TlsClient['verifier'] =>
      cas === undefined ? ofSystem : verifierOfServers(cas, dependencies.clock, log);
    this.#context = new ReloadingContext(
      {
        tls,
        own: clientFiles(tls),
        label: 'TLS files for connections to members',
        create: (credentials) => ({
          secureContext: createSecureContext(clientContext(tls, credentials)),
          verifier: tls.isSelfSigned ? undefined : verifierOf(credentials.cas),
        }),
      },
      dependencies,
    );
  }

  /** Reloads changed files. It does not wait long for a disk that hangs. */
  refresh(): Promise<void> {
    return this.#context.refresh();
  }

  /** For a client that cannot {@link refresh} before it dials: does so until `scope` closes. */
  follow(scope: Pick<Scope, 'every'>): void {
    scope.every(REFRESH_MS, () => this.refresh());
  }

  /**
   * Returns a dialer that uses the files loaded at the time of each dial. The server's certificate must be valid for
   * `host`, which is undefined if the server has no name (a Unix socket). If the certificate is refused, the server is
   * told so at `address`.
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

/** An unencrypted record with a fatal alert: bad_certificate (RFC 8446, §5.1 and §6). */
const BAD_CERTIFICATE = Buffer.of(21, 3, 3, 0, 2, 2, 42);

/** A refused server is connected to again and again, but its log needs the reason only now and then. */
const QUIET_MS = 1000;

/**
 * Tells servers that their certificate was refused, so that their logs name the reason, too. Node looks at a
 * certificate when the handshake is over, and cannot send an alert any more. So this begins another handshake, and ends
 * it with the alert.
 */
class RefusalAlerts {
  readonly #maxVersion: SecureVersion;
  readonly #clock: Clock;
  readonly #told = new Set<string>();
  #context: SecureContext | undefined;

  /** `minVersion` is that of the connections to these servers. */
  constructor(
    { minVersion }: Pick<TlsOptions, 'minVersion'>,
    { clock }: { readonly clock: Clock },
  ) {
    // Go reads an unencrypted alert only before TLS 1.3 has been agreed on.
    this.#maxVersion = minVersion === 'TLSv1.3' ? 'TLSv1.3' : 'TLSv1.2';
    this.#clock = clock;
  }

  send(server: NetConnectOpts): void {
    const key = JSON.stringify(server);
    if (this.#told.has(key)) return;
    this.#told.add(key);
    // Reading the system's CAs would take 20 ms, and no certificate is looked at.
    this.#context ??= createSecureContext({ ca: [], maxVersion: this.#maxVersion });
    const socket = connectPlain({ ...server, lookup: lookupAll });
    const handshake = connect({
      secureContext: this.#context,
      socket: new Duplex({
        read() {},
        write(hello: Buffer, _encoding, done) {
          socket.end(Buffer.concat([hello, BAD_CERTIFICATE]));
          done();
        },
      }),
    });
    handshake.on('error', () => {});
    this.#clock.setTimeout(() => {
      this.#told.delete(key);
      socket.destroy();
    }, QUIET_MS);
    socket.on('error', () => {});
    socket.on('close', () => handshake.destroy()).resume();
  }
}
