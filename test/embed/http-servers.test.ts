/** HTTP/1.1 servers that get their connections from other listeners. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { Server, ServerResponse } from 'node:http';
import {
  type ClientHttp2Session,
  connect as connectHttp2,
  constants,
  type Http2Server,
} from 'node:http2';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, type TestContext, test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import {
  createHttp1Server,
  createPlainHttp2Server,
  createPortlessServer,
} from '../../src/embed/http-servers.js';
import { PipelinedResponses } from '../../src/embed/pipelined-responses.js';
import { HttpExchange } from '../../src/http/gateway/exchange.js';
import { PEER_SERVER_OPTIONS } from '../../src/peer/index.js';
import { useLimits } from '../support/limits.js';
import { turns, until } from '../support/wait.js';

const REQUEST = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';

/** Connects to a listener that passes its connections to the server. */
async function connectTo(http: Server | Http2Server, t: TestContext): Promise<Socket> {
  const listener = createServer((socket) => void http.emit('connection', socket));
  listener.listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const client = connect((listener.address() as AddressInfo).port, '127.0.0.1');
  client.on('error', () => {});
  t.after(() => {
    client.destroy();
    listener.close();
    http.close();
  });
  return client;
}

/** A server that answers nothing, and what it is asked. */
function silentServer(count: number): { http: Server; responses: Promise<ServerResponse[]> } {
  const responses: ServerResponse[] = [];
  let http: Server | undefined;
  const arrived = new Promise<ServerResponse[]>((resolve) => {
    http = createHttp1Server({
      handler(_request, response) {
        if (responses.push(response) === count) resolve(responses);
      },
    });
  });
  return { http: http as Server, responses: arrived };
}

describe('a connection with several requests', () => {
  test('ends all of them when the client disconnects', async (t) => {
    const { http, responses } = silentServer(20);
    const client = await connectTo(http, t);
    client.write(REQUEST.repeat(20));
    const closed = (await responses).map((response) => once(response, 'close'));
    client.destroy();
    await Promise.all(closed);
  });

  test('tells each of them once that it has ended', async (t) => {
    const { http, responses } = silentServer(3);
    const client = await connectTo(http, t);
    client.write(REQUEST.repeat(3));
    const [first, second, third] = await responses;
    const closed: string[] = [];
    first?.on('close', () => closed.push('first'));
    second?.on('close', () => closed.push('second'));
    third?.on('close', () => closed.push('third'));
    // The second one is now the one that is being sent.
    first?.end();
    await once(client, 'data');
    client.destroy();
    if (third !== undefined) await once(third, 'close');
    await new Promise(setImmediate);
    assert.deepEqual(closed.sort(), ['first', 'second', 'third']);
  });

  test('is closed if too many wait for the first one, and the rest is not handled', async (t) => {
    let handled = 0;
    const http = createHttp1Server({ handler: () => void handled++ });
    const client = await connectTo(http, t);
    client.write(REQUEST.repeat(1000));
    await once(client, 'close');
    assert.ok(handled <= 101, `${handled} requests were handled`);
  });

  test('is closed if another protocol is asked for before the first one is answered', async (t) => {
    const http = createHttp1Server({
      handler: (request, response) => {
        if (request.url !== '/first') response.end(`answer of ${request.url}`);
      },
      upgrade: () => false,
    });
    const client = await connectTo(http, t);
    const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n';
    let received = '';
    client.on('data', (bytes) => (received += bytes));
    client.write(
      `${REQUEST.replace('/', '/first')}GET /second HTTP/1.1\r\nHost: a\r\n${upgrade}` +
        REQUEST.replace('/', '/third'),
    );
    await once(client, 'close');
    assert.equal(received, '');
  });

  test('is closed if a complete answer is not read', async (t) => {
    const http = createPortlessServer(
      {},
      (_request, response) => response.end(Buffer.alloc(20_000_000)),
      new PipelinedResponses({ readTimeoutMs: 50, readTimeoutPerKilobyteMs: 0 }),
    );
    const closed = new Promise((resolve) =>
      http.once('connection', (socket: Socket) => socket.once('close', resolve)),
    );
    const client = await connectTo(http, t);
    client.pause();
    client.write(REQUEST);
    await closed;
  });

  test('is closed when one that is not answered yet is given up', async (t) => {
    let count = 0;
    const http = createHttp1Server({
      handler(request, response) {
        if (++count === 2) new HttpExchange(request, response, systemClock).destroy();
      },
    });
    const client = await connectTo(http, t);
    client.write(REQUEST.repeat(2));
    await once(client, 'close');
  });
});

describe('requests that arrive together', () => {
  const paths = Array.from({ length: 100 }, (_, number) => `/${number}`);
  const requests = paths.map((path) => REQUEST.replace('/', path)).join('');
  /** Otherwise a turn takes more of them on a slow machine. */
  const withoutTimeShare = (t: TestContext): void =>
    t.after(useLimits({ 'turn-queue.MAX_SHARE_MS': 0 }));

  test('take turns, in the order of their arrival', async (t) => {
    withoutTimeShare(t);
    const handled: string[] = [];
    const http = createHttp1Server({ handler: ({ url = '' }) => void handled.push(url) });
    (await connectTo(http, t)).write(requests);
    for (let known = 0; known < paths.length;) {
      await turns();
      // Those that are handled at once, and the first of those that have waited.
      assert.ok(handled.length - known <= 64, `${handled.length - known} requests in one turn`);
      known = handled.length;
    }
    assert.deepEqual(handled, paths);
  });

  test('are not handled if their connection is closed while they wait', async (t) => {
    withoutTimeShare(t);
    const handled: string[] = [];
    const http = createHttp1Server({
      handler({ url = '', socket }) {
        if (handled.push(url) === 40) socket.destroy();
      },
    });
    (await connectTo(http, t)).write(requests);
    await until(() => handled.length >= 40);
    await turns(10);
    assert.deepEqual(handled, paths.slice(0, 40));
  });

  test('are all answered if the client ends its side while they wait', async (t) => {
    withoutTimeShare(t);
    const http = createHttp1Server({ handler: (_request, response) => response.end() });
    const answers = await (await connectTo(http, t)).end(requests).toArray();
    assert.equal(answers.join('').match(/HTTP\/1.1 200 /g)?.length, paths.length);
  });
});

describe('a client that does not finish the head of its request', () => {
  const handler = (): void => {};
  for (const [name, http] of [
    ['at the client port', createHttp1Server({ handler })],
    ['at the peer port', createPortlessServer(PEER_SERVER_OPTIONS, handler)],
  ] as const) {
    test(`is disconnected ${name}`, async (t) => {
      assert.ok(http.headersTimeout > 0);
      Object.assign(http, { headersTimeout: 20, connectionsCheckingInterval: 10 });
      const client = await connectTo(http, t);
      client.write(REQUEST.slice(0, 10));
      const [answer] = await once(client, 'data');
      assert.match(String(answer), /^HTTP\/1.1 408 /);
    });
  }
});

describe('gRPC over an HTTP/2 connection for plain HTTP', () => {
  const GRPC = { ':method': 'POST', ':path': '/a.B/C', 'content-type': 'application/grpc' };

  async function connectPlain(t: TestContext): Promise<ClientHttp2Session> {
    const http = createPlainHttp2Server({ handler: (_request, response) => response.end() });
    const socket = await connectTo(http, t);
    return connectHttp2('http://a', { createConnection: () => socket });
  }

  test('is sent to a new connection, and earlier requests are answered', async (t) => {
    const client = await connectPlain(t);
    const health = client.request({ ':path': '/health' });
    const [head] = await once(health, 'response');
    assert.equal(head[':status'], 200);
    const events: string[] = [];
    client.on('goaway', (code) => events.push(`GOAWAY ${code}`));
    const call = client.request(GRPC);
    call.on('error', () => {});
    call.on('close', () => events.push(`RST_STREAM ${call.rstCode}`));
    await once(client, 'close');
    assert.deepEqual(events.slice(0, 2), [
      'GOAWAY 0',
      `RST_STREAM ${constants.NGHTTP2_REFUSED_STREAM}`,
    ]);
  });

  test('is answered if it is the first request: a new connection would change nothing', async (t) => {
    const [head] = await once((await connectPlain(t)).request(GRPC), 'response');
    assert.equal(head[':status'], 200);
  });
});
