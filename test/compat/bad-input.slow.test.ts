/**
 * What comes to an open port: requests too large, methods that do not exist, broken framing, noise,
 * connections left half open, thousands of streams dropped. The server must answer what it can, and
 * afterwards serve as before with the memory and the files it had before.
 */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { seededRandom } from '../../src/base/random.js';
import { Auth, KV, Watch } from '../../src/proto/generated/etcdserverpb.js';
import { openFiles, untilFilesAtMost, untilHoldsAtMost } from '../load/support/holdings.js';
import { COUNTED, censusOf } from '../support/census.js';
import { CleanupList } from '../support/cleanup.js';
import { EtcdClient } from '../support/etcd-client.js';
import { GrpcError } from '../support/grpc.js';
import { type Member, startMember } from '../support/member.js';
import { transportUnderTest } from '../support/programs.js';
import { sized } from '../support/size.js';
import {
  closedWithin,
  dropStream,
  EMPTY_SETTINGS,
  grpcFrame,
  HTTP2_PREFACE,
  openSession,
  openSocket,
  openStream,
  outcomeOf,
  sendBytes,
} from './raw-connections.js';

const PUT = KV.methods.put.path;
const RANGE = KV.methods.range.path;
const WATCH = Watch.methods.watch.path;
const MAX_REQUEST_BYTES = 1_572_864;
const TRANSPORT_OVERHEAD_BYTES = 524_288;
const NOISE_WAIT_MS = 200;
const STREAMS = sized({ quick: 3000, full: 10_000 });

/** The reference has texts of its own for what never reaches a handler; the codes are the same. */
const isReference = transportUnderTest() === 'grpc-js';

const putRequest = (key: string, sizeBytes: number): Buffer =>
  KV.methods.put.request.encode({ key: Buffer.from(key), value: Buffer.alloc(sizeBytes, 'v') });
const rangeRequest = (key: string): Buffer =>
  KV.methods.range.request.encode({ key: Buffer.from(key) });
const watchRequest = (key: string): Buffer =>
  Watch.methods.watch.request.encode({ createRequest: { key: Buffer.from(key) } });

suite('bad input', () => {
  const cleanup = new CleanupList();
  const random = seededRandom(Number(process.env.KVORUM_TEST_SEED ?? '1'));
  let member: Member;
  let client: EtcdClient;
  let puts = 0;

  before(async () => {
    member = await startMember(cleanup, { environment: COUNTED });
    client = new EtcdClient(member.clientAddress);
  });
  after(async () => {
    client.close();
    await cleanup.run();
  });

  /** The server answers on an old and on a new connection, and keeps what it is given. */
  async function checkServes(): Promise<void> {
    const value = String(++puts);
    await client.put('check', value);
    const fresh = new EtcdClient(member.clientAddress);
    assert.equal((await fresh.get('check'))?.value.toString(), value);
    fresh.close();
  }

  async function rejection(call: Promise<unknown>): Promise<[code: number, text: string]> {
    try {
      await call;
    } catch (error) {
      if (error instanceof GrpcError) return [error.code, error.details];
      throw error;
    }
    throw new Error('the call succeeded');
  }

  test('a request just under the limit is taken, one just over it is refused', async () => {
    await client.grpc.unary(PUT, putRequest('big', MAX_REQUEST_BYTES - 100));
    const tooLarge = [3, 'etcdserver: request is too large'];
    for (const sizeBytes of [
      MAX_REQUEST_BYTES,
      MAX_REQUEST_BYTES + TRANSPORT_OVERHEAD_BYTES - 100,
    ]) {
      assert.deepEqual(
        await rejection(client.grpc.unary(PUT, putRequest('big', sizeBytes))),
        tooLarge,
      );
    }
    await checkServes();
  });

  test('names of users and roles that no database of an etcd could hold are refused', async () => {
    const name = 'x'.repeat(32_769);
    for (const method of [Auth.methods.userAdd, Auth.methods.roleAdd]) {
      const refused = await rejection(client.call(method, { name }));
      assert.deepEqual(refused, [3, 'etcdserver: request is too large']);
    }
  });

  test('a message above the transport limit is refused before it is read', async () => {
    const limit = MAX_REQUEST_BYTES + TRANSPORT_OVERHEAD_BYTES;
    for (const sizeBytes of [limit, 3 * limit, 30_000_000]) {
      const request = putRequest('big', sizeBytes);
      const [code, text] = await rejection(client.grpc.unary(PUT, request));
      assert.equal(code, 8);
      if (isReference && sizeBytes > 3 * limit) continue;
      assert.equal(text, `grpc: received message larger than max (${request.length} vs. ${limit})`);
    }
    await checkServes();
  });

  test('an announced length of 4 GiB is refused without waiting for it', async () => {
    const session = await openSession(member);
    const announced = Buffer.from([0, 0xff, 0xff, 0xff, 0xff]);
    const stream = openStream(session, PUT, announced);
    // The reference answers too, but leaves it to the client to end its side.
    if (isReference) stream.end();
    assert.equal(await outcomeOf(stream), 'grpc 8');
    session.destroy();
    await checkServes();
  });

  test('unknown services and methods', async () => {
    const texts = {
      'foo.Bar/Baz': 'unknown service foo.Bar',
      'etcdserverpb.KV/Baz': 'unknown method Baz for service etcdserverpb.KV',
      'etcdserverpb.Watch/Range': 'unknown method Range for service etcdserverpb.Watch',
      'etcdserverpb.kv/Range': 'unknown service etcdserverpb.kv',
    };
    for (const [method, text] of Object.entries(texts)) {
      const [code, given] = await rejection(client.grpc.unary(method, Buffer.alloc(0)));
      assert.equal(code, 12);
      if (!isReference) assert.equal(given, text);
    }
  });

  test('broken gRPC framing ends the request, not the server', async () => {
    const session = await openSession(member);
    const get = grpcFrame(rangeRequest('check'));
    const ended = (bytes: Buffer, headers: Record<string, string> = {}, path: string = RANGE) => {
      const stream = openStream(session, path, bytes, headers);
      stream.end();
      return outcomeOf(stream);
    };
    assert.equal(await ended(get), 'grpc 0', 'the request itself is good');

    const broken = {
      'no message': ended(Buffer.alloc(0)),
      'half a head': ended(get.subarray(0, 3)),
      'half a message': ended(get.subarray(0, get.length - 2)),
      'compressed, without saying how': ended(Buffer.concat([Buffer.from([1]), get.subarray(1)])),
      'two messages': ended(Buffer.concat([get, get])),
      'an unknown encoding': ended(get, { 'grpc-encoding': 'snappy' }),
      'another content type': ended(get, { 'content-type': 'text/html' }),
      'a path without a method': ended(get, {}, '/etcdserverpb.KV'),
      'a path of slashes': ended(get, {}, '////'),
      'a bad timeout': ended(get, { 'grpc-timeout': 'soon' }),
    };
    for (const [what, outcome] of Object.entries(broken)) {
      // Two messages or an unused encoding may be overlooked; what must not happen is a hang.
      assert.match(await outcome, /^(grpc \d+|http [45]\d\d|reset \d+)$/, what);
    }
    for (const what of ['no message', 'half a head', 'half a message'] as const) {
      assert.notEqual(await broken[what], 'grpc 0', what);
    }
    session.destroy();
    await checkServes();
  });

  test('noise instead of a protocol', async () => {
    const noise = [
      random.bytes(64),
      random.bytes(10_000),
      Buffer.alloc(10_000),
      Buffer.from('\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03', 'latin1'),
      Buffer.concat([HTTP2_PREFACE, random.bytes(5_000)]),
      Buffer.concat([HTTP2_PREFACE, EMPTY_SETTINGS, random.bytes(5_000)]),
      Buffer.concat([HTTP2_PREFACE.subarray(0, 10), random.bytes(100)]),
      Buffer.from('GET / HTTP/9.9\r\n\r\n'),
      Buffer.from('NOISE\r\n\r\n\r\n'),
      Buffer.from(`GET /health HTTP/1.1\r\n${'x: y\r\n'.repeat(20_000)}\r\n`),
      Buffer.from(`GET /${'a'.repeat(100_000)} HTTP/1.1\r\nhost: x\r\n\r\n`),
      Buffer.from('POST /v3/kv/put HTTP/1.1\r\nhost: x\r\ncontent-length: -1\r\n\r\n'),
      Buffer.from(
        'POST /v3/kv/put HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n',
      ),
    ];
    for (const bytes of noise) {
      await sendBytes(member, bytes, NOISE_WAIT_MS);
      await checkServes();
    }
  });

  // The reference sends GOAWAY, but it is Node that leaves the connection open then.
  const framing = isReference ? { skip: 'framing is not ours with the reference transport' } : {};
  test('HTTP/2 frames that break the rules end the connection', framing, async () => {
    const frame = (type: number, flags: number, streamId: number, payload: Buffer): Buffer => {
      const head = Buffer.alloc(9);
      head.writeUIntBE(payload.length, 0, 3);
      head[3] = type;
      head[4] = flags;
      head.writeUInt32BE(streamId, 5);
      return Buffer.concat([head, payload]);
    };
    const broken = {
      'DATA on stream 0': frame(0, 0, 0, Buffer.from('x')),
      'HEADERS on stream 0': frame(1, 4, 0, Buffer.from([0x82])),
      'an even stream': frame(1, 4, 2, Buffer.from([0x82])),
      'SETTINGS of five bytes': frame(4, 0, 0, Buffer.alloc(5)),
      'WINDOW_UPDATE by nothing': frame(8, 0, 0, Buffer.alloc(4)),
      'CONTINUATION of nothing': frame(9, 4, 1, Buffer.from([0x82])),
      'broken header compression': frame(
        1,
        4,
        1,
        Buffer.from([0xff, 0xff, 0xff, 0xff, 0xff, 0xff]),
      ),
      'a frame of 16 MiB': Buffer.from([0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1]),
    };
    for (const [what, bytes] of Object.entries(broken)) {
      const socket = await openSocket(member);
      socket.resume();
      socket.write(Buffer.concat([HTTP2_PREFACE, EMPTY_SETTINGS, bytes]));
      assert.ok(await closedWithin(socket, 30_000), what);
      socket.destroy();
    }
    await checkServes();
  });

  test('connections left half open, and dropped in the middle of requests', async () => {
    const filesBefore = openFiles(member);
    const starts = [
      Buffer.alloc(0),
      HTTP2_PREFACE.subarray(0, 5),
      HTTP2_PREFACE,
      Buffer.concat([HTTP2_PREFACE, EMPTY_SETTINGS]),
      Buffer.from('GET /health HTTP/1.1\r\nhost:'),
    ];
    const sockets = await Promise.all(
      Array.from({ length: 500 }, async (_, index) => {
        const socket = await openSocket(member);
        socket.write(starts[index % starts.length] ?? Buffer.alloc(0));
        return socket;
      }),
    );
    await checkServes();
    for (const socket of sockets) socket.destroy();

    for (let round = 0; round < 50; round++) {
      const session = await openSession(member);
      const large = grpcFrame(putRequest('dropped', 200_000));
      for (let index = 0; index < 5; index++) openStream(session, PUT, large.subarray(0, 100_000));
      for (let index = 0; index < 5; index++) openStream(session, PUT, large).end();
      await setTimeout(random.below(5));
      session.destroy();
    }
    await checkServes();
    await untilFilesAtMost(member, filesBefore + 10);
  });

  test(`${STREAMS} streams opened and dropped leave nothing behind`, async () => {
    await openAndDrop(500);
    const filesBefore = openFiles(member);
    const held = await censusOf(member);
    await openAndDrop(STREAMS);
    await checkServes();
    await untilHoldsAtMost(member, held, { objects: STREAMS / 2, bufferBytes: 16 << 20 });
    await untilFilesAtMost(member, filesBefore + 10);
  });

  /** Watches with a create, watches without, unary calls without an end: all reset by the client. */
  async function openAndDrop(count: number): Promise<void> {
    const perConnection = 500;
    for (let opened = 0; opened < count; opened += perConnection) {
      const session = await openSession(member);
      const streams = Array.from({ length: perConnection }, (_, index) => {
        if (index % 3 === 0) return openStream(session, WATCH, grpcFrame(watchRequest('w')));
        if (index % 3 === 1) return openStream(session, WATCH);
        return openStream(session, PUT, grpcFrame(putRequest('half', 100)).subarray(0, 50));
      });
      // No condition on purpose: the drops should meet streams in every state.
      await setTimeout(20);
      for (const stream of streams.slice(0, perConnection / 2)) dropStream(stream);
      await setTimeout(5);
      session.destroy();
    }
  }
});
