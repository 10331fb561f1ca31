import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';

/**
 * Like `socket.on('data', take)`. While the socket flows and has no other listener, its input skips Node's stream, which
 * schedules a tick after each read: a fortieth of a small cluster's CPU time. Input during a pause and the end still go
 * through the stream, in their order.
 */
export function readSocket(socket: Socket, take: (bytes: Buffer) => void): void {
  skipStream(socket.on('data', take), take);
}

/** Like `response.on('data', take)`. Node still parses HTTP, but the streams before and after its parser are skipped. */
export function readResponse(response: IncomingMessage, take: (bytes: Buffer) => void): void {
  const { socket } = response;
  skipStream(socket, (bytes) => socket.emit('data', bytes));
  skipStream(response.on('data', take), take);
}

function skipStream(stream: Readable, take: (bytes: Buffer) => void): void {
  const push = stream.push.bind(stream);
  stream.push = (bytes: Buffer | null): boolean => {
    const isDirect =
      stream.readableFlowing === true &&
      stream.readableLength === 0 &&
      stream.listenerCount('data') === 1;
    if (bytes === null || !isDirect) return push(bytes);
    take(bytes);
    return true;
  };
}
