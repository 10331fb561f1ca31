/** Node's HTTP client over connections that take time to choose. */
import type { Agent, ClientRequest, RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import type { Attempt } from './net.js';

type Connected = (error: unknown, socket?: Socket) => void;

/**
 * Call it with each connection that is opened for an HTTP request. Node takes bytes that wait on a connected socket for
 * a stale response, and hangs up. But before the first response, they are a fast server's part of the TLS handshake.
 */
export function forFirstRequest<Kind extends Socket>(socket: Kind): Kind {
  const handle: { hasPendingRead?(): boolean } | null = Reflect.get(socket as Socket, '_handle');
  const hasPendingRead = handle?.hasPendingRead?.bind(handle);
  if (hasPendingRead !== undefined) {
    const value = (): boolean => socket.bytesRead > 0 && hasPendingRead();
    Object.defineProperty(handle, 'hasPendingRead', { value, configurable: true });
  }
  return socket;
}

/** Lets an agent open its connections as {@link requestOver} says. */
export function dialing<Kind extends Agent>(agent: Kind): Kind {
  return Object.assign(agent, {
    createConnection({ open }: { open(): Promise<Socket> }, connected: Connected): void {
      open().then((socket) => connected(null, forFirstRequest(socket)), connected);
    },
  });
}

/**
 * Starts a request with an agent from {@link dialing}, which calls `open` if it has no idle connection. Node reports the end
 * of a destroyed request only when it has its socket or an error, so destroying the request also ends `open`.
 */
export function requestOver(
  open: Attempt,
  start: (options: RequestOptions) => ClientRequest,
  options: RequestOptions & { readonly agent: Agent },
): ClientRequest {
  let opening: AbortController | undefined;
  const openOnce = (): Promise<Socket> => {
    opening = new AbortController();
    return open(opening.signal);
  };
  const request = start(Object.assign({ open: openOnce }, options));
  const destroy = request.destroy.bind(request);
  request.destroy = (error) => {
    opening?.abort(error ?? new Error('socket hang up'));
    return destroy(error);
  };
  return request;
}
