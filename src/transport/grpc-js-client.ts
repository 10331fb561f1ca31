/** Clients of grpc-js, which connect directly or through a forward proxy. */
import { randomUUID } from 'node:crypto';
import { createServer, type Socket } from 'node:net';
import {
  ChannelCredentials,
  Client,
  type ClientOptions,
  credentials,
  type experimental,
} from '@grpc/grpc-js';
import { backgroundClock } from '../base/clock.js';
import { DirectFirstDialer } from '../base/direct-first-dialer.js';
import { resolveAll, within } from '../base/go/net.js';
import { tunnelProxyFor, watchForBytes } from '../base/go/tunnel.js';
import { DialerCredentials } from './grpc-js-credentials.js';
import type { Dialer } from './tls/dialer.js';

/** Go's client waits as long for a connection. */
const DIAL_TIMEOUT_MS = 20_000;
/** Some proxies grant every tunnel. The next attempt waits until this one is given up. */
const FIRST_BYTE_TIMEOUT_MS = 5000;

/** Without `dial`, the client uses no TLS. */
export function grpcClient(target: string, dial?: Dialer, given: ClientOptions = {}): Client {
  const inner = dial === undefined ? credentials.createInsecure() : new DialerCredentials(dial);
  const options = { ...given, 'grpc.enable_http_proxy': 0 };
  const address = target.replace(/^dns:(?!\d+$)\/*/, '');
  const dialer = proxyDialerFor(address);
  if (dialer === undefined) return new Client(target, inner, options);
  const own = new OwnSocketCredentials(dialer, inner);
  return new Client(`unix:${own.path}`, own, { ...options, 'grpc.default_authority': address });
}

/** Undefined if the environment names no proxy for this address. */
function proxyDialerFor(address: string): DirectFirstDialer | undefined {
  if (address.startsWith('unix:') || !URL.canParse(`https://${address}`)) return undefined;
  const { hostname, port } = new URL(`https://${address}`);
  const target = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || 443) };
  const { env } = process;
  const NO_PROXY = env.no_grpc_proxy || [env.NO_PROXY, env.no_proxy].join();
  const HTTPS_PROXY = env.grpc_proxy || env.HTTPS_PROXY || env.https_proxy;
  const proxy = tunnelProxyFor('https', target, { HTTPS_PROXY, NO_PROXY });
  if (proxy === undefined) return undefined;
  const dependencies = { clock: backgroundClock, resolve: resolveAll };
  return new DirectFirstDialer({ target, proxy, proxyTimeoutMs: DIAL_TIMEOUT_MS }, dependencies);
}

/** Linux has sockets without a file. On Windows, Node.js listens only on named pipes. */
const SOCKET_PREFIXES: Partial<Record<NodeJS.Platform, string>> = {
  linux: '\0',
  win32: '\\\\.\\pipe\\',
};

/**
 * grpc-js takes no dialer, but its credentials may replace a socket that it has opened. So it opens one to a Unix socket
 * of this process, which carries no data.
 */
class OwnSocketCredentials extends ChannelCredentials {
  readonly path = `${SOCKET_PREFIXES[process.platform] ?? '/tmp/'}kvorum-${randomUUID()}`;
  readonly #dialer: DirectFirstDialer;
  readonly #inner: ChannelCredentials;
  readonly #listener = createServer((socket) => socket.destroy()).on('error', () => {});

  constructor(dialer: DirectFirstDialer, inner: ChannelCredentials) {
    super();
    this.#dialer = dialer;
    this.#inner = inner;
  }

  _isSecure(): boolean {
    return this.#inner._isSecure();
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(
    ...parameters: Parameters<ChannelCredentials['_createSecureConnector']>
  ): experimental.SecureConnector {
    const inner = this.#inner._createSecureConnector(...parameters);
    const destroyed = new AbortController();
    // A connection that works is left to grpc-js, which lets its calls finish.
    let closeIfSilent = (): void => {};
    const waitForReady = async (): Promise<void> => {
      if (!this.#listener.listening)
        this.#listener.listen({ path: this.path, exclusive: true }).unref();
    };
    const connect = async (placeholder: Socket) => {
      placeholder.destroy();
      this.#listener.close();
      const socket = await within(
        DIAL_TIMEOUT_MS,
        (signal) => this.#dialer.dial(signal),
        destroyed,
      );
      const hasBytes = watchForBytes(socket);
      closeIfSilent = () => {
        if (!hasBytes()) socket.destroy(new Error('i/o timeout'));
      };
      socket.once('close', backgroundClock.setTimeout(closeIfSilent, FIRST_BYTE_TIMEOUT_MS));
      return inner.connect(socket);
    };
    const destroy = (): void => {
      destroyed.abort(new Error('the client is closed'));
      closeIfSilent();
      inner.destroy();
    };
    return { ...inner, waitForReady, connect, destroy };
  }
}
