import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { test } from 'node:test';
import { WebSocket } from 'ws';
import { WebSockets } from '../../../src/http/gateway/web-socket.js';

test('a call that ends while its WebSocket is paused closes it without a timeout', async (context) => {
  context.mock.timers.enable({ apis: ['setTimeout'] });
  const webSockets = new WebSockets({ maxFrameBytes: 1024 });
  const server = createServer().on('upgrade', (request, socket: Socket, head) =>
    webSockets.accept(request, socket, head, (exchange) => {
      exchange.setPaused(true);
      exchange.send(503, {}, 'refused');
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.after(() => server.close());
  const client = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const [[frame]] = await Promise.all([once(client, 'message'), once(client, 'close')]);
  assert.equal(`${frame}`, 'refused');
});
