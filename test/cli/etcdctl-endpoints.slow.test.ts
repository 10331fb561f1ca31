import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { GrpcCode } from '../../src/base/errors.js';
import { Connection } from '../../src/cli/etcdctl/connection.js';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { etcdctl } from './golden-replay.js';

/** Refuses every call and keeps whom writes were addressed to. Returns the port, if it has one. */
async function startRefuser(
  context: TestContext,
  addressees: string[],
  listen: { readonly port: number } | { readonly path: string },
  reason = 'no',
): Promise<number> {
  const server = createServer();
  server.on('stream', (stream: ServerHttp2Stream, headers) => {
    if (headers[':path'] === KV.methods.put.path) addressees.push(String(headers[':authority']));
    const refusal = { 'grpc-status': '7', 'grpc-message': reason };
    stream.respond({ ':status': 200, 'content-type': 'application/grpc', ...refusal });
    stream.end();
  });
  server.listen({ host: '127.0.0.1', ...listen });
  await once(server, 'listening');
  context.after(() => void server.close());
  return (server.address() as Partial<AddressInfo>).port ?? 0;
}

test('calls are spread over the endpoints, and nobody waits for a dead one', async (context) => {
  const addressees: string[] = [];
  const first = await startRefuser(context, addressees, { port: 0 });
  const second = await startRefuser(context, addressees, { port: 0 });
  const endpoints = `--endpoints=127.0.0.1:1,127.0.0.1:${first},127.0.0.1:${second}`;
  for (let call = 0; call < 40; call++)
    await etcdctl(['put', 'k', 'v', endpoints, '--dial-timeout=1h']);
  assert.deepEqual(
    new Set(addressees),
    new Set([first, second].map((port) => `127.0.0.1:${port}`)),
  );
});

test('no dial timeout is no haste: of several endpoints the one that lives is found', async (context) => {
  const addressees: string[] = [];
  const port = await startRefuser(context, addressees, { port: 0 });
  const endpoints = `--endpoints=127.0.0.1:1,127.0.0.1:${port}`;
  await etcdctl(['put', 'k', 'v', endpoints, '--dial-timeout=0']);
  assert.deepEqual(addressees, [`127.0.0.1:${port}`]);
});

test('without any endpoint a command fails at once', async () => {
  const { code, stderr } = await etcdctl(['get', 'k', '--endpoints=']);
  assert.equal(stderr, 'Error: etcdclient: no available endpoints\n');
  assert.equal(code, 2);
});

/** A server for a {@link Connection}: `answer` gives each read's status. Returns its endpoint and how to end it. */
async function startReadable(context: TestContext, answer: () => number) {
  const sessions = new Set<ServerHttp2Session>();
  const server = createServer();
  server.on('session', (session) => sessions.add(session));
  server.on('stream', (stream: ServerHttp2Stream, headers) => {
    const status = headers[':path'] === KV.methods.range.path ? answer() : 0;
    stream.respond(
      { ':status': 200, 'content-type': 'application/grpc' },
      { waitForTrailers: true },
    );
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': `${status}` }));
    stream.end(status === 0 ? Buffer.alloc(5) : undefined);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const end = (): void => {
    server.close();
    for (const session of sessions) session.destroy();
  };
  context.after(end);
  return { endpoint: `127.0.0.1:${(server.address() as AddressInfo).port}`, end };
}

function connectionTo(context: TestContext, endpoints: readonly string[]): Connection {
  const connection = new Connection({
    endpoints,
    tls: undefined,
    dialTimeoutMs: 0,
    keepaliveTimeMs: 0,
    keepaliveTimeoutMs: 0,
    maxRequestBytes: 0,
    maxReceiveBytes: 0,
  });
  context.after(() => connection.close());
  return connection;
}

test('when a server is lost, another endpoint is asked', async (context) => {
  const asked: number[] = [];
  const start = (index: number) =>
    startReadable(context, () => {
      asked.push(index);
      return 0;
    });
  const servers = [await start(0), await start(1)];
  const connection = connectionTo(
    context,
    servers.map(({ endpoint }) => endpoint),
  );
  await connection.unary(KV.methods.range, {}, 5000);
  const [first = 0] = asked;
  servers[first]?.end();
  await connection.unary(KV.methods.range, {}, 5000);
  assert.deepEqual(asked, [first, 1 - first]);
});

test('a call is not given up because the clock was set forward', async (context) => {
  const { endpoint } = await startReadable(context, () => 0);
  let unixMs = Date.now();
  context.mock.method(Date, 'now', () => {
    unixMs += 3_600_000;
    return unixMs;
  });
  for (const endpoints of [[endpoint], [endpoint, endpoint]]) {
    await connectionTo(context, endpoints).unary(KV.methods.range, {}, 5000);
  }
});

test('when a server cannot serve, another endpoint is asked', async (context) => {
  const isolated = await startReadable(context, () => GrpcCode.unavailable);
  const healthy = await startReadable(context, () => 0);
  for (let call = 0; call < 5; call++) {
    const connection = connectionTo(context, [isolated.endpoint, healthy.endpoint]);
    await connection.unary(KV.methods.range, {}, 5000);
  }
});

test('a lock or an election that has nothing to clean up leaves interrupts to the system', async (context) => {
  const port = await startRefuser(context, [], { port: 0 });
  for (const command of [['lock'], ['elect', 'me']]) {
    // Nobody listens to interrupts before there is anything to clean up: then the system ends the program.
    const onInterrupt = (): never => assert.fail('it listens');
    const [name = '', ...rest] = command;
    const args = [name, 'name', ...rest, `--endpoints=127.0.0.1:${port}`];
    const { stderr } = await etcdctl(args, { onInterrupt });
    assert.match(stderr, /PermissionDenied/);
  }
});

test('a learner among the endpoints is left alone', async (context) => {
  const addressees: string[] = [];
  const refusal = 'etcdserver: rpc not supported for learner';
  const learner = await startRefuser(context, addressees, { port: 0 }, refusal);
  const voter = await startRefuser(context, addressees, { port: 0 });
  const endpoints = `--endpoints=127.0.0.1:${learner},127.0.0.1:${voter}`;
  for (let call = 0; call < 10; call++) await etcdctl(['put', 'k', 'v', endpoints]);
  assert.deepEqual(addressees, Array(10).fill(`127.0.0.1:${voter}`));
});

test('a socket of the file system is addressed by its name', async (context) => {
  process.chdir(temporaryDirectory(context));
  const addressees: string[] = [];
  await startRefuser(context, addressees, { path: 'member:2379' });
  await etcdctl(['put', 'k', 'v', '--endpoints=unix://member:2379']);
  assert.deepEqual(addressees, ['member:2379']);
});

test('an endpoint may have quotes and capitals', async (context) => {
  const addressees: string[] = [];
  const port = await startRefuser(context, addressees, { port: 0 });
  await etcdctl(['put', 'k', 'v', `--endpoints="HTTP://127.0.0.1:${port}/"`]);
  assert.deepEqual(addressees, [`127.0.0.1:${port}`]);
});
