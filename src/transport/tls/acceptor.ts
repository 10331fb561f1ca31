import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, TLSSocket } from 'node:tls';
import type { Clock } from '../../base/clock.js';
import { LimitedLog } from '../../base/limited-log.js';
import type { Logger } from '../../base/logger.js';
import {
  checkAddress,
  checkAllowed,
  checkRevocation,
  type NameService,
  systemNameService,
} from './certificate-rules.js';
import { type Credentials, checkCiphers, ReloadingContext, serverContext } from './contexts.js';
import { TlsError } from './errors.js';
import { handshakeErrorText, verificationErrorText } from './handshake-errors.js';
import { readKeyPair } from './key-pair.js';
import { certificateNames } from './names.js';
import { checkTlsOptions, requiresClientCertificates, type TlsOptions } from './options.js';
import { Reloading } from './reloading.js';
import { type RevokedSerials, readRevocationList } from './revocation-list.js';

export interface TlsAcceptorOptions {
  readonly tls: TlsOptions;
  /** The type of the clients, for the log. */
  readonly endpoint: 'client' | 'peer';
  /** The protocols supported over TLS, in order of preference. */
  readonly protocols: readonly string[];
  /** Whether a client's address must match its certificate. */
  readonly checksAddress: boolean;
  /** Time limit of a handshake; default 10 s. */
  readonly handshakeTimeoutMs?: number;
}

export interface TlsAcceptorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Receives the accepted connections. `speaksHttp1`: the client has also offered HTTP/1.1. */
  readonly take: (socket: TLSSocket, speaksHttp1: boolean) => void;
  readonly names?: NameService;
}

export const HANDSHAKE_TIMEOUT_MS = 10_000;

/**
 * The server side of TLS: performs handshakes on the connections passed to it, and accepts clients that meet
 * the rules. Changed files with certificates, authorities and revocation lists are reloaded automatically;
 * open connections are not affected.
 */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #take: (socket: TLSSocket) => void;
  readonly #names: NameService;
  readonly #log: LimitedLog;
  /** A TLS server that never listens itself. */
  readonly #server: ReloadingContext<Server>;
  readonly #revoked: Reloading<RevokedSerials> | undefined;
  readonly #plaintextClients = new WeakSet<TLSSocket>();

  /** @throws TlsError if the files cannot be used */
  constructor(options: TlsAcceptorOptions, dependencies: TlsAcceptorDependencies) {
    const { clock, logger, take, names = systemNameService } = dependencies;
    const { tls } = options;
    this.#options = options;
    this.#take = (socket) => take(socket, this.#plaintextClients.has(socket));
    this.#names = names;
    this.#log = new LimitedLog({ clock, logger });
    checkTlsOptions(tls);
    checkCiphers(tls);
    warnAboutExpiry(tls, dependencies);
    const label = `${options.endpoint} TLS files`;
    const create = (credentials: Credentials): Server => this.#createServer(credentials);
    this.#server = new ReloadingContext({ tls, own: tls, label, create }, { clock, logger });
    const { revocationListFile: list } = tls;
    if (list !== '') {
      const load = (): RevokedSerials => readRevocationList(list);
      this.#revoked = new Reloading({ paths: [list], load, label }, { clock, logger });
    }
  }

  /** Performs the handshake on a connection whose data is unread, or was put back. */
  accept(socket: Socket): void {
    this.#server.current.emit('connection', socket);
  }

  #createServer(credentials: Credentials): Server {
    const { tls, protocols, handshakeTimeoutMs = HANDSHAKE_TIMEOUT_MS } = this.#options;
    const plaintextClients = this.#plaintextClients;
    const demands = requiresClientCertificates(tls);
    const server = createServer({
      ...serverContext(tls, credentials),
      requestCert: demands,
      // Without this option, the handshake would succeed for a client without a certificate.
      rejectUnauthorized: demands,
      ALPNCallback(this: unknown, { protocols: offered }) {
        if (this instanceof TLSSocket && offered.includes('http/1.1')) plaintextClients.add(this);
        return protocols.find((protocol) => offered.includes(protocol));
      },
      handshakeTimeout: handshakeTimeoutMs,
      noDelay: true,
    });
    server.on('secureConnection', (socket) => this.#admit(socket));
    server.on('tlsClientError', (error, socket) => {
      const { authorizationError } = socket;
      if (authorizationError) this.#reject(socket, verificationErrorText(`${authorizationError}`));
      else this.#reject(socket, handshakeErrorText(error));
    });
    return server;
  }

  #admit(socket: TLSSocket): void {
    // The next owner of the socket may not listen for errors yet.
    socket.on('error', () => socket.destroy());
    const leaf = socket.getPeerX509Certificate();
    if (
      requiresClientCertificates(this.#options.tls) &&
      (leaf === undefined || !socket.authorized)
    ) {
      // The handshake already refuses these clients; this is an additional safeguard.
      this.#reject(socket, verificationErrorText('UNTRUSTED'));
      return;
    }
    if (leaf === undefined) {
      this.#take(socket);
      return;
    }
    try {
      checkAllowed(leaf, this.#options.tls);
      if (this.#revoked !== undefined) checkRevocation(leaf, this.#revoked.current);
    } catch (error) {
      this.#refuse(socket, error);
      return;
    }
    // Unix sockets have no address.
    const address = addressOf(socket);
    if (!this.#options.checksAddress || address === undefined) {
      this.#take(socket);
      return;
    }
    checkAddress(leaf, address, this.#names).then(
      () => {
        if (!socket.destroyed) this.#take(socket);
      },
      (error: unknown) => this.#refuse(socket, error),
    );
  }

  /**
   * Node cannot send the TLS alert that Go sends, because the handshake is over. Other members are told by HTTP, so that
   * their logs name the reason, too; {@link TlsConnector} tells servers that it refuses.
   */
  #refuse(socket: TLSSocket, error: unknown): void {
    const reason = error instanceof TlsError ? error.message : String(error);
    const leaf = socket.getPeerX509Certificate();
    const isPeer = this.#options.endpoint === 'peer';
    this.#reject(socket, reason, leaf, isPeer ? () => endWith(socket, REFUSAL) : undefined);
  }

  #reject(
    socket: TLSSocket,
    reason: string,
    leaf?: X509Certificate,
    end: () => void = () => socket.destroy(),
  ): void {
    const names = leaf === undefined ? undefined : certificateNames(leaf);
    const address = addressOf(socket) ?? '';
    const host = address.includes(':') ? `[${address}]` : address;
    const fields = {
      'remote-addr': address === '' ? '' : `${host}:${socket.remotePort}`,
      'server-name': serverName(socket),
      ...(names === undefined
        ? {}
        : { 'ip-addresses': names.ipAddresses, 'dns-names': names.dnsNames }),
      error: reason,
    };
    end();
    const message = `rejected connection on ${this.#options.endpoint} endpoint`;
    // Port scanners and load balancers often open connections without sending anything.
    if (reason === 'EOF') this.#log.debug(message, fields);
    else this.#log.warn(message, fields);
  }
}

const REFUSAL_TEXT = 'remote error: tls: bad certificate\n';
/** Not 403: a member that gets it for a Raft message takes it as its removal from the cluster, and stops for good. */
const REFUSAL = `HTTP/1.1 401 Unauthorized\r\nConnection: close\r\nContent-Length: ${REFUSAL_TEXT.length}\r\n\r\n${REFUSAL_TEXT}`;
/** How long a refused client has to read the reason. */
const REFUSAL_TIMEOUT_MS = 1000;

/** Sends a last text. What the client sends meanwhile is discarded: unread data would reset the connection. */
function endWith(socket: TLSSocket, text: string): void {
  socket.setTimeout(REFUSAL_TIMEOUT_MS, () => socket.destroy());
  socket.resume();
  socket.end(text);
}

/** Like etcd, serve an expired certificate, but log a warning. */
function warnAboutExpiry(tls: TlsOptions, { clock, logger }: TlsAcceptorDependencies): void {
  const { validFrom, validTo } = readKeyPair(tls.certFile, tls.keyFile).leaf;
  const nowMs = clock.unixMs();
  if (Date.parse(validFrom) <= nowMs && nowMs <= Date.parse(validTo)) return;
  logger.warn('the certificate has expired or is not yet valid', {
    'cert-file': tls.certFile,
    'not-before': validFrom,
    'not-after': validTo,
  });
}

/**
 * The remote address of a connection. IPv4 addresses are returned as such, even on sockets for both IPv4 and
 * IPv6.
 */
function addressOf(socket: TLSSocket): string | undefined {
  return socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '');
}

/** The server name that the client has requested. */
function serverName(socket: TLSSocket & { servername?: unknown }): string {
  return typeof socket.servername === 'string' ? socket.servername : '';
}
