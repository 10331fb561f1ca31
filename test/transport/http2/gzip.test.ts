import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import test, { type TestContext } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { systemClock } from '../../../src/base/clock.js';
import type { Message } from '../../../src/transport/handler.js';
import { Compressor } from '../../../src/transport/http2/grpc/compressor.js';
import { ErrorCode, FrameType } from '../../../src/transport/http2/protocol.js';
import { ManualClock } from '../../support/manual-clock.js';
import { RawClient, requestWith, setting, uint32 } from './raw-client.js';
import { serveHttp2 } from './service.js';

const gzipCall = (method: string) =>
  requestWith({ ':path': `/test.Echo/${method}`, 'grpc-encoding': 'gzip' });

async function open(t: TestContext) {
  const { port, witness } = await serveHttp2(t);
  const client = await RawClient.open(port, setting(4, 10_000_000));
  client.send(FrameType.windowUpdate, 0, 0, uint32(10_000_000));
  t.after(() => client.close());
  return { client, witness };
}

/** The messages of a body, each with whether it was compressed. */
function messagesOf(body: Buffer): [boolean, Buffer][] {
  const messages: [boolean, Buffer][] = [];
  for (let at = 0; at < body.length;) {
    const bytes = body.subarray(at + 5, at + 5 + body.readUInt32BE(at + 1));
    messages.push(body[at] === 1 ? [true, gunzipSync(bytes)] : [false, bytes]);
    at += 5 + bytes.length;
  }
  return messages;
}

/** A message that is assembled while it is read, and tells how far that is. */
function sourceOf(bytes: Buffer) {
  const source = {
    length: bytes.length,
    offset: 0,
    read(target: Buffer, at: number, count: number): void {
      source.offset += bytes.copy(target, at, source.offset, source.offset + count);
    },
  };
  return source;
}

const compress = (compressor: Compressor, message: Message): Promise<Buffer | undefined> =>
  new Promise((done) => compressor.add({ message, done }));

test('a client that compresses is answered in kind, and no other', async (t) => {
  const { client } = await open(t);
  client.call(1, '900000', gzipCall('Large'));
  client.call(3, '900000', requestWith({ ':path': '/test.Echo/Large' }));
  const [packed, plain] = [await client.reply(1), await client.reply(3)];
  assert.equal(packed.fields['grpc-encoding'], 'gzip');
  assert.ok(packed.body.length < 2000, `${packed.body.length} bytes`);
  assert.deepEqual(messagesOf(packed.body), [[true, Buffer.alloc(900_000, 'x')]]);
  assert.equal(plain.fields['grpc-encoding'], undefined);
  assert.deepEqual(messagesOf(plain.body), [[false, Buffer.alloc(900_000, 'x')]]);
});

test('the messages of a stream keep their order, whatever their sizes, and its end comes last', async (t) => {
  const { client, witness } = await open(t);
  client.headers(1, gzipCall('Open'));
  await witness.until(() => witness.calls.length === 1);
  const sizes = [600_000, 0, 1023, 1024, 40_000, 5, 262_144, ...Array<number>(40).fill(3000)];
  const sent = sizes.map((size) => randomBytes(size));
  for (const [index, bytes] of sent.entries()) {
    witness.calls[0]?.write(index % 3 === 0 ? sourceOf(bytes) : bytes);
  }
  witness.calls[0]?.end(null);
  const { body, fields } = await client.reply(1);
  assert.equal(fields['grpc-status'], '0');
  assert.deepEqual(
    messagesOf(body),
    sent.map((bytes) => [bytes.length >= 1024, bytes]),
  );
});

test('a call that is cancelled is compressed no further', async (t) => {
  const { client, witness } = await open(t);
  client.headers(1, gzipCall('Open'));
  await witness.until(() => witness.calls.length === 1);
  const source = sourceOf(Buffer.alloc(64_000_000));
  client.send(FrameType.rstStream, 0, 1, uint32(ErrorCode.cancel));
  witness.calls[0]?.write(source);
  await witness.until(() => witness.closed === 1);
  const { offset } = source;
  client.call(3, '2000000', gzipCall('Large'));
  assert.equal((await client.reply(3)).fields['grpc-status'], '0');
  assert.ok(offset < source.length);
  assert.equal(source.offset, offset);
});

test('long messages take turns, also more than may be begun at once', async () => {
  const compressor = new Compressor(systemClock);
  const bytes = Buffer.alloc(600_000, 'long');
  const sources = Array.from({ length: 40 }, () => sourceOf(bytes));
  const results = Promise.all(sources.map((source) => compress(compressor, source)));
  await compress(compressor, Buffer.alloc(50_000));
  assert.ok(sources.every(({ offset }) => offset < bytes.length));
  assert.equal(sources.filter(({ offset }) => offset > 0).length, 16);
  for (const result of await results) assert.ok(result && gunzipSync(result).equals(bytes));
});

test('one turn of the event loop compresses only a few short messages', async () => {
  const compressor = new Compressor(systemClock);
  const bytes = Buffer.alloc(30_000, 'short');
  const atOnce = [1, 2, 3, 4].map(() => compressor.compressNow(bytes) !== undefined);
  assert.deepEqual(atOnce, [true, true, true, false]);
  const later = await Promise.all(Array.from({ length: 10 }, () => compress(compressor, bytes)));
  for (const result of later) assert.ok(result && gunzipSync(result).equals(bytes));
});

/** The event loop is never idle, so all time that passes is other work. */
class BusyClock extends ManualClock {
  override idleMs(): number {
    return 0;
  }
}

test('the longer other work takes, the more short messages a turn compresses, up to a limit', () => {
  const compressedAfter = (otherMs: number): number => {
    const clock = new BusyClock();
    const compressor = new Compressor(clock);
    const message = Buffer.alloc(30 * 1024, 'short');
    let [count, inFirstTurn] = [0, 0];
    while (compressor.compressNow(message) !== undefined);
    for (let added = 0; added < 50; added++) compressor.add({ message, done: () => count++ });
    clock.setImmediate(() => (inFirstTurn = count));
    clock.holdUp(otherMs);
    clock.runImmediates();
    assert.equal(count, 50);
    return inFirstTurn;
  };
  assert.deepEqual([0, 10, 1000].map(compressedAfter), [2, 10, 20]);
});

test('long messages do not wait for the thread pool one by one while other work makes turns long', async () => {
  const compressedWithFirst = async (clock: ManualClock): Promise<number> => {
    const compressor = new Compressor(clock);
    const bytes = Buffer.alloc(62 * 1024, 'long');
    let count = 0;
    const results = Array.from({ length: 20 }, () =>
      compress(compressor, bytes).finally(() => count++),
    );
    clock.holdUp(10);
    await results[0];
    await new Promise(process.nextTick);
    const withFirst = count - 1;
    for (const result of await Promise.all(results))
      assert.ok(result && gunzipSync(result).equals(bytes));
    return withFirst;
  };
  assert.equal(await compressedWithFirst(new BusyClock()), 5);
  assert.equal(await compressedWithFirst(new ManualClock()), 0);
});
