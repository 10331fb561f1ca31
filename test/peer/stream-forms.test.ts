/** A stream's bytes beside Node's HTTP layer: what is on the wire, and what is read from it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, type TestContext, test } from 'node:test';
import { encodeMessageFrame } from '../../src/peer/message-stream.js';
import { until } from '../support/wait.js';
import { append, CLUSTER_ID, heartbeat, TestMember } from './support/test-member.js';

const LOCAL = 0xa00n;
const PEER = 0xb00n;
const LOST = 'lost TCP streaming connection with remote peer';
const NO_CHUNKS = 'Connection: close, kvorum-unchunked\r\n';
const PROBE = 'GET /raft/probing HTTP/1.1\r\nHost: a\r\n\r\n';
const HEAD = 'HTTP/1.1 200 OK\r\nX-Server-Version: 3.7.1\r\n';

const frameOf = (commit: number): Buffer => encodeMessageFrame(heartbeat(PEER, LOCAL, commit));
const chunkOf = (bytes: Buffer): Buffer =>
  Buffer.concat([Buffer.from(`${bytes.length.toString(16)}\r\n`), bytes, Buffer.from('\r\n')]);
const errorsOf = (member: TestMember): unknown[] =>
  member.warnings(LOST).map((line) => line.fields.error);

const FORMS = {
  'that ends with its connection': { head: `${HEAD}\r\n`, wrap: (bytes: Buffer) => bytes },
  'in chunks': { head: `${HEAD}Transfer-Encoding: chunked\r\n\r\n`, wrap: chunkOf },
  'in chunks that a proxy has cut anew, with extensions': {
    head: `${HEAD}Transfer-Encoding: chunked\r\n\r\n`,
    wrap: (bytes: Buffer) =>
      Buffer.concat([
        Buffer.from('003;a="b"\r\n'),
        bytes.subarray(0, 3),
        Buffer.from('\r\n'),
        chunkOf(bytes.subarray(3)),
      ]),
  },
  'with a length': {
    head: `${HEAD}Content-Length: 9999999\r\n\r\n`,
    wrap: (bytes: Buffer) => bytes,
  },
};

/** A member, and the socket on which it has first asked a made-up peer for its message stream. */
async function readingMember(t: TestContext, options = {}) {
  const member = await TestMember.start(LOCAL, t, options);
  const sockets: Socket[] = [];
  let stream: Socket | undefined;
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.push(socket.on('error', () => {}));
    socket.once('data', (head) => {
      if (!head.includes('/raft/stream/message/')) return;
      assert.ok(!head.includes('unchunked'));
      stream ??= socket;
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  member.transport.addPeer(PEER, [`http://127.0.0.1:${(server.address() as AddressInfo).port}`]);
  await until(() => stream !== undefined);
  return { member, stream: stream as Socket };
}

for (const [form, { head, wrap }] of Object.entries(FORMS)) {
  describe(`a stream ${form}`, { timeout: 30_000 }, () => {
    for (const earlyBytes of [0, 5, 200_003]) {
      test(`is read in order if ${earlyBytes} bytes come with its headers`, async (t) => {
        const { member, stream } = await readingMember(t);
        const commits = Array.from({ length: 12_000 }, (_, at) => at + 1);
        const body = Buffer.concat(commits.map(frameOf));
        const early = earlyBytes === 0 ? [] : [wrap(body.subarray(0, earlyBytes))];
        stream.write(Buffer.concat([Buffer.from(head), ...early]));
        for (let at = earlyBytes; at < body.length; at += 7001) {
          await new Promise(setImmediate);
          stream.write(wrap(body.subarray(at, at + 7001)));
        }
        await until(() => member.received.length >= commits.length);
        assert.deepEqual(
          member.received.map(({ commit }) => commit),
          commits,
        );
        assert.deepEqual(errorsOf(member), []);
      });
    }

    test('fails if it ends within a message', async (t) => {
      const { member, stream } = await readingMember(t);
      stream.write(Buffer.concat([Buffer.from(head), wrap(frameOf(1))]));
      await until(() => member.received.length === 1);
      stream.end(wrap(frameOf(2).subarray(0, 11)));
      await until(() => errorsOf(member).length > 0);
      assert.equal(member.transport.activeSinceMs(PEER), undefined);
      assert.equal(member.received.length, 1);
    });

    test('is given up after a pause of this process, with the old messages in it', async (t) => {
      const { member, stream } = await readingMember(t, { ioTimeoutMs: 1000 });
      stream.write(Buffer.concat([Buffer.from(head), wrap(frameOf(1))]));
      await until(() => member.received.length === 1);
      await new Promise(setImmediate);
      stream.write(wrap(frameOf(2)));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1300);
      await until(() => errorsOf(member).length > 0);
      assert.deepEqual([errorsOf(member), member.received.length], [['i/o timeout'], 1]);
    });

    test('is given up when it falls silent', async (t) => {
      const { member, stream } = await readingMember(t, { ioTimeoutMs: 400 });
      stream.write(Buffer.concat([Buffer.from(head), wrap(frameOf(1))]));
      await until(() => errorsOf(member).length > 0);
      assert.deepEqual(errorsOf(member), ['i/o timeout']);
    });
  });
}

test('a stream ends with its last chunk and trailers, also on an open connection', async (t) => {
  const { member, stream } = await readingMember(t, { ioTimeoutMs: 600_000 });
  stream.write(Buffer.concat([Buffer.from(FORMS['in chunks'].head), chunkOf(frameOf(1))]));
  await until(() => member.received.length === 1);
  stream.write(Buffer.concat([chunkOf(frameOf(2)), Buffer.from('0\r\nA: b\r\n\r\n')]));
  await until(() => errorsOf(member).length > 0 && member.received.length === 2);
  assert.deepEqual(errorsOf(member), ['EOF']);
});

/** A member, and a socket on which a made-up peer has asked for its message stream. */
async function writingMember(
  t: TestContext,
  { before = '', header = '', version = '1.1' }: StreamRequest,
  options = {},
) {
  const member = await TestMember.start(LOCAL, t, options);
  member.transport.addPeer(PEER, ['http://127.0.0.1:1']);
  const socket = connect(member.port, '127.0.0.1').on('error', () => {});
  t.after(() => socket.destroy());
  socket.write(
    `${before}GET /raft/stream/message/b00 HTTP/${version}\r\nHost: a\r\n${header}X-Server-Version: 3.7.1\r\n` +
      `X-Min-Cluster-Version: 3.0.0\r\nX-Etcd-Cluster-ID: ${CLUSTER_ID.toString(16)}\r\nX-Raft-To: a00\r\n\r\n`,
  );
  await until(() => member.log.some((line) => line.fields['stream-writer-type'] !== undefined));
  return { member, socket };
}

interface StreamRequest {
  /** What precedes it on its connection. */
  readonly before?: string;
  readonly header?: string;
  readonly version?: string;
}

const REQUESTS: Record<string, StreamRequest> = {
  'a member or a proxy': {},
  'a reader that asks for no chunks': { header: NO_CHUNKS },
  'a request behind another': { before: PROBE },
  'a proxy with HTTP/1.0': { version: '1.0' },
};

for (const [name, request] of Object.entries(REQUESTS)) {
  const hasChunks = request.version !== '1.0';
  describe(`a stream for ${name}`, { timeout: 30_000 }, () => {
    const large = Buffer.alloc(1 << 20);
    const appends = (length: number) =>
      Array.from({ length }, (_, at) => append(LOCAL, PEER, at + 1, large));

    test(`has all messages ${hasChunks ? 'in' : 'without'} chunks, also after it was full`, async (t) => {
      const { member, socket } = await writingMember(t, request, { ioTimeoutMs: 600_000 });
      const messages = appends(16);
      const frames = messages.map(encodeMessageFrame);
      const body = Buffer.concat(hasChunks ? frames.map(chunkOf) : frames);
      const chunks: Buffer[] = [];
      member.transport.send(messages);
      socket.on('data', (chunk: Buffer) => chunks.push(chunk));
      await until(() => socket.bytesRead > body.length);
      // A full stream would be cut off.
      await new Promise(setImmediate);
      member.transport.removePeer(PEER);
      await once(socket, 'end');
      const all = Buffer.concat(chunks);
      const sent = all.subarray(all.indexOf('\r\n\r\n', all.indexOf('X-Server-Version')) + 4);
      assert.ok(sent.subarray(0, body.length).equals(body));
      assert.equal(sent.subarray(body.length).toString(), hasChunks ? '0\r\n\r\n' : '');
    });

    test('is given up when nobody reads it', async (t) => {
      const { member } = await writingMember(t, request, { ioTimeoutMs: 300 });
      member.transport.send(appends(64));
      await until(() => errorsOf(member).length > 0);
      assert.equal(member.transport.statistics(PEER)?.isAttached, false);
    });
  });
}
