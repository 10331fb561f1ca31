import type { Socket } from 'node:net';

/**
 * Like `socket.on('data', take)` for the only listener. While the socket flows, its input skips Node's stream, which
 * schedules a tick after each read: a fortieth of a small cluster's CPU time. Input during a pause and the end still go
 * through the stream, in their order.
 */
export function readSocket(socket: Socket, take: (bytes: Buffer) => void): void {
  const push = socket.push.bind(socket);
  socket.on('data', take);
  socket.push = (bytes: Buffer | null): boolean => {
    if (bytes === null || socket.readableFlowing !== true || socket.readableLength > 0)
      return push(bytes);
    take(bytes);
    return true;
  };
}
