/** Clients take each HTTP chunk of a stream for one JSON text. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import { WatchMessage } from '../../../src/api/watch/watch-message.js';
import { systemClock as clock } from '../../../src/base/clock.js';
import { GrpcCode, RpcError } from '../../../src/base/errors.js';
import { Semaphore } from '../../../src/base/semaphore.js';
import { TurnQueue } from '../../../src/base/turn-queue.js';
import { HttpExchange } from '../../../src/http/gateway/exchange.js';
import { GatewayStream } from '../../../src/http/gateway/stream-call.js';
import { Watch } from '../../../src/proto/generated/etcdserverpb.js';
import { MessageType } from '../../../src/proto/json/message-type.js';
import { MemoryBudget, type Message, type StreamCall } from '../../../src/transport/index.js';

const { encode } = Watch.methods.watch.response;
const NOTHING = Buffer.alloc(0);
const REQUEST = 'POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 0\r\n\r\n';

function events(count: number, valueBytes: number): Buffer {
  const kv = { key: Buffer.from('k'), value: Buffer.alloc(valueBytes, 'v') };
  return encode({ events: Array.from({ length: count }, () => ({ kv })) });
}

/** What a client gets of a stream that sends these messages at once and then fails, and the longest write. */
async function bodyOf(t: TestContext, messages: readonly Message[], request = REQUEST) {
  const open = (call: StreamCall) => ({
    halfClosed() {
      for (const message of messages) call.write(message);
      call.end(new RpcError(GrpcCode.unavailable, 'the end'));
    },
    message() {},
    drained() {},
    closed() {},
  });
  let longestWrite = 0;
  class MeasuredExchange extends HttpExchange {
    override write(text: string): boolean {
      longestWrite = Math.max(longestWrite, text.length);
      return super.write(text);
    }
  }
  const server = createServer((incoming, response) => {
    const setup = {
      method: { kind: 'bidi', path: '/Watch', open } as const,
      request: MessageType.named('etcdserverpb.WatchRequest'),
      response: MessageType.named('etcdserverpb.WatchResponse'),
      exchange: new MeasuredExchange(incoming, response, clock),
      context: { metadata: () => undefined },
      timeoutMs: undefined,
    };
    new GatewayStream(setup, {
      clock,
      memory: new MemoryBudget(1e9),
      maxReceiveBytes: 1e6,
      slots: new Semaphore(1),
      turns: new TurnQueue({ clock }),
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  socket.write(request);
  const answer = Buffer.concat(await socket.toArray());
  return { body: answer.subarray(answer.indexOf('\r\n\r\n') + 4), longestWrite };
}

function chunksOf(body: Buffer): string[] {
  const chunks: string[] = [];
  for (let at = 0; at < body.length;) {
    const start = body.indexOf('\r\n', at) + 2;
    const end = start + Number.parseInt(body.toString('latin1', at, start), 16);
    assert.ok(end >= start, `no chunk begins at byte ${at}`);
    assert.equal(body.toString('latin1', end, end + 2), '\r\n');
    chunks.push(body.toString('utf8', start, end));
    at = end + 2;
  }
  assert.equal(chunks.pop(), '');
  return chunks;
}

function summaryOf(json: string): number | string {
  const { result, error } = JSON.parse(json);
  return error?.message ?? result.events?.length ?? result.cancel_reason.length;
}

test('each message is one chunk, whatever its size, and so is the error', async (t) => {
  const readOnce = new WatchMessage(NOTHING, NOTHING, events(900, 500));
  const { body } = await bodyOf(t, [
    events(1, 1),
    events(2, 1),
    events(1, 400_000),
    new WatchMessage(NOTHING, NOTHING, events(2000, 200)),
    { length: readOnce.length, read: (...target) => readOnce.read(...target) },
    // A small message with a long text, and a text with more bytes than characters.
    encode({ cancelReason: '<'.repeat(60_000) }),
    encode({ cancelReason: 'ä'.repeat(300_000) }),
    events(3, 1),
  ]);
  const expected = [1, 2, 1, 2000, 900, 60_000, 300_000, 3, 'the end'];
  assert.deepEqual(chunksOf(body).map(summaryOf), expected);
});

test('the text of a large chunk is never in memory as a whole', async (t) => {
  const message = new WatchMessage(NOTHING, NOTHING, events(4000, 1000));
  const { body, longestWrite } = await bodyOf(t, [message]);
  assert.deepEqual(chunksOf(body).map(summaryOf), [4000, 'the end']);
  assert.ok(longestWrite < 300_000, `${longestWrite} characters were written at once`);
});

test('HTTP/1.0 has no chunks', async (t) => {
  const { body } = await bodyOf(t, [events(2000, 200)], REQUEST.replace('1.1', '1.0'));
  assert.deepEqual(body.toString().trimEnd().split('\n').map(summaryOf), [2000, 'the end']);
});
