import { type Client, connectivityState } from '@grpc/grpc-js';
import { splitEndpoint } from '../../base/go/endpoint.js';
import { grpcClient } from '../../transport/grpc-js-client.js';
import type { TlsConnector } from '../../transport/index.js';

export interface EndpointOptions {
  /** `host:port`, or a URL whose scheme determines whether TLS is used. */
  readonly text: string;
  /** 0: no limit. */
  readonly maxReceiveBytes: number;
  /** 0: no keepalive pings. */
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly keepaliveWithoutCalls: boolean;
  /** How many calls use the same connection; by default {@link MAX_CALLS}. */
  readonly maxCalls?: number;
}

export interface EndpointDependencies {
  /** Undefined: no TLS, unless the URL requires it. */
  readonly tls: TlsConnector | undefined;
  /** Used if only the URL requires TLS. */
  readonly defaultTls: TlsConnector;
  readonly onReady: () => void;
}

/** Delay before the first attempt to reconnect; it grows with each further attempt. */
const FIRST_RETRY_MS = 100;
const MAX_RETRY_MS = 2000;

/**
 * A connection has ids for 2^30 calls. When they are used up, Node fails each further call, and grpc-js keeps the connection.
 */
const MAX_CALLS = 2 ** 29;

/** Servers close connections with more frequent pings. Go's client has the same minimum. */
const MIN_KEEPALIVE_TIME_MS = 10_000;

/** One server of the cluster. The connection is kept open as far as possible. */
export class Endpoint {
  /** `http://host:port` or `https://…`; `unix:path` for a Unix socket. */
  readonly url: string;
  readonly tls: TlsConnector | undefined;
  readonly #target: string;
  readonly #host: string | undefined;
  readonly #options: EndpointOptions;
  readonly #onReady: () => void;
  #client: Client;
  /** The calls of this client. */
  #calls = 0;
  /** The client that will replace it, while it connects. */
  #nextClient: Client | undefined;
  #isClosed = false;
  isReady = false;

  constructor(options: EndpointOptions, { tls, defaultTls, onReady }: EndpointDependencies) {
    const { address, isUnix, isSecure } = splitEndpoint(options.text);
    if (isSecure === undefined) this.tls = tls;
    else this.tls = isSecure ? (tls ?? defaultTls) : undefined;
    const target = `${isUnix ? 'unix' : 'dns'}:${address}`;
    this.#target = target;
    this.#host = isUnix ? undefined : address.replace(/:\d*$/, '').replace(/^\[|\]$/g, '');
    this.url = isUnix ? target : `${this.tls === undefined ? 'http' : 'https'}://${address}`;
    this.#options = options;
    this.#onReady = onReady;
    this.#client = this.#connect();
    this.#follow();
  }

  /** The client for one call. */
  clientForCall(): Client {
    this.#calls++;
    if (this.#calls >= (this.#options.maxCalls ?? MAX_CALLS)) this.#replaceClient();
    return this.#client;
  }

  close(): void {
    this.#isClosed = true;
    this.#nextClient?.close();
    this.#client.close();
  }

  /** Continues on another connection as soon as it is open. The calls of the current one are finished there. */
  #replaceClient(): void {
    if (this.#nextClient !== undefined) return;
    const next = this.#connect();
    this.#nextClient = next;
    whenReady(next, () => {
      this.#nextClient = undefined;
      this.#changeTo(next);
    });
  }

  #changeTo(next: Client): void {
    const former = this.#client;
    this.#client = next;
    this.#calls = 0;
    // This is a change of state, so `#follow` is called and tracks the new client.
    former.close();
  }

  #connect(): Client {
    const { keepaliveTimeMs, keepaliveTimeoutMs } = this.#options;
    return grpcClient(this.#target, this.tls?.dialer(this.#host), {
      // The proxy itself limits the size of requests.
      'grpc.max_send_message_length': -1,
      'grpc.max_receive_message_length': this.#options.maxReceiveBytes || -1,
      'grpc.initial_reconnect_backoff_ms': FIRST_RETRY_MS,
      'grpc.max_reconnect_backoff_ms': MAX_RETRY_MS,
      // `Upstream` repeats calls, at another member.
      'grpc.enable_retries': 0,
      'grpc.service_config_disable_resolution': 1,
      // Otherwise a new client would use the connection of the one that it replaces.
      'grpc.use_local_subchannel_pool': 1,
      ...(keepaliveTimeMs > 0
        ? {
            'grpc.keepalive_time_ms': Math.max(keepaliveTimeMs, MIN_KEEPALIVE_TIME_MS),
            'grpc.keepalive_timeout_ms': keepaliveTimeoutMs,
            'grpc.keepalive_permit_without_calls': this.#options.keepaliveWithoutCalls ? 1 : 0,
          }
        : {}),
    });
  }

  /** Keeps the connection open and tracks its state. */
  #follow(): void {
    if (this.#isClosed) return;
    const channel = this.#client.getChannel();
    const state = channel.getConnectivityState(true);
    this.isReady = state === connectivityState.READY;
    if (this.isReady) this.#onReady();
    channel.watchConnectivityState(state, Number.POSITIVE_INFINITY, () => this.#follow());
  }
}

/** Connects, and calls back unless the client is closed before. grpc-js's `waitForReady` would revive a closed client. */
function whenReady(client: Client, onReady: () => void): void {
  const channel = client.getChannel();
  const state = channel.getConnectivityState(false);
  if (state === connectivityState.READY) onReady();
  else if (state !== connectivityState.SHUTDOWN) {
    channel.watchConnectivityState(state, Number.POSITIVE_INFINITY, () =>
      whenReady(client, onReady),
    );
    channel.getConnectivityState(true);
  }
}
