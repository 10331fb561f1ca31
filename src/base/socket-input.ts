import type { Socket } from 'node:net';

/**
 * Like `socket.on('data', take)`. While the socket flows and has no other listener, its input skips Node's stream, which
 * schedules a tick after each read: a fortieth of a small cluster's CPU time. Input during a pause and the end still go
 * through the stream, in their order.
 */
export function readSocket(socket: Socket, take: (bytes: Buffer) => void): void {
  const push = socket.push.bind(socket);
  socket.on('data', take);
  socket.push = (bytes: Buffer | null): boolean => {
    const isDirect =
      socket.readableFlowing === true &&
      socket.readableLength === 0 &&
      socket.listenerCount('data') === 1;
    if (bytes === null || !isDirect) return push(bytes);
    take(bytes);
    return true;
  };
}
