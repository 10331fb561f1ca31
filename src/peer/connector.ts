import { lookup } from 'node:dns/promises';
import { type ClientRequest, Agent as HttpAgent, request as httpRequest } from 'node:http';
import { type AgentOptions, Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import { isIP } from 'node:net';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { systemClock } from '../base/clock.js';
import { NameLookup } from './name-lookup.js';
import type { PeerUrl } from './peer-url.js';

/** The TLS options of connections to `https` and `unixs` URLs. */
export interface PeerTlsOptions {
  /** Opens the connection and checks the server; by default `tls.connect`. */
  readonly dial?: (options: ConnectionOptions) => TLSSocket;
}

/** Returns the options for the next connection to a URL. Certificates may change while the server runs. */
export type PeerTls = (url: PeerUrl) => PeerTlsOptions;

/** A request to be sent to a member. */
export interface ConnectorRequest {
  readonly url: PeerUrl;
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Whether a connection may be reused for several requests. */
  readonly reuseConnection: boolean;
}

/** Sends HTTP/1.1 requests to other members. */
export interface PeerConnector {
  request(request: ConnectorRequest): ClientRequest;
  /** Closes idle connections. */
  close(): void;
}

/**
 * Idle connections are closed after this time. etcd closes them after 5 s, and would otherwise do so while a
 * request is being sent.
 */
const IDLE_TIMEOUT_MS = 4000;
/** How long to try each address of a name but the last. Node's 250 ms are too short between continents. */
const ATTEMPT_TIMEOUT_MS = 400;

/** {@link PeerConnector} with Node's HTTP client. */
export class NodePeerConnector implements PeerConnector {
  readonly #tls: PeerTls;
  readonly #localAddress: string | undefined;
  readonly #httpAgent = new HttpAgent({ keepAlive: true, timeout: IDLE_TIMEOUT_MS });
  #httpsAgent: HttpsAgent | undefined;
  readonly #names = new NameLookup({
    clock: systemClock,
    resolve: (name, options) => lookup(name, { ...options, all: true }),
  });

  /** `localAddress` is the source address of this machine's connections. */
  constructor(tls: PeerTls = () => ({}), localAddress?: string) {
    this.#tls = tls;
    this.#localAddress = localAddress;
  }

  request(request: ConnectorRequest): ClientRequest {
    const { url, method, path, headers, reuseConnection } = request;
    const options = { ...this.#targetOf(url), method, path, headers };
    if (url.isSecure) {
      const settings = { keepAlive: true, timeout: IDLE_TIMEOUT_MS };
      if (reuseConnection) this.#httpsAgent ??= dialingAgent(settings);
      const agent = reuseConnection ? this.#httpsAgent : dialingAgent({});
      const secure = httpsRequest({ ...options, ...this.#tls(url), agent });
      return secure.on('error', (error) => explainClosedConnection(secure, error));
    }
    return httpRequest({ ...options, agent: reuseConnection ? this.#httpAgent : false });
  }

  #targetOf({ socketPath, host, port }: PeerUrl) {
    if (socketPath !== undefined) return { socketPath };
    const target = {
      host,
      port,
      lookup: this.#names.lookup,
      autoSelectFamilyAttemptTimeout: ATTEMPT_TIMEOUT_MS,
    };
    const localAddress = this.#localAddress;
    // Use only addresses of the same family as the source address.
    return localAddress === undefined
      ? target
      : { ...target, localAddress, family: isIP(localAddress) };
  }

  close(): void {
    this.#httpAgent.destroy();
    this.#httpsAgent?.destroy();
  }
}

/** An agent that connects with the `dial` of each request. It resumes no sessions, which would skip the check. */
function dialingAgent(options: AgentOptions): HttpsAgent {
  return Object.assign(new HttpsAgent(options), {
    createConnection: ({ dial = connect, ...target }: ConnectionOptions & PeerTlsOptions) =>
      dial(target),
  });
}

/**
 * Adds the likely reason to an error. A kvorum member that refuses a certificate can
 * only close the connection after the handshake, because Node cannot send the TLS alert for
 * it.
 */
function explainClosedConnection({ reusedSocket }: ClientRequest, error: Error): void {
  if (reusedSocket || error.message !== 'socket hang up') return;
  error.message = 'EOF after the TLS handshake: the certificate may be refused there';
}
