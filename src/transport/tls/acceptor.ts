import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import {
  createSecureContext,
  type SecureContext,
  TLSSocket,
  type TLSSocketOptions,
} from 'node:tls';
import type { Clock } from '../../base/clock.js';
import { LimitedLog } from '../../base/limited-log.js';
import type { LogFields, Logger } from '../../base/logger.js';
import { PLAIN } from '../reset.js';
import type { CaPool } from './ca-pool.js';
import { ifWellFormed, parseX509 } from './certificate.js';
import {
  checkAddress,
  checkAllowed,
  checkRevocation,
  type NameService,
  systemNameService,
} from './certificate-rules.js';
import { type Credentials, checkCiphers, ReloadingContext, serverContext } from './contexts.js';
import { TlsError } from './errors.js';
import type { ReadFile } from './files.js';
import { readKeyPair } from './key-pair.js';
import { certificateNames, commonName } from './names.js';
import { checkTlsOptions, requiresClientCertificates, type TlsOptions } from './options.js';
import { Reloading } from './reloading.js';
import { type RevokedSerials, readRevocationList } from './revocation-list.js';
import { guardSocket, leafOf } from './sent-certificates.js';
import { readSystemCaPool } from './system-cas.js';
import { Verifier } from './verifier.js';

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

/** What handshakes need of the files. */
interface Context {
  readonly secureContext: SecureContext;
  /** Undefined: clients are not asked for certificates. */
  readonly verifier: Verifier | undefined;
}

/** A connection that is not admitted yet. */
interface Applicant {
  readonly socket: TLSSocket;
  /** Kept here, because a closed socket does not report them. Unix sockets have none. */
  readonly address: string | undefined;
  readonly port: number | undefined;
  speaksHttp1: boolean;
}

/** A property, not a WeakMap: Node's HTTP/2 gives its handlers only a proxy of the socket. */
const VERIFIED_LEAF = Symbol('verified leaf');
type AdmittedSocket = Socket & { [VERIFIED_LEAF]?: X509Certificate };

/** The certificate of a client, if it was asked for one and has been admitted with it. */
export const verifiedCertificate = (socket: AdmittedSocket): X509Certificate | undefined =>
  socket[VERIFIED_LEAF];

/**
 * The server side of TLS: performs handshakes on the connections passed to it, and accepts clients that meet
 * the rules. Changed files with certificates, CAs and revocation lists are reloaded automatically;
 * open connections are not affected.
 */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #take: TlsAcceptorDependencies['take'];
  readonly #clock: Clock;
  readonly #names: NameService;
  readonly #log: LimitedLog;
  readonly #context: ReloadingContext<Context>;
  readonly #revoked: Reloading<RevokedSerials> | undefined;
  #systemCas: CaPool | undefined;

  /** @throws TlsError if the files cannot be used */
  constructor(options: TlsAcceptorOptions, dependencies: TlsAcceptorDependencies) {
    const { clock, logger, take, names = systemNameService } = dependencies;
    const { tls } = options;
    this.#options = options;
    this.#take = take;
    this.#clock = clock;
    this.#names = names;
    this.#log = new LimitedLog({ clock, logger });
    checkTlsOptions(tls);
    checkCiphers(tls);
    warnAboutExpiry(tls, dependencies);
    const label = `${options.endpoint} TLS files`;
    const create = (credentials: Credentials): Context => this.#createContext(credentials);
    this.#context = new ReloadingContext({ tls, own: tls, label, create }, { clock, logger });
    const { revocationListFile: list } = tls;
    if (list !== '') {
      const load = (read: ReadFile): RevokedSerials => readRevocationList(list, read);
      this.#revoked = new Reloading({ paths: [list], load, label }, { clock, logger });
    }
  }

  /** Performs the handshake on a connection whose data is unread, or was put back. */
  accept(plain: Socket): void {
    void Promise.all([this.#context.refresh(), this.#revoked?.refresh()]).then(() => {
      if (!plain.destroyed) this.#shakeHands(plain);
    });
  }

  #shakeHands(plain: Socket): void {
    const { protocols, handshakeTimeoutMs = HANDSHAKE_TIMEOUT_MS } = this.#options;
    const { secureContext, verifier } = this.#context.current;
    const remote = { address: addressOf(plain), port: plain.remotePort };
    const socket = serverSocket(plain, {
      secureContext,
      requestCert: verifier !== undefined,
      // Without a `tls.Server`, this refuses only clients that show no certificate at all.
      rejectUnauthorized: verifier !== undefined,
      ALPNCallback: ({ protocols: offered }) => {
        applicant.speaksHttp1 = offered.includes('http/1.1');
        return protocols.find((protocol) => offered.includes(protocol));
      },
    });
    const applicant: Applicant = { socket, ...remote, speaksHttp1: false };
    let isOver = false;
    const end = (failure?: string): void => {
      if (isOver) return;
      isOver = true;
      cancelTimer();
      if (failure === undefined) this.#admit(applicant, verifier);
      else this.#reject(applicant, failure);
    };
    const cancelTimer = this.#clock.setTimeout(
      () => end('handshake timeout: i/o timeout'),
      handshakeTimeoutMs,
    );
    socket.once('secure', () => end());
    socket.once('close', () => end('EOF'));
    // It stays, because the next owner of the socket may not listen for errors yet.
    socket.on('error', (error) => {
      end(handshakeErrorText(error));
      socket.destroy();
    });
  }

  #createContext(credentials: Credentials): Context {
    const { tls } = this.#options;
    const secureContext = createSecureContext(serverContext(tls, credentials));
    if (!requiresClientCertificates(tls)) return { secureContext, verifier: undefined };
    const cas = credentials.cas ?? this.#systemCaPool();
    return { secureContext, verifier: new Verifier(cas, 'client', this.#clock, this.#log) };
  }

  /** Reads the system's CAs only once, for the first context, because reading them blocks the event loop. */
  #systemCaPool(): CaPool {
    this.#systemCas ??= readSystemCaPool();
    return this.#systemCas;
  }

  #admit(applicant: Applicant, verifier: Verifier | undefined): void {
    const { socket, address } = applicant;
    let leaf: X509Certificate | undefined;
    try {
      leaf = verifier && this.#check(socket, verifier);
    } catch (error) {
      this.#refuse(applicant, error);
      return;
    }
    const take = (): void => {
      if (socket.destroyed) return;
      if (leaf !== undefined) Object.assign(socket, { [VERIFIED_LEAF]: leaf });
      this.#take(socket, applicant.speaksHttp1);
    };
    if (leaf === undefined || !this.#options.checksAddress || address === undefined) take();
    else
      checkAddress(leaf, address, this.#names, this.#clock).then(take, (error) =>
        this.#refuse(applicant, error),
      );
  }

  /** The client's certificate. Throws unless it meets the rules. */
  #check(socket: TLSSocket, verifier: Verifier): X509Certificate {
    const revoked = this.#revoked?.current;
    const leaf = verifier.verify(
      socket,
      ({ serials }) => revoked && checkRevocation(serials, revoked),
    );
    checkAllowed(leaf, this.#options.tls);
    return leaf;
  }

  /**
   * Node cannot send the TLS alert that Go sends, because the handshake is over. Other members get
   * an HTTP response instead, so that their logs name the reason too. {@link TlsConnector} does the
   * same for servers that it refuses.
   */
  #refuse(applicant: Applicant, error: unknown): void {
    const { socket } = applicant;
    const reason = error instanceof TlsError ? error.message : String(error);
    const isPeer = this.#options.endpoint === 'peer';
    const end = isPeer ? () => endWith(socket, REFUSAL, this.#clock) : undefined;
    this.#reject(applicant, reason, describeCertificate(socket), end);
  }

  #reject(
    { socket, address = '', port }: Applicant,
    reason: string,
    certificate: LogFields = {},
    end: () => void = () => socket.destroy(),
  ): void {
    const host = address.includes(':') ? `[${address}]` : address;
    const fields = {
      'remote-addr': address === '' ? '' : `${host}:${port}`,
      'server-name': serverName(socket),
      ...certificate,
      error: reason,
    };
    end();
    const message = `rejected connection on ${this.#options.endpoint} endpoint`;
    // Port scanners and load balancers often open connections without sending anything.
    if (reason === 'EOF') this.#log.debug(message, fields);
    else this.#log.warn(message, fields);
  }
}

/**
 * A `tls.Server` either closes connections whose certificates OpenSSL rejects, or does not tell
 * clients that a certificate is required. So we do not use one, and make its two changes to the
 * socket here.
 */
function serverSocket(plain: Socket, options: TLSSocketOptions): TLSSocket {
  const socket: TLSSocket & { _releaseControl?: () => void; secureConnecting?: boolean } =
    new TLSSocket(plain, { ...options, isServer: true });
  // Otherwise errors after the handshake would be swallowed.
  socket._releaseControl?.();
  // Otherwise Node's HTTP/2 would wait for the handshake forever.
  socket.once('secure', () => {
    socket.secureConnecting = false;
  });
  return guardSocket(Object.assign(socket, { [PLAIN]: plain }));
}

/** Who a refused client claims to be, for the log. */
function describeCertificate(socket: TLSSocket): LogFields {
  const [fields = {}] = ifWellFormed(() => {
    const leaf = parseX509(leafOf(socket));
    const { ipAddresses, dnsNames } = certificateNames(leaf);
    return { 'common-name': commonName(leaf), 'ip-addresses': ipAddresses, 'dns-names': dnsNames };
  });
  return fields;
}

const REFUSAL_TEXT = 'remote error: tls: bad certificate\n';
/** Not 403: a member that gets it for a Raft message takes it as its removal from the cluster, and stops for good. */
const REFUSAL = `HTTP/1.1 401 Unauthorized\r\nConnection: close\r\nContent-Length: ${REFUSAL_TEXT.length}\r\n\r\n${REFUSAL_TEXT}`;
/** How long a refused client has to read the reason. */
const REFUSAL_TIMEOUT_MS = 1000;

/** Sends a last text. What the client sends meanwhile is discarded: unread data would reset the connection. */
function endWith(socket: TLSSocket, text: string, clock: Clock): void {
  socket.once(
    'close',
    clock.setTimeout(() => socket.destroy(), REFUSAL_TIMEOUT_MS),
  );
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
function addressOf(socket: Socket): string | undefined {
  return socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '');
}

/** The server name that the client has requested. */
function serverName(socket: TLSSocket & { servername?: unknown }): string {
  return typeof socket.servername === 'string' ? socket.servername : '';
}

/** The errors of handshakes in the wording of Go's TLS, for which people search the logs. */
const WORDS: Readonly<Record<string, string>> = {
  ECONNRESET: 'EOF',
  ERR_SSL_HTTP_REQUEST: 'tls: first record does not look like a TLS handshake',
  ERR_SSL_HTTPS_PROXY_REQUEST: 'tls: first record does not look like a TLS handshake',
  ERR_SSL_WRONG_VERSION_NUMBER: 'tls: first record does not look like a TLS handshake',
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: "tls: client didn't provide a certificate",
  ERR_SSL_NO_SHARED_CIPHER: 'tls: no cipher suite supported by both client and server',
  ERR_SSL_UNSUPPORTED_PROTOCOL: 'tls: client offered only unsupported versions',
  ERR_SSL_NO_APPLICATION_PROTOCOL: 'tls: client requested unsupported application protocols',
};

/** Alerts from the other side (RFC 8446 §6.2), by the end of OpenSSL's error code. */
const ALERTS: Readonly<Record<string, string>> = {
  BAD_CERTIFICATE: 'bad certificate',
  UNSUPPORTED_CERTIFICATE: 'unsupported certificate',
  CERTIFICATE_REVOKED: 'revoked certificate',
  CERTIFICATE_EXPIRED: 'expired certificate',
  CERTIFICATE_UNKNOWN: 'unknown certificate',
  UNKNOWN_CA: 'unknown certificate authority',
  ACCESS_DENIED: 'access denied',
  HANDSHAKE_FAILURE: 'handshake failure',
  PROTOCOL_VERSION: 'protocol version not supported',
};

/** Why a handshake failed; `EOF` if the other side closed the connection. */
function handshakeErrorText(error: Error & { code?: string; reason?: string }): string {
  const { code = '' } = error;
  const alert = /_ALERT_(\w+)$/.exec(code)?.[1];
  if (alert !== undefined) {
    return `remote error: tls: ${ALERTS[alert] ?? alert.toLowerCase().replaceAll('_', ' ')}`;
  }
  return WORDS[code] ?? error.reason ?? error.message;
}
