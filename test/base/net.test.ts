/** Connections are opened as in Go: to all addresses of a name, and through proxies. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, createServer as createHttpServer, request } from 'node:http';
import { type AddressInfo, createServer, type Server, Socket } from 'node:net';
import { describe, type TestContext, test } from 'node:test';
import { unlessAborted } from '../../src/base/abort.js';
import { dialing, requestOver } from '../../src/base/go/http-client.js';
import {
  type Attempt,
  CAN_SPACE_PROBES,
  dial,
  firstConnected,
  probeWhenIdle,
} from '../../src/base/go/net.js';
import { tunnelProxyFor } from '../../src/base/go/tunnel.js';
import { silentLogger } from '../../src/base/logger.js';
import { reach } from '../../src/cli/etcdctl/grpc/route.js';
import { PeerDialer } from '../../src/peer/dialer.js';
import { parsePeerUrl } from '../../src/peer/peer-url.js';
import { ManualClock } from '../support/manual-clock.js';
import { freePorts } from '../support/ports.js';

const never = (): AbortSignal => new AbortController().signal;
const textOf = async (socket: Socket): Promise<string> => (await socket.toArray()).join('');
const hanging: Attempt = (signal) => unlessAborted(new Promise(() => {}), signal);

async function portOf(t: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return (server.address() as AddressInfo).port;
}

const startServer = (t: TestContext): Promise<number> =>
  portOf(
    t,
    createServer((socket) => socket.end('direct')),
  );

/** A proxy that answers with this status and a greeting; without a status, never. */
async function startProxy(t: TestContext, status?: number) {
  const asked: string[] = [];
  const proxy = createHttpServer().on('connect', ({ url, headers }, socket) => {
    asked.push(`${url} ${atob(headers['proxy-authorization']?.slice('Basic '.length) ?? '')}`);
    t.after(() => void socket.destroy());
    if (status !== undefined) socket.end(`HTTP/1.1 ${status} X\r\n\r\ntunnel`);
  });
  return { asked, address: `127.0.0.1:${await portOf(t, proxy)}` };
}

test('a slow first address still wins when the second one is dead', async () => {
  const clock = new ManualClock();
  const socket = new Socket();
  const slow: Attempt = () =>
    new Promise((resolve) => clock.setTimeout(() => resolve(socket), 900));
  let loser: AbortSignal | undefined;
  const dead: Attempt = (signal) => {
    loser = signal;
    return hanging(signal);
  };
  const connected = firstConnected([slow, dead], 300, { signal: never(), clock });
  clock.advance(900);
  assert.equal(await connected, socket);
  assert.equal(loser?.aborted, true);
});

test('all addresses of a name are tried, and the error is that of the first', async (t) => {
  const resolveTo = (...addresses: string[]) => ({
    signal: never(),
    resolve: async () => addresses.map((address) => ({ address, family: 4 })),
  });
  const target = { host: 'a.test', port: await startServer(t) };
  const dead = ['127.0.0.2', '127.0.0.3'];
  assert.equal(await textOf(await dial(target, resolveTo(...dead, '127.0.0.1'))), 'direct');
  // On macOS, those addresses do not refuse at once, so this takes two others.
  const [port = 0] = await freePorts(1);
  await assert.rejects(dial({ ...target, port }, resolveTo('127.0.0.1', '0.0.0.0')), {
    code: 'ECONNREFUSED',
    address: '127.0.0.1',
  });
});

test('probes outlast an outage of four minutes', (t) => {
  const socket = new Socket();
  const { mock } = t.mock.method(socket, 'setKeepAlive');
  probeWhenIdle(socket);
  const [, idleMs, intervalMs, count] = Array.from<unknown>(mock.calls[0]?.arguments ?? []);
  assert.equal(idleMs, 30_000);
  assert.equal(Number(intervalMs) * (Number(count) - 1), 240_000);
  assert.ok(CAN_SPACE_PROBES);
});

test('a request that is destroyed while it connects ends at once', async () => {
  const opened = requestOver(hanging, request, { agent: dialing(new Agent()) });
  opened.destroy(new Error('dial timeout'));
  assert.equal((await once(opened, 'error'))[0].message, 'dial timeout');
});

test('only the variable of the scheme names a tunnel, and not for every host', () => {
  const chosen = (host: string, environment: NodeJS.ProcessEnv) =>
    tunnelProxyFor('https', { host, port: 2379 }, environment)?.host;
  assert.equal(chosen('fd00::1', { https_proxy: 'p:1' }), 'p:1');
  assert.equal(chosen('a.test', { HTTP_PROXY: 'p:1', ALL_PROXY: 'p:1' }), undefined);
  assert.equal(chosen('a.test', { HTTPS_PROXY: 'socks5://p:1' }), undefined);
  for (const host of ['localhost', '127.0.0.2', '::1', '10.1.2.3', 'fe80::1%eth0']) {
    assert.equal(chosen(host, { HTTPS_PROXY: 'p:1', no_proxy: '10.0.0.0/8' }), undefined);
  }
});

describe('etcdctl', () => {
  /** This address leads to the machine itself, but is not exempt as loopback is. */
  async function greeting(port: number, HTTPS_PROXY: string, timeoutMs = 60_000) {
    const warnings: string[] = [];
    const onDirect = (reason: string): void => void warnings.push(reason);
    const options = { timeoutMs, environment: { HTTPS_PROXY }, onDirect };
    const socket = await reach({ kind: 'tcp', host: '0.0.0.0', port }, options);
    return [await textOf(socket), ...warnings].join(': ');
  }

  test('asks the proxy first, with its password unless that is meant for TLS', async (t) => {
    const [port = 0] = await freePorts(1);
    const { asked, address } = await startProxy(t, 200);
    assert.equal(await greeting(port, `u:p%40@${address}`), 'tunnel');
    assert.equal(await greeting(port, `https://u:p@${address}`), 'tunnel');
    assert.deepEqual(asked, [`0.0.0.0:${port} u:p@`, `0.0.0.0:${port} `]);
  });

  test('connects directly if the proxy refuses or hangs, and says so', async (t) => {
    const port = await startServer(t);
    assert.match(await greeting(port, (await startProxy(t, 403)).address), /^direct: .* 403$/);
    assert.match(await greeting(port, (await startProxy(t)).address), /^direct: .* timeout$/);
  });

  test('names both failures, but not the password', async (t) => {
    const [port = 0] = await freePorts(1);
    const { address } = await startProxy(t, 407);
    await assert.rejects(greeting(port, `u:secret@${address}`), {
      message: `the proxy ${address} does not connect to 0.0.0.0:${port}: it answers with status 407; directly: connect ECONNREFUSED 0.0.0.0:${port}`,
    });
  });
});

describe('a member', () => {
  async function setUp(t: TestContext, status: number) {
    const { asked, address } = await startProxy(t, status);
    const clock = new ManualClock();
    const dialer = new PeerDialer(undefined, {
      clock,
      logger: silentLogger,
      environment: { HTTP_PROXY: address },
      async resolve(name) {
        if (name !== 'near.test') throw new Error('no such host');
        return [{ address: '127.0.0.1', family: 4 }];
      },
    });
    const greeting = async (url: string) => textOf(await dialer.dial(parsePeerUrl(url), never()));
    return { asked, clock, greeting };
  }

  test('asks no proxy for a member that answers, nor when it has stopped', async (t) => {
    const { asked, greeting } = await setUp(t, 200);
    const member = createServer((socket) => socket.end('direct'));
    const url = `http://near.test:${await portOf(t, member)}`;
    assert.equal(await greeting(url), 'direct');
    member.close();
    await assert.rejects(greeting(url), { code: 'ECONNREFUSED' });
    assert.deepEqual(asked, []);
  });

  test('passes a firewall that refuses, and reports the refusal if the proxy fails too', async (t) => {
    const url = `http://near.test:${await freePorts(1)}`;
    assert.equal(await (await setUp(t, 200)).greeting(url), 'tunnel');
    await assert.rejects((await setUp(t, 503)).greeting(url), { code: 'ECONNREFUSED' });
  });

  test('reaches any other through the proxy of its scheme', async (t) => {
    const { greeting } = await setUp(t, 200);
    assert.equal(await greeting('http://far.test:2380'), 'tunnel');
    await assert.rejects(greeting('https://far.test:2380'), /no such host/);
  });

  test('leaves a proxy alone for a while when it has failed', async (t) => {
    const { asked, clock, greeting } = await setUp(t, 403);
    for (const waitMs of [0, 100, 100, 5000]) {
      clock.advance(waitMs);
      await assert.rejects(greeting('http://far.test:2380'), /no such host/);
    }
    assert.equal(asked.length, 2);
  });
});
