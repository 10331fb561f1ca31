/** Node's HTTP client over connections that take time to choose. */
import type { Agent, ClientRequest, RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import type { Attempt } from './net.js';

type Connected = (error: unknown, socket?: Socket) => void;

/** Lets an agent open its connections as {@link requestOver} says. */
export function dialing<Kind extends Agent>(agent: Kind): Kind {
  return Object.assign(agent, {
    createConnection({ open }: { open(): Promise<Socket> }, connected: Connected): void {
      open().then((socket) => connected(null, socket), connected);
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
