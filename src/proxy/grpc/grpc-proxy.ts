import type { Server } from 'node:http';
import type { Http2Server } from 'node:http2';
import type { Socket } from 'node:net';
import { withPrecedence } from '../../api/precedence.js';
import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { Scope } from '../../base/scope.js';
import { createHttp1Server, createPlainHttp2Server } from '../../embed/http-servers.js';
import { acceptHttp1 } from '../../embed/http1-forms.js';
import { RpcCalls } from '../../http/metrics/rpc-calls.js';
import { declaredMethods } from '../../transport/grpc-js-services.js';
import {
  type ConnectionHandlers,
  ConnectionLimit,
  createHttp2Transport,
  type GrpcTransport,
  type Http2TransportOptions,
  type Listener,
  listen,
  type RpcMethod,
  sortConnection,
  TlsAcceptor,
  type TlsConnector,
  type TlsOptions,
} from '../../transport/index.js';
import { proxyHttp } from './http.js';
import { Namespace } from './namespace.js';
import { orderedMethods } from './ordering.js';
import { ProxyMembers, type ProxyMembersOptions } from './proxy-members.js';
import { relay } from './relay.js';
import { Upstream, type UpstreamOptions } from './upstream.js';
import { WatchProxy } from './watch/watch-proxy.js';

/** An address to listen on, and whether it uses TLS. */
export interface ListeningAddress {
  readonly host: string;
  readonly port: number;
  readonly isSecure: boolean;
}

export interface GrpcProxyOptions {
  readonly address: Omit<ListeningAddress, 'isSecure'>;
  /** An additional address for metrics; undefined: none. */
  readonly metrics: ListeningAddress | undefined;
  /** TLS settings for clients; undefined: no TLS. */
  readonly tls: TlsOptions | undefined;
  readonly transport: Http2TransportOptions;
  readonly maxConnections: number;
  readonly upstream: UpstreamOptions;
  /** The prefix added to all keys of clients; empty: none. */
  readonly namespace: string;
  readonly isListed: boolean;
  readonly members: ProxyMembersOptions;
}

export interface GrpcProxyDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** TLS for connections to members; undefined: no TLS, unless their URLs require it. */
  readonly upstreamTls: TlsConnector | undefined;
  readonly defaultTls: TlsConnector;
}

/** How long clients have to close their streams before open ones are cut off. */
const DRAIN_TIMEOUT_MS = 300;

/**
 * Serves etcd's gRPC API in front of a cluster. Most calls are passed to a reachable member without being
 * decoded. Watches on the same keys share one watch at a member. With `--namespace`, the keys in messages are
 * changed.
 */
export class GrpcProxy {
  readonly #upstream: Upstream;
  readonly #members: ProxyMembers;
  readonly #calls: RpcCalls;
  readonly #transport: GrpcTransport;
  readonly #http1: Server;
  readonly #plainHttp2: Http2Server;
  readonly #options: GrpcProxyOptions;
  readonly #clock: Clock;
  readonly #scope: Scope;
  readonly #logger: Logger;
  readonly #listeners: Listener[] = [];

  constructor(options: GrpcProxyOptions, dependencies: GrpcProxyDependencies) {
    const { clock, logger, upstreamTls, defaultTls } = dependencies;
    this.#options = options;
    this.#clock = clock;
    this.#scope = new Scope(clock);
    this.#logger = logger;
    upstreamTls?.follow(this.#scope);
    const upstream = new Upstream(options.upstream, { clock, tls: upstreamTls, defaultTls });
    this.#upstream = upstream;
    const namespace = options.namespace === '' ? undefined : new Namespace(options.namespace);
    const tools = { upstream, namespace, clock, logger };
    this.#members = new ProxyMembers(options.members, tools);
    const watches = new WatchProxy({ upstream, clock: this.#scope }, namespace);
    this.#calls = new RpcCalls(
      { measuresLatency: false, warningDurationMs: Number.POSITIVE_INFINITY },
      { clock: this.#scope, logger },
    );
    const own = [this.#members.method(), watches.method()];
    const methods = withPrecedence(allMethods(own, upstream, namespace, options.isListed));
    const counted = this.#calls.count(methods);
    this.#transport = createHttp2Transport(options.transport, counted, { logger, clock });
    const handler = proxyHttp({ upstream, watches, calls: this.#calls, clock, logger });
    this.#http1 = createHttp1Server({ handler });
    this.#plainHttp2 = createPlainHttp2Server({ handler });
  }

  /** `host:port` with the actual port. */
  get address(): string {
    return this.#listeners[0]?.boundAddress ?? '';
  }

  /** Starts listening. If an address or the TLS files cannot be used, it rejects and leaves nothing open. */
  async start(): Promise<void> {
    const { address, metrics, tls } = this.#options;
    const http1 = (socket: Socket): void => acceptHttp1(this.#http1, socket);
    const plainHttp2 = (socket: Socket): void => void this.#plainHttp2.emit('connection', socket);
    const http2 = (socket: Socket, canReconnect?: boolean): void =>
      this.#transport.accept(socket, undefined, canReconnect);
    try {
      await this.#listen(address, tls, { http1, http2, plainHttp2 });
      if (metrics !== undefined) {
        const metricsTls = metrics.isSecure ? tls : undefined;
        await this.#listen(metrics, metricsTls, { http1, http2: plainHttp2 });
      }
    } catch (error) {
      await this.stop();
      throw error;
    }
    this.#members.start();
    const endpoints = this.#upstream.endpoints.map(({ url }) => url);
    this.#logger.info('started gRPC proxy', { address: this.address, endpoints });
  }

  async stop(): Promise<void> {
    await this.#transport.drain(DRAIN_TIMEOUT_MS, () => this.#calls.hasPendingCalls);
    this.#http1.closeAllConnections();
    this.#http1.close();
    await Promise.all(this.#listeners.map((listener) => listener.close()));
    await this.#members.stop();
    this.#scope.close();
    this.#upstream.close();
  }

  async #listen(
    { host, port }: GrpcProxyOptions['address'],
    tls: TlsOptions | undefined,
    handlers: ConnectionHandlers,
  ): Promise<void> {
    const tools = { logger: this.#logger, clock: this.#clock };
    const take = (socket: Socket, speaksHttp1: boolean): void =>
      sortConnection(socket, handlers, speaksHttp1);
    const settings = {
      endpoint: 'client',
      protocols: ['h2', 'http/1.1'],
      checksAddress: false,
    } as const;
    const acceptor =
      tls === undefined ? undefined : new TlsAcceptor({ ...settings, tls }, { ...tools, take });
    const limit = new ConnectionLimit(this.#options.maxConnections);
    // As in Go, an empty host means all addresses.
    const address = { kind: 'tcp', address: host === '' ? '0.0.0.0' : host, port } as const;
    const listener = await listen(
      { address, takesPlaintext: tls === undefined },
      { ...tools, handlers, limit, tls: acceptor },
    );
    this.#listeners.push(listener);
  }
}

/** All methods of the API: those in `own`, and a relay to a member for each of the others. */
function allMethods(
  own: readonly RpcMethod[],
  upstream: Upstream,
  namespace: Namespace | undefined,
  isListed: boolean,
): RpcMethod[] {
  const rewritings = namespace?.rewritings() ?? new Map();
  const special = [...own, ...(isListed ? orderedMethods(upstream, rewritings) : [])];
  const known = new Set(special.map(({ path }) => path));
  const relayed = [...declaredMethods().keys()]
    .filter((path) => !known.has(path))
    .map((path) => relay(path, upstream, rewritings.get(path)));
  return [...special, ...relayed];
}
