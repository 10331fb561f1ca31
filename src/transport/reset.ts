import type { Socket } from 'node:net';

/** The connection below a TLS socket. A property, because Node's HTTP/2 gives its handlers only a proxy of the socket. */
export const PLAIN = Symbol('plain socket');

/** Ends an accepted connection with a reset, which a TCP proxy sees even if the rest is encrypted. */
export function resetConnection(socket: Socket & { [PLAIN]?: Socket }): void {
  const plain = socket[PLAIN] ?? socket;
  // A Unix socket has no port, and no reset. Node also refuses a reset while it sends the end.
  if (plain.localPort === undefined || socket.writableEnded) plain.destroy();
  else plain.resetAndDestroy();
}
