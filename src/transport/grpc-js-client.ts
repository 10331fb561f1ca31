/** Clients of grpc-js, which connect directly or through a forward proxy. */
import type { Socket } from 'node:net';
import {
  ChannelCredentials,
  Client,
  type ClientOptions,
  credentials,
  type experimental,
} from '@grpc/grpc-js';
import { errorText } from '../base/errors.js';
import type { GrpcRoute } from '../base/go/proxy.js';
import { askToConnect, tunnelFailure, watchForBytes } from '../base/go/tunnel.js';
import { DialerCredentials } from './grpc-js-credentials.js';
import type { Dialer } from './tls/dialer.js';

/** From the question to the proxy until the server's first byte. Go's client waits as long for a connection. */
const TUNNEL_TIMEOUT_MS = 20_000;

type Tunnel = NonNullable<GrpcRoute['tunnel']>;

/** Without `dial`, the client uses no TLS. */
export function grpcClient(route: GrpcRoute, dial?: Dialer, options: ClientOptions = {}): Client {
  const inner = dial === undefined ? credentials.createInsecure() : new DialerCredentials(dial);
  const channel = route.tunnel === undefined ? inner : new TunnelCredentials(route.tunnel, inner);
  return new Client(route.target, channel, { ...options, ...route.options });
}

/**
 * Asks for a tunnel before the inner credentials begin. grpc-js could ask itself, but it prints failures to stderr, and
 * never closes the connection to a silent proxy. Credentials are its only hook that gets the socket.
 */
class TunnelCredentials extends ChannelCredentials {
  readonly #tunnel: Tunnel;
  readonly #inner: ChannelCredentials;

  constructor(tunnel: Tunnel, inner: ChannelCredentials) {
    super();
    this.#tunnel = tunnel;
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
    const { proxy, ...server } = this.#tunnel;
    let isDestroyed = false;
    // A tunnel that works is left to grpc-js, which lets its calls finish.
    let closeIfSilent = (): void => {};
    const connect = async (socket: Socket) => {
      if (isDestroyed) throw new Error('the client is closed');
      let hasBytes = (): boolean => false;
      closeIfSilent = () => {
        if (!hasBytes()) socket.destroy(new Error('i/o timeout'));
      };
      const timer = setTimeout(closeIfSilent, TUNNEL_TIMEOUT_MS).unref();
      socket.on('error', () => {}).once('close', () => clearTimeout(timer));
      await askToConnect(socket, proxy, server).catch((error: unknown) => {
        throw new Error(tunnelFailure(proxy, server, errorText(error)));
      });
      hasBytes = watchForBytes(socket);
      return inner.connect(socket);
    };
    const destroy = (): void => {
      isDestroyed = true;
      closeIfSilent();
      inner.destroy();
    };
    return { ...inner, connect, destroy };
  }
}
