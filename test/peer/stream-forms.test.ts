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
const HEAD = 'HTTP/1.1 200 OK\r\nX-Server-Version: 3.7.1\r\n';

const frameOf = (commit: number): Buffer => encodeMessageFrame(heartbeat(PEER, LOCAL, commit));
const chunkOf = (bytes: Buffer): Buffer =>
  Buffer.concat([Buffer.from(`${bytes.length.toString(16)}\r\n`), bytes, Buffer.from('\r\n')]);
const errorsOf = (member: TestMember): unknown[] =>
  member.warnings(LOST).map((line) => line.fields.error);

const FORMS = {
  'that ends with its connection': { head: `${HEAD}\r\n`, wrap: (bytes: Buffer) => bytes },
  'in chunks': { head: `${HEAD}Transfer-Encoding: chunked\r\n\r\n`, wrap: chunkOf },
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
      if (head.includes('/raft/stream/message/')) stream ??= socket;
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

    test('is given up when it falls silent', async (t) => {
      const { member, stream } = await readingMember(t, { ioTimeoutMs: 400 });
      stream.write(Buffer.concat([Buffer.from(head), wrap(frameOf(1))]));
      await until(() => errorsOf(member).length > 0);
      assert.deepEqual(errorsOf(member), ['i/o timeout']);
    });
  });
}

/** A member, and a socket on which a made-up peer has asked for its message stream after `before`. */
async function writingMember(t: TestContext, before: string, options = {}) {
  const member = await TestMember.start(LOCAL, t, options);
  member.transport.addPeer(PEER, ['http://127.0.0.1:1']);
  const socket = connect(member.port, '127.0.0.1').on('error', () => {});
  t.after(() => socket.destroy());
  socket.write(
    `${before}GET /raft/stream/message/b00 HTTP/1.1\r\nHost: a\r\nX-Server-Version: 3.7.1\r\n` +
      `X-Min-Cluster-Version: 3.0.0\r\nX-Etcd-Cluster-ID: ${CLUSTER_ID.toString(16)}\r\nX-Raft-To: a00\r\n\r\n`,
  );
  await until(() => member.log.some((line) => line.fields['stream-writer-type'] !== undefined));
  return { member, socket };
}

describe('a stream that is written', { timeout: 30_000 }, () => {
  const befores = { alone: '', 'behind a probe': 'GET /raft/probing HTTP/1.1\r\nHost: a\r\n\r\n' };
  for (const [where, before] of Object.entries(befores)) {
    test(`has nothing but messages after its headers, ${where}`, async (t) => {
      const { member, socket } = await writingMember(t, before, { ioTimeoutMs: 600_000 });
      const chunks: Buffer[] = [];
      socket.on('data', (chunk: Buffer) => chunks.push(chunk));
      const messages = [heartbeat(LOCAL, PEER, 1), append(LOCAL, PEER, 1, Buffer.alloc(70_000))];
      const body = Buffer.concat(messages.map(encodeMessageFrame));
      member.transport.send(messages);
      await until(() => Buffer.concat(chunks).includes(body));
      member.transport.removePeer(PEER);
      await once(socket, 'end');
      const all = Buffer.concat(chunks);
      assert.ok(all.subarray(all.lastIndexOf('\r\n\r\n') + 4).equals(body));
    });
  }

  test('is given up when nobody reads it', async (t) => {
    const { member } = await writingMember(t, '', { ioTimeoutMs: 300 });
    const large = Buffer.alloc(1 << 20);
    member.transport.send(Array.from({ length: 64 }, (_, at) => append(LOCAL, PEER, at, large)));
    await until(() => errorsOf(member).length > 0);
    assert.equal(member.transport.statistics(PEER)?.isAttached, false);
  });
});
