/** The clients that use grpc-js, behind a forward proxy. 0.0.0.0 is this machine, but not exempt as loopback is. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { createServer } from 'node:http2';
import type { Socket } from 'node:net';
import { test } from 'node:test';
import { Endpoint } from '../../src/proxy/grpc/endpoint.js';
import { GrpcCollector } from '../../src/tracing/grpc-collector.js';
import type { TlsConnector } from '../../src/transport/index.js';
import {
  carryTo,
  forwardProxy,
  GRANTED,
  listen,
  setProxyVariables,
} from '../support/forward-proxy.js';
import { freePorts } from '../support/ports.js';

const SOON = { timeout: 15_000 };

const closed = (socket?: Socket) => new Promise((resolve) => socket?.once('close', resolve));

function connected(port: number): Promise<Endpoint> {
  const keepalive = { keepaliveTimeMs: 0, keepaliveTimeoutMs: 0, keepaliveWithoutCalls: false };
  return new Promise((resolve) => {
    const endpoint: Endpoint = new Endpoint(
      { text: `0.0.0.0:${port}`, maxReceiveBytes: 0, ...keepalive },
      { tls: undefined, defaultTls: {} as TlsConnector, onReady: () => resolve(endpoint) },
    );
  });
}

test('grpc-proxy begins each connection with the direct way', SOON, async (t) => {
  const { address, sockets } = await forwardProxy(t, carryTo(await listen(t, createServer())));
  setProxyVariables(t, { HTTPS_PROXY: address });
  const [port = 0] = await freePorts(1);
  const endpoint = await connected(port);
  t.after(() => endpoint.close());
  const member = createServer();
  await listen(t, member, port);
  sockets[0]?.destroy();
  await once(member, 'session');
  assert.equal(sockets.length, 1);
});

test('grpc-proxy takes the upper case of the variable if the two differ', SOON, async (t) => {
  const upper = await forwardProxy(t, carryTo(await listen(t, createServer())));
  const lower = await forwardProxy(t, (socket) => socket.end('HTTP/1.1 403 No\r\n\r\n'));
  setProxyVariables(t, { HTTPS_PROXY: upper.address, https_proxy: lower.address });
  const [port = 0] = await freePorts(1);
  (await connected(port)).close();
  assert.deepEqual([upper.sockets.length, lower.sockets.length], [1, 0]);
});

test('grpc-proxy gives up a silent proxy when the member answers directly', SOON, async (t) => {
  const events = new EventEmitter();
  const { address, sockets } = await forwardProxy(t, () => events.emit('asked'));
  setProxyVariables(t, { HTTPS_PROXY: address });
  const [port = 0] = await freePorts(1);
  const connecting = connected(port);
  await once(events, 'asked');
  const [endpoint] = await Promise.all([connecting, listen(t, createServer(), port)]);
  t.after(() => endpoint.close());
  await closed(sockets[0]);
  assert.equal(sockets.length, 1);
});

for (const [name, answer] of Object.entries({ proxy: '', tunnel: GRANTED })) {
  test(`a client that is closed leaves no socket at a silent ${name}`, SOON, async (t) => {
    const collector = new GrpcCollector(`0.0.0.0:${await freePorts(1)}`);
    const events = new EventEmitter();
    const { address, sockets } = await forwardProxy(t, (socket) => {
      socket.once('close', () => events.emit('closed'));
      if (answer === '') collector.close();
      else socket.once('data', () => collector.close()).write(answer);
    });
    setProxyVariables(t, { https_proxy: address });
    collector.send(Buffer.of()).catch(() => {});
    await once(events, 'closed');
    assert.equal(sockets.length, 1);
  });
}

test('the refusal of a proxy is in the error, and not printed', SOON, async (t) => {
  const { address } = await forwardProxy(t, (socket) => socket.end('HTTP/1.1 403 No\r\n\r\n'));
  setProxyVariables(t, { https_proxy: address });
  const { mock } = t.mock.method(console, 'error', () => {});
  const collector = new GrpcCollector(`0.0.0.0:${await freePorts(1)}`);
  t.after(() => collector.close());
  await assert.rejects(collector.send(Buffer.of()), /does not connect to 0.0.0.0:\d+: .* 403/);
  assert.equal(mock.callCount(), 0);
});
