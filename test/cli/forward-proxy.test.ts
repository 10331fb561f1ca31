/** A proxy that grants a tunnel and carries nothing does not cut etcdctl off. */
import assert from 'node:assert/strict';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { Channel } from '../../src/cli/etcdctl/grpc/channel.js';
import { reach } from '../../src/cli/etcdctl/grpc/route.js';
import { forwardProxy, GRANTED, listen, setProxyVariables } from '../support/forward-proxy.js';

const PATIENCE_MS = 10_000;

/** 0.0.0.0 leads to the machine itself, but is not exempt as loopback is. */
async function setUp(t: TestContext, port: number, answer: (socket: Socket) => void) {
  const proxy = await forwardProxy(t, answer);
  setProxyVariables(t, { HTTPS_PROXY: proxy.address });
  const warnings: string[] = [];
  const channel = new Channel({
    endpoint: `0.0.0.0:${port}`,
    tls: undefined,
    defaultTls: { client: undefined, serverName: undefined },
    dialTimeoutMs: PATIENCE_MS,
    keepaliveTimeMs: 0,
    keepaliveTimeoutMs: 0,
    maxRequestBytes: 1024,
    maxReceiveBytes: 1024,
    onDirect: (reason) => warnings.push(reason),
  });
  t.after(() => channel.close());
  return { proxy, channel, warnings };
}

const ANSWERS: Record<string, (socket: Socket) => void> = {
  'i/o timeout': (socket) => socket.write(GRANTED),
  'the server closed the connection': (socket) => socket.end(GRANTED),
  'the server does not speak HTTP/2': (socket) => socket.write(`${GRANTED}HTTP/1.1 400 No\r\n\r\n`),
};

for (const [reason, answer] of Object.entries(ANSWERS)) {
  test(`etcdctl goes direct after "${reason}" in a tunnel, and stays so`, async (t) => {
    const server = createHttp2Server().on('sessionError', () => {});
    const port = await listen(t, server);
    const { proxy, channel, warnings } = await setUp(t, port, answer);
    assert.equal(await channel.isReachable(PATIENCE_MS), true);
    assert.deepEqual(warnings, [
      `the proxy ${proxy.address} does not connect to 0.0.0.0:${port}: ${reason}`,
    ]);
    const next = await reach({ kind: 'tcp', host: '0.0.0.0', port }, { timeoutMs: PATIENCE_MS });
    t.after(() => void next.destroy());
    assert.equal(next.remotePort, port);
  });
}

test('such a proxy does not hide that the server requires TLS', async (t) => {
  const alert = Buffer.of(0x15, 3, 3, 0, 2, 2, 40);
  const server = createServer((socket) => socket.once('data', () => socket.end(alert)));
  const { channel } = await setUp(t, await listen(t, server), (socket) => socket.end(GRANTED));
  assert.equal(await channel.isReachable(PATIENCE_MS), false);
  assert.match(channel.wrongTransport?.message ?? '', /requires TLS/);
});
