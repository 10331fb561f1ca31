/** Node.js accepts one connection in each turn of the event loop, so busy clients must not get their work done in each. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { beforeEach, type TestContext, test } from 'node:test';
import { acceptHold, systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { seededRandom } from '../../src/base/random.js';
import { createHttp1Server } from '../../src/embed/http-servers.js';
import { TcpGateway } from '../../src/proxy/tcp/gateway.js';
import { CLIENT_PREFACE, Flag, FrameType } from '../../src/transport/http2/protocol.js';
import { createHttp2Transport, type RpcMethod } from '../../src/transport/index.js';
import { listen } from '../../src/transport/listener.js';
import { useLimits } from '../support/limits.js';
import { turns, until } from '../support/wait.js';
import { block, frame, message, REQUEST } from './http2/raw-client.js';

/** With rests, a crowd would come in the one after the busy client's own connection, and a flood would meet few holds. */
const HOLDS = { 'accept-hold.REST_MS': 0, 'accept-hold.MAX_HOLD_MS': 10 };
beforeEach(() => void useLimits(HOLDS));

/** Fewer than the 128 that some systems let wait. */
const CROWD = 100;
const HTTP_REQUEST = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const GRPC_OPENING = Buffer.concat([
  CLIENT_PREFACE,
  frame(FrameType.settings, 0, 0, Buffer.alloc(0)),
  frame(FrameType.headers, Flag.endHeaders, 1, block(REQUEST)),
]);
const grpcMessage = (text: string): Buffer => frame(FrameType.data, 0, 1, message(text));

interface Scene {
  readonly port: number;
  /** `served`: the steps of work that the busy client has got. */
  readonly counts: { accepted: number; served: number };
}

function open(t: TestContext, port: number): Socket {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => {});
  t.after(() => socket.destroy());
  return socket;
}

/** A port for HTTP/1.1 and for a gRPC stream that echoes. */
async function startListener(t: TestContext): Promise<Scene & { readonly heard: string[] }> {
  const counts = { accepted: 0, served: 0 };
  const heard: string[] = [];
  const http = createHttp1Server({
    handler(_request, response) {
      counts.served++;
      response.end();
    },
  });
  const echo: RpcMethod = {
    kind: 'bidi',
    path: '/test.Echo/Echo',
    open: (call) => ({
      message(bytes) {
        counts.served++;
        heard.push(bytes.toString());
        call.write(Buffer.from('echo'));
      },
      halfClosed() {},
      drained() {},
      closed: () => void heard.push('gone'),
    }),
  };
  const keepalive = { keepaliveMinTimeMs: 0, keepaliveIntervalMs: 0, keepaliveTimeoutMs: 0 };
  const limits = { maxReceiveBytes: 1 << 20, maxConcurrentStreams: 100 };
  const grpc = createHttp2Transport({ ...keepalive, ...limits }, [echo]);
  const listener = await listen(
    { address: { kind: 'tcp', address: '127.0.0.1', port: 0 } },
    {
      handlers: {
        http1: (socket) => void http.emit('connection', socket.resume()),
        http2: (socket) => grpc.accept(socket),
      },
      logger: silentLogger,
      // The listener asks once for each connection.
      isOutOfService: () => ++counts.accepted < 0,
    },
  );
  t.after(() => {
    grpc.close();
    http.close();
    return listener.close();
  });
  return { port: Number(listener.boundAddress.split(':')[1]), counts, heard };
}

/** `etcd gateway` before a server that echoes. */
async function startGateway(t: TestContext): Promise<Scene> {
  const counts = { accepted: 0, served: 0 };
  const server = createServer({ noDelay: true }, (socket) => {
    counts.accepted++;
    socket.on('error', () => {}).on('data', () => counts.served++);
    socket.pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const [host, { port }] = ['127.0.0.1', server.address() as AddressInfo];
  const endpoints = [{ host, port, priority: 0, weight: 0 }];
  const gateway = new TcpGateway(
    { host, port: 0, endpoints, retryDelayMs: 0, maxConnections: 1000 },
    { clock: systemClock, logger: silentLogger, random: seededRandom(1) },
  );
  await gateway.start();
  t.after(async () => {
    await gateway.stop();
    server.close();
  });
  return { port: Number(gateway.address.split(':')[1]), counts };
}

/** A client that asks again as soon as it has an answer. */
function keepAsking(socket: Socket, request: Buffer | string): void {
  socket.on('data', () => socket.write(request)).write(request);
}

/** On a slow machine a hold would end by time, and the counts would depend on that. */
const holdWithoutTimeLimit = (t: TestContext): void =>
  t.after(useLimits({ ...HOLDS, 'accept-hold.MAX_HOLD_MS': Number.POSITIVE_INFINITY }));

async function assertCrowdGoesFirst(t: TestContext, { port, counts }: Scene): Promise<void> {
  holdWithoutTimeLimit(t);
  await until(() => counts.served > 20);
  const before = { ...counts };
  for (let count = 0; count < CROWD; count++) open(t, port);
  await until(() => counts.accepted === before.accepted + CROWD);
  const meanwhile = counts.served - before.served;
  assert.ok(meanwhile < CROWD / 10, `${meanwhile} steps of work while the crowd was accepted`);
  await until(() => counts.served > before.served + CROWD);
}

test('waiting connections are accepted before a busy gRPC client is served again', async (t) => {
  const scene = await startListener(t);
  const socket = open(t, scene.port);
  socket.write(GRPC_OPENING);
  keepAsking(socket, grpcMessage('again'));
  await assertCrowdGoesFirst(t, scene);
});

test('waiting connections are accepted before a busy HTTP client is served again', async (t) => {
  const scene = await startListener(t);
  keepAsking(open(t, scene.port), HTTP_REQUEST);
  await assertCrowdGoesFirst(t, scene);
});

test('waiting connections are accepted before the next step of background work', async (t) => {
  const scene = await startListener(t);
  const step = (): void => {
    if (++scene.counts.served < 3 * CROWD) systemClock.setImmediate(step);
  };
  step();
  await assertCrowdGoesFirst(t, scene);
});

/** As if each turn brought a connection, until the returned function is called. */
function flood(t: TestContext): () => void {
  let isOver = false;
  const accept = (): void => {
    if (isOver) return;
    acceptHold.accepted();
    setImmediate(accept);
  };
  const stop = (): void => {
    isOver = true;
  };
  accept();
  t.after(stop);
  return stop;
}

test('what a gRPC client sends during a flood of connections is all read, before its end', async (t) => {
  const { port, heard } = await startListener(t);
  const socket = open(t, port).resume();
  socket.write(GRPC_OPENING);
  flood(t);
  const words = Array.from({ length: 200 }, (_, word) => String(word));
  for (const word of words) {
    socket.write(grpcMessage(word));
    // The last ones are still waiting when the end arrives.
    if (Number(word) % 10 === 0) await until(() => heard.includes(word));
    else await turns();
  }
  socket.end();
  await until(() => heard.includes('gone'));
  assert.deepEqual(heard, [...words, 'gone']);
});

test('an HTTP client that ends its side after its request is answered during a flood', async (t) => {
  const { port } = await startListener(t);
  flood(t);
  const answer = await open(t, port).end(HTTP_REQUEST).toArray();
  assert.match(answer.join(''), /^HTTP\/1.1 200 /);
});

test('the gateway accepts waiting connections before it forwards more for a busy client', async (t) => {
  const scene = await startGateway(t);
  keepAsking(open(t, scene.port), 'again');
  await assertCrowdGoesFirst(t, scene);
});

test('the gateway forwards much data and its end during a flood of connections', async (t) => {
  const { port } = await startGateway(t);
  flood(t);
  const sent = Buffer.from(seededRandom(1).bytes(1 << 20));
  assert.ok(Buffer.concat(await open(t, port).end(sent).toArray()).equals(sent));
});
