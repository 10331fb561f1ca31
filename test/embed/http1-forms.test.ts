/** Requests as people write them by hand, which Go's server takes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import { connect, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { createHttp1Server, MAX_HEAD_BYTES } from '../../src/embed/http-servers.js';
import { acceptHttp1 } from '../../src/embed/http1-forms.js';
import { isProbe } from '../../src/http/index.js';
import { listen } from '../../src/transport/index.js';
import { until } from '../support/wait.js';

const describeRequest: RequestListener = async (request, response) => {
  const body = await request.toArray().catch(() => []);
  response.end(`<${request.headers.host} ${request.url} ${body.join('')}>`);
};

async function open(t: TestContext, handler = describeRequest, headersTimeout = 60_000) {
  const server = Object.assign(createHttp1Server({ handler, upgrade: () => false }), {
    headersTimeout,
  });
  const accepted: Socket[] = [];
  const http1 = (socket: Socket): void => {
    accepted.push(socket);
    acceptHttp1(server, socket);
  };
  const listener = await listen(
    { address: { kind: 'tcp', address: '127.0.0.1', port: 0 } },
    { handlers: { http1, http2() {} }, logger: silentLogger },
  );
  t.after(() => listener.close());
  t.after(() => void server.close());
  const port = Number(listener.boundAddress.split(':')[1]);
  const client = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => {});
  let text = '';
  client.on('data', (bytes) => (text += bytes));
  /** The bodies of all answers, and the status of the failed ones. */
  const answers = new Promise<string[]>((resolve) => {
    client.on('close', () => resolve(text.match(/<.*?>|(?<=HTTP\/1.1 )4\d\d/gs) ?? []));
  });
  return { client, answers, accepted };
}

const NEXT = 'GET /next HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';
const POST = 'POST /p HTTP/1.1\r\nHost: a\r\n';
const cookie = (sizeBytes: number): string =>
  `GET /h HTTP/1.0\r\nHost: a\r\nCookie: ${'x'.repeat(sizeBytes)}\r\n\r\n`;

for (const [name, request, expected] of [
  ['bare line feeds', 'GET /h HTTP/1.1\nHost: a\n\n\n', ['<a /h >']],
  ['mixed ends of lines', 'GET /h HTTP/1.0\r\nHost: a\r\n\n', ['<a /h >']],
  ['line feeds in a body', 'POST /p HTTP/1.1\nHost: a\nContent-Length: 2\n\n\n\n', ['<a /p \n\n>']],
  ['text after the last request', 'GET /h HTTP/1.0\r\nHost: a\r\n\r\nquit\n', ['<a /h >']],
  ['a whole URL', 'GET HTTP://u@b:1/h?q HTTP/1.0\r\nHost: a\r\n\r\n', ['<b:1 /h?q >']],
  ['a URL without a path', 'GET http://b HTTP/1.0\r\n\r\n', ['<b / >']],
  ['a long header', cookie(100_000), ['<a /h >']],
  ['too long a header', cookie(MAX_HEAD_BYTES), ['431']],
  ['two requests', `GET /h HTTP/1.1\r\nHost: a\r\n\r\n${NEXT}`, ['<a /h >', '<a /next >']],
  ['a request hidden by a bare line feed', `${POST}X: y\n\n${NEXT}`, ['<a /p >']],
  ['the same with keep-alive', `${POST}Connection: keep-alive\n\n${NEXT}`, ['<a /p >']],
  ['the same with an upgrade', `${POST}Connection: upgrade\nUpgrade: h2c\n\n${NEXT}`, ['<a /p >']],
  ['bare line feeds in chunks', `${POST}Transfer-Encoding: chunked\n\n1\nx\n0\n\n`, ['400']],
  ['two lengths', `${POST}Content-Length: 1\nTransfer-Encoding: chunked\n\n0\r\n\r\n`, ['400']],
  ['no host', 'GET /h HTTP/1.1\n\n', ['400']],
  ['no HTTP', '\x01\x02', ['400']],
] as const) {
  test(`${name}: ${JSON.stringify(expected)}`, async (t) => {
    const { client, answers } = await open(t);
    client.write(request);
    assert.deepEqual(await answers, expected);
  });
}

test('a head may arrive line by line, as from the echo of a shell', async (t) => {
  const { client, answers, accepted } = await open(t);
  for (const line of ['GET /h HTTP/1.1\r\n', 'Host: a\n', '\n']) {
    await until(() => (accepted[0]?.bytesRead ?? 0) === (client.bytesWritten ?? 0));
    client.write(line);
  }
  assert.deepEqual(await answers, ['<a /h >']);
});

test('a head that is never finished ends the connection', async (t) => {
  const { client, answers } = await open(t, describeRequest, 20);
  client.write('GET /h HTTP/1.0\n');
  assert.deepEqual(await answers, []);
});

test('a client that has ended its side still gets the answer to a probe', async (t) => {
  const { client, answers } = await open(t, async ({ socket }, response) => {
    await until(() => socket.readableEnded);
    response.end('<late>');
  });
  client.end('GET /health HTTP/1.1\r\nHost: a\r\n\r\n');
  assert.deepEqual(await answers, ['<late>']);
});

for (const start of ['POST /v3/watch', 'GET /debug/pprof/profile']) {
  test(`but ${start} ends, since the client may be gone`, async (t) => {
    let closed: Promise<unknown> | undefined;
    const { client, answers } = await open(t, (_request, response) => {
      closed = once(response, 'close');
    });
    client.end(`${start} HTTP/1.1\r\nHost: a\r\n\r\n`);
    assert.deepEqual(await answers, []);
    assert.ok(await closed);
  });
}

test('a starting member knows a probe with a whole URL', () => {
  assert.ok(isProbe(Buffer.from('GET http://a:2379/livez HTTP/1.0\n\n')));
  assert.ok(!isProbe(Buffer.from('GET http://health/version HTTP/1.0\n\n')));
});
