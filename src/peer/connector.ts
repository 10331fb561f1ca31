import { type ClientRequest, Agent as HttpAgent, request as httpRequest } from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import { connect as connectPlain } from 'node:net';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { systemClock } from '../base/clock.js';
import { dialing, requestOver } from '../base/go/http-client.js';
import { type Attempt, PROBE_AFTER_MS, resolveAll } from '../base/go/net.js';
import { silentLogger } from '../base/logger.js';
import { PeerDialer } from './dialer.js';
import { PeerRequestError } from './errors.js';
import { NameLookup } from './name-lookup.js';
import type { PeerUrl } from './peer-url.js';
import { PEER_SERVER_OPTIONS } from './server-options.js';

/** The TLS options of connections to `https` and `unixs` URLs. */
export interface PeerTlsOptions {
  /** Opens the connection and checks the server; by default `tls.connect`. */
  readonly dial?: (options: ConnectionOptions) => TLSSocket;
  /** Awaited before each new connection, so that it has the newest certificates. */
  readonly refresh?: () => Promise<void>;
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
  /**
   * Such requests come by the hundred, and reuse only each other's connections. Otherwise they would take all idle ones,
   * and any other request would wait behind their new ones to be accepted.
   */
  readonly isBulk?: boolean;
}

/** Sends HTTP/1.1 requests to other members. */
export interface PeerConnector {
  request(request: ConnectorRequest): ClientRequest;
  /** Closes idle connections. */
  close(): void;
}

/**
 * This end closes an idle connection a little before any member would, so that it is rarely closed under a request. More
 * would give up connections that etcd still uses, and where new ones are refused, leases depend on them.
 */
const IDLE_MARGIN_MS = 100;
const POOL = {
  keepAlive: true,
  keepAliveMsecs: PROBE_AFTER_MS,
  timeout: PEER_SERVER_OPTIONS.keepAliveTimeout - IDLE_MARGIN_MS,
  agentKeepAliveTimeoutBuffer: IDLE_MARGIN_MS,
  // Lease renewals come in bursts. With Node's default of 256 idle connections, each burst would reopen the rest.
  maxFreeSockets: Number.POSITIVE_INFINITY,
};

/** {@link PeerConnector} with Node's HTTP client. It resumes no TLS sessions, which would skip the check of the server. */
export class NodePeerConnector implements PeerConnector {
  readonly #tls: PeerTls;
  readonly #dialer: PeerDialer;
  /** The key is `isBulk`. */
  readonly #httpAgents = new Map<boolean, HttpAgent>();
  readonly #httpsAgents = new Map<boolean, HttpsAgent>();

  /** `localAddress` is the source address of this machine's connections. */
  constructor(tls: PeerTls = () => ({}), localAddress?: string, logger = silentLogger) {
    const clock = systemClock;
    const { resolve } = new NameLookup({ clock, logger, resolve: resolveAll });
    this.#tls = tls;
    this.#dialer = new PeerDialer(localAddress, {
      clock,
      logger,
      resolve,
      environment: process.env,
    });
  }

  request(request: ConnectorRequest): ClientRequest {
    const opened = this.#open(request);
    // If a reused connection has died silently, the idle ones probably have too, and each would cost a timeout.
    return opened.on('error', (error) => {
      if (opened.reusedSocket && error instanceof PeerRequestError) this.#closeIdle(request);
    });
  }

  get #agents(): HttpAgent[] {
    return [...this.#httpAgents.values(), ...this.#httpsAgents.values()];
  }

  /** A request in bulk may time out only because of the others, so it leaves the other pool alone. */
  #closeIdle({ isBulk }: ConnectorRequest): void {
    const agents = isBulk
      ? [this.#httpAgents.get(true), this.#httpsAgents.get(true)]
      : this.#agents;
    const pools = agents.flatMap((agent) => Object.values(agent?.freeSockets ?? {}));
    for (const socket of pools.flat()) socket?.destroy();
  }

  #open({
    url,
    method,
    path,
    headers,
    reuseConnection,
    isBulk = false,
  }: ConnectorRequest): ClientRequest {
    const { socketPath, host, port } = url;
    const target = socketPath === undefined ? { host, port } : { socketPath };
    const options = { ...target, method, path, headers };
    if (!url.isSecure) {
      const agent = reuseConnection
        ? this.#httpAgents.getOrInsertComputed(isBulk, () => dialing(new HttpAgent(POOL)))
        : dialing(new HttpAgent());
      return requestOver(this.#opener(url), httpRequest, { ...options, agent });
    }
    const { dial = connect, refresh } = this.#tls(url);
    const agent = reuseConnection
      ? this.#httpsAgents.getOrInsertComputed(isBulk, () => dialing(new HttpsAgent(POOL)))
      : dialing(new HttpsAgent());
    const secure = requestOver(this.#opener(url, dial, refresh), httpsRequest, {
      ...options,
      agent,
    });
    return secure.on('error', (error) => explainClosedConnection(secure, error));
  }

  #opener(
    url: PeerUrl,
    secure?: PeerTlsOptions['dial'],
    refresh?: PeerTlsOptions['refresh'],
  ): Attempt {
    const { socketPath: path, host } = url;
    return async (signal) => {
      if (refresh !== undefined) await refresh();
      signal.throwIfAborted();
      if (path !== undefined) return secure?.({ path }) ?? connectPlain(path);
      const socket = await this.#dialer.dial(url, signal);
      try {
        return secure?.({ socket, host }) ?? socket;
      } catch (error) {
        socket.destroy();
        throw error;
      }
    };
  }

  close(): void {
    for (const agent of this.#agents) agent.destroy();
  }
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
