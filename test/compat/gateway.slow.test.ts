/** The JSON gateway beyond the recorded answers (golden-http.ts): streams, limits, clients that go away. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type ClientRequest, request as httpRequest, type IncomingMessage } from 'node:http';
import { connect, type SecureClientSessionOptions } from 'node:http2';
import { request as httpsRequest } from 'node:https';
import { after, before, suite, test } from 'node:test';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { CleanupList } from '../support/cleanup.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { openSocket } from './raw-connections.js';

const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** A request whose body may go on after the answer has begun. */
class JsonCall {
  readonly request: ClientRequest;
  readonly response: Promise<IncomingMessage>;
  readonly #lines: unknown[] = [];
  #rest = '';

  constructor(member: Member, path: string, headers: Record<string, string> = {}) {
    const { clientPort: port } = member;
    this.request = httpRequest({ port, path, headers, method: 'POST', agent: false });
    this.request.on('error', () => {});
    this.response = once(this.request, 'response').then(([response]) => {
      response.setEncoding('utf8').on('data', (text: string) => {
        const lines = (this.#rest + text).split('\n');
        this.#rest = lines.pop() ?? '';
        for (const line of lines) this.#lines.push(JSON.parse(line));
        this.request.emit('lines');
      });
      return response;
    });
    // A call that is given up has none.
    this.response.catch(() => {});
  }

  /** What one object says of each of the first lines; waits for them. */
  async results(count: number): Promise<unknown[]> {
    while (this.#lines.length < count) await once(this.request, 'lines');
    return this.#lines.map(withoutHeader);
  }
}

function withoutHeader(line: unknown): unknown {
  return JSON.parse(JSON.stringify(line, (key, value) => (key === 'header' ? undefined : value)));
}

suite('the JSON gateway', { timeout: 60_000 }, () => {
  const cleanup = new CleanupList();
  let member: Member;
  let client: EtcdClient;

  before(async () => {
    member = await startMember(cleanup, { flags: ['--max-concurrent-streams=4'] });
    client = new EtcdClient(member.clientAddress);
    cleanup.after(() => client.close());
  });
  after(() => cleanup.run());

  const post = async (path: string, body: unknown, headers: Record<string, string> = {}) => {
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    const url = `${member.clientUrl}${path}`;
    const response = await fetch(url, { method: 'POST', body: text, headers });
    return { status: response.status, body: (await response.json()) as Record<string, unknown> };
  };

  test('a watch hears more requests while its body is open', async () => {
    const call = new JsonCall(member, '/v3/watch');
    call.request.write(`{"create_request":{"key":"${base64('w1')}"}} {"create_`);
    await call.results(1);
    call.request.write(`request":{"key":"${base64('w2')}","watch_id":"7"}}`);
    await call.results(2);
    await client.put('w2', '<&>');
    await call.results(3);
    call.request.write('{"cancel_request":{"watch_id":7}}');
    const [first, second, third, fourth] = await call.results(4);
    call.request.destroy();
    assert.deepEqual(first, { result: { created: true } });
    assert.deepEqual(second, { result: { watch_id: '7', created: true } });
    assert.match(JSON.stringify(third), /"watch_id":"7","events":\[\{"kv":\{"key":"dzI=".*PCY\+/);
    assert.deepEqual(fourth, { result: { watch_id: '7', canceled: true } });
  });

  test('a stream that fails before its first message has a status, and its error is a line', async () => {
    const call = new JsonCall(member, '/v3/election/observe', { 'Grpc-Timeout': '50m' });
    call.request.end('{"name":"bm9uZQ=="}');
    const { statusCode } = await call.response;
    assert.equal(statusCode, 504);
    const expected = { error: { code: 4, message: 'context deadline exceeded' } };
    assert.deepEqual(await call.results(1), [expected]);
  });

  test('a body that is no message ends what a stream hears', async () => {
    const response = await fetch(`${member.clientUrl}/v3/lease/keepalive`, {
      method: 'POST',
      body: '{"ID":5} hello {"ID":6}',
    });
    assert.equal(response.status, 200);
    assert.match(await response.text(), /^\{"result":\{.*"ID":"5"\}\}\n$/);
  });

  test('a lock that nobody waits for any more is not taken', async () => {
    await post('/v3/lease/grant', { ID: 1, TTL: 600 });
    await post('/v3/lease/grant', { ID: 2, TTL: 600 });
    await post('/v3/lock/lock', { name: base64('l'), lease: 1 });
    const waiting = new JsonCall(member, '/v3/lock/lock');
    waiting.request.end(JSON.stringify({ name: base64('l'), lease: 2 }));
    const keys = async (count: number): Promise<void> => {
      while ((await client.range('l/')).kvs.length !== count) await new Promise(setImmediate);
    };
    await keys(2);
    waiting.request.destroy();
    await keys(1);
  });

  test('calls beyond --max-concurrent-streams wait for one that ends', async () => {
    const watches = [1, 2, 3, 4].map(() => new JsonCall(member, '/v3/watch'));
    for (const { request } of watches) request.write('{"create_request":{"key":"YQ=="}}');
    await Promise.all(watches.map((watch) => watch.results(1)));
    const waiting = post('/v3/kv/range', { key: 'YQ==' });
    // A call that waits gives no sign; one that did not would be answered within this time.
    const early = await Promise.race([waiting, new Promise((wake) => setTimeout(wake, 200))]);
    assert.equal(early, undefined);
    watches[0]?.request.destroy();
    assert.equal((await waiting).status, 200);
    for (const { request } of watches) request.destroy();
  });

  test('all calls that a client has sent at once end when it disconnects', async () => {
    const body = '{"create_request":{"key":"YQ=="}}';
    const head = `POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n`;
    const socket = await openSocket(member);
    // One more than there are slots.
    socket.write(`${head}${body}`.repeat(5));
    await once(socket, 'data');
    socket.destroy();
    assert.equal((await post('/v3/kv/range', { key: 'YQ==' })).status, 200);
  });

  test('large values go in and come out, and too large ones are refused', async () => {
    const value = Buffer.alloc(1_000_000, 'v').toString('base64');
    assert.equal((await post('/v3/kv/put', { key: base64('big/1'), value })).status, 200);
    assert.equal((await post('/v3/kv/put', { key: base64('big/2'), value })).status, 200);
    const { body } = await post('/v3/kv/range', { key: base64('big/'), range_end: base64('big0') });
    const { kvs } = body as { kvs: { value: string }[] };
    assert.deepEqual(
      kvs.map((kv) => kv.value === value),
      [true, true],
    );
    const tooLarge = Buffer.alloc(2_200_000).toString('base64');
    assert.deepEqual(await post('/v3/kv/put', { key: 'YQ==', value: tooLarge }), {
      status: 429,
      body: {
        code: 8,
        message: 'grpc: received message larger than max (2200008 vs. 2097152)',
      },
    });
    const endless = await post('/v3/kv/put', `{"key":"${'A'.repeat(8_000_000)}"}`);
    assert.equal(endless.status, 429);
  });

  test('headers are metadata, and a path has an older name', async () => {
    const leader = { 'Grpc-Metadata-hasleader': 'true' };
    assert.equal((await post('/v3beta/kv/range', { key: 'YQ==' }, leader)).status, 200);
    assert.deepEqual(await post('/v3/kv/range', { key: 'YQ==' }, { 'Grpc-Timeout': '5x' }), {
      status: 400,
      body: { code: 3, message: 'invalid grpc-timeout: 5x' },
    });
  });
});

test('without --enable-grpc-gateway there is none', async (context) => {
  const member = await startMember(context, { flags: ['--enable-grpc-gateway=false'] });
  const response = await fetch(`${member.clientUrl}/v3/kv/range`, { method: 'POST', body: '{}' });
  assert.deepEqual([response.status, await response.text()], [404, '404 page not found\n']);
});

test('behind TLS, the common name of a certificate is the user', async (context) => {
  if (!requireOpenssl(context)) return;
  const authority = TestCa.create(context);
  const own = authority.issue('member');
  const [port = 0] = await freePorts(1);
  const url = `https://127.0.0.1:${port}`;
  await startMember(context, {
    clientPort: port,
    flags: [
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      '--bcrypt-cost=4',
      `--cert-file=${own.certFile}`,
      `--key-file=${own.keyFile}`,
      '--client-cert-auth',
      `--trusted-ca-file=${authority.caFile}`,
    ],
  });
  const ca = readFileSync(authority.caFile);
  const post = async (user: string, path: string, body: unknown): Promise<number | undefined> => {
    const { certFile, keyFile } = authority.issue(user);
    const [cert, key] = [readFileSync(certFile), readFileSync(keyFile)];
    const options = { ca, cert, key, method: 'POST', agent: false } as const;
    const request = httpsRequest(`${url}/v3/${path}`, options).end(JSON.stringify(body));
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    response.resume();
    return response.statusCode;
  };
  for (const name of ['root', 'tenant']) {
    await post('root', 'auth/user/add', { name, options: { no_password: true } });
    await post('root', 'auth/role/add', { name });
    await post('root', 'auth/user/grant', { user: name, role: name });
  }
  const perm = { permType: 'READWRITE', key: base64('t/'), range_end: base64('t0') };
  await post('root', 'auth/role/grant', { name: 'tenant', perm });
  assert.equal(await post('root', 'auth/enable', {}), 200);
  assert.equal(await post('tenant', 'kv/put', { key: base64('t/1') }), 200);
  assert.equal(await post('tenant', 'kv/put', { key: base64('u/1') }), 403);
  assert.equal(await post('stranger', 'kv/range', { key: base64('t/1') }), 403);

  // Browsers and curl speak HTTP/2 here; they say that they know HTTP/1.1 too.
  const { certFile, keyFile } = authority.issue('tenant');
  const session = connect(url, {
    ca,
    cert: readFileSync(certFile),
    key: readFileSync(keyFile),
    allowHTTP1: true,
  } as SecureClientSessionOptions);
  const stream = session.request({ ':method': 'POST', ':path': '/v3/kv/range' });
  stream.end(JSON.stringify({ key: base64('t/1') }));
  const [headers] = await once(stream, 'response');
  assert.equal(headers[':status'], 200);
  session.destroy();
});
