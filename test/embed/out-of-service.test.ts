/** What the client ports of a member that is out of service do with each kind of connection. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, request as httpRequest } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { request as httpsRequest, Agent as SecureAgent } from 'node:https';
import { connect } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { seededRandom } from '../../src/base/random.js';
import { defaultConfig, type ListenUrl } from '../../src/config/index.js';
import type { HttpService } from '../../src/embed/http-servers.js';
import { Listeners } from '../../src/embed/listeners.js';
import { acceptTls, tlsOptions } from '../../src/embed/tls.js';
import { ServiceState } from '../../src/server/service-state.js';
import { temporaryDirectory } from '../support/directories.js';

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
/** Node gives the same code to a connection that has merely ended. */
const RESET = /read ECONNRESET/;
const TCP = { kind: 'tcp', text: '', address: '127.0.0.1', port: 0 } as const;
const TRUSTING = { rejectUnauthorized: false };
/** Clients also take a redirect or a 404 as a sign of life. */
const FOR_CLIENTS = ['/v3/kv/put', '/v3beta/kv/put', '//v3/kv/put', '/version', '/v2/keys', '/'];
const FOR_OPERATORS = [
  '/livez',
  '/readyz/backup',
  '/health?serializable=true',
  '/metrics',
  '/findings',
  '/debug/vars',
  '/debug/pprof/heap',
];

async function start(
  context: TestContext,
  url: ListenUrl,
  serves: 'both' | 'HTTP' | 'nothing yet' = 'both',
) {
  const tools = { clock: systemClock, logger: silentLogger, random: seededRandom(1) };
  const defaults = defaultConfig();
  const clientTls = { ...defaults.clientTls, autoTls: true };
  const config = { ...defaults, clientTls, dataDir: temporaryDirectory(context) };
  const listeners = await Listeners.bind([url], {
    ...tools,
    answersProbes: true,
    acceptTls: acceptTls('client', [url], tlsOptions('client', config, tools), config, tools),
  });
  context.after(() => listeners.close());
  const service = new ServiceState({ logger: silentLogger, reads: { wait() {} } });
  const http: HttpService = { handler: (_, response) => response.end('ok'), upgrade: () => false };
  listeners.follow(service, http);
  const openGrpc = () => ({
    accept: () => assert.fail('gRPC was served'),
    drain: async () => {},
    close() {},
  });
  if (serves === 'HTTP') listeners.serveHttp(http);
  if (serves === 'both') listeners.serveGrpc({ http, openGrpc, certificatesNameUsers: false });
  const port = Number(listeners.served[0]?.address.split(':')[1]);
  const agent = new (url.secure ? SecureAgent : Agent)({ keepAlive: true, ...TRUSTING });
  context.after(() => agent.destroy());
  const place = url.kind === 'unix' ? { socketPath: url.path } : { host: TCP.address, port };
  const ask = async (path: string, headers = {}): Promise<string> => {
    const request = (url.secure ? httpsRequest : httpRequest)({ ...place, agent, path, headers });
    const [response] = await once(request.end(), 'response');
    return (await response.toArray()).join('');
  };
  return { service, port, ask };
}

for (const secure of [false, true]) {
  for (const isReady of [true, false]) {
    const title = `${secure ? 'with' : 'without'} TLS, ${isReady ? 'after' : 'before'} it has served`;
    test(`calls are reset, and probes answered, ${title}`, async (context) => {
      const { service, port, ask } = await start(
        context,
        { ...TCP, secure },
        isReady ? 'both' : 'nothing yet',
      );
      // This connection is kept.
      if (isReady) assert.equal(await ask('/v3/kv/put'), 'ok');
      service.set('out', 'full');
      for (const path of FOR_CLIENTS) await assert.rejects(ask(path), RESET, path);
      for (const path of FOR_OPERATORS) assert.equal(await ask(path), 'ok');
      const place = { host: TCP.address, port };
      const grpc = secure
        ? connectTls({ ...place, ...TRUSTING, ALPNProtocols: ['h2'] })
        : connect(place);
      grpc.write(PREFACE);
      await assert.rejects(grpc.toArray(), RESET);
      const endSilently = () => connect(place).end().toArray();
      await assert.rejects(endSilently(), RESET);
      if (!isReady) return;
      await assert.rejects(
        ask('/v3/watch', { connection: 'upgrade', upgrade: 'websocket' }),
        RESET,
      );
      service.set('serving', 'full');
      await endSilently();
      assert.equal(await ask('/v3/kv/put'), 'ok');
    });
  }
}

test('a JSON call over HTTP/2 is reset with its connection', async (context) => {
  const { service, port, ask } = await start(context, { ...TCP, secure: true });
  service.set('out', 'full');
  const socket = connectTls({ port, ...TRUSTING, ALPNProtocols: ['h2', 'http/1.1'] });
  const session = connectHttp2(`https://${TCP.address}:${port}`, {
    createConnection: () => socket,
  }).on('error', () => {});
  session.request({ ':path': '/v3/kv/put' }).on('error', () => {});
  // The client of HTTP/2 does not pass a reset on, but an orderly end would have had a GOAWAY.
  session.on('goaway', () => assert.fail('the connection was ended in order'));
  await new Promise((resolve) => session.on('close', resolve));
  assert.equal(await ask('/livez'), 'ok');
});

test('a port without gRPC answers probes over HTTP/2 without TLS', async (context) => {
  const { service, port } = await start(context, { ...TCP, secure: false }, 'HTTP');
  service.set('out', 'full');
  const session = connectHttp2(`http://${TCP.address}:${port}`);
  assert.equal((await session.request({ ':path': '/livez' }).toArray()).join(''), 'ok');
  session.close();
});

test('a Unix socket, which has no reset, is closed', async (context) => {
  const path = join(temporaryDirectory(context), 'socket');
  for (const secure of [false, true]) {
    const url = { kind: 'unix', text: '', path: `${path}${secure}`, secure } as const;
    const { service, ask } = await start(context, url);
    service.set('out', 'full');
    await assert.rejects(ask('/v3/kv/put'), /socket hang up/);
    assert.equal(await ask('/livez'), 'ok');
  }
});
