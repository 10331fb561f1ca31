/** Clients that begin a message and do not finish it. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { test } from 'node:test';
import { Semaphore } from '../../../src/base/semaphore.js';
import { TurnQueue } from '../../../src/base/turn-queue.js';
import type { Exchange, ExchangeListener } from '../../../src/http/gateway/exchange.js';
import { Parts } from '../../../src/http/gateway/parts.js';
import { GatewayStream } from '../../../src/http/gateway/stream-call.js';
import { UnaryCall } from '../../../src/http/gateway/unary-call.js';
import { BODY_TIMEOUT_MS } from '../../../src/http/request-body.js';
import { MessageType } from '../../../src/proto/json/message-type.js';
import { MemoryBudget, type RpcMethod, type StreamCall } from '../../../src/transport/index.js';
import { ManualClock } from '../../support/manual-clock.js';

/** A client of which the test says what it sends. */
class TestExchange implements Exchange {
  readonly headers = {};
  readonly socket = new Socket();
  listener: ExchangeListener | undefined;
  status: number | undefined;
  isDestroyed = false;
  isPaused = false;

  listen(listener: ExchangeListener): void {
    this.listener = listener;
  }
  send(status: number): void {
    this.status = status;
  }
  begin(status: number): void {
    this.status = status;
  }
  write(): boolean {
    return true;
  }
  end(): void {}
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused;
  }
  ignoreBody(): void {}
  destroy(): void {
    this.isDestroyed = true;
  }
  receive(text: string): void {
    this.listener?.data(Buffer.from(text));
  }
}

const receiver = { message() {}, halfClosed() {}, drained() {}, closed() {} };
const watch: RpcMethod = { kind: 'bidi', path: '/Watch', open: () => receiver };
const put: RpcMethod = { kind: 'unary', path: '/Put', handle() {} };

function setUp(limitBytes: number) {
  const clock = new ManualClock();
  const memory = new MemoryBudget(limitBytes);
  const dependencies = {
    clock,
    memory,
    maxReceiveBytes: 1_000_000,
    slots: new Semaphore(100),
    turns: new TurnQueue({ clock }),
  };
  const open = (method: RpcMethod): TestExchange => {
    const exchange = new TestExchange();
    const [request, response] = ['WatchRequest', 'WatchResponse'].map((name) =>
      MessageType.named(`etcdserverpb.${name}`),
    ) as [MessageType, MessageType];
    const context = { metadata: () => undefined };
    const setup = { request, response, exchange, context, timeoutMs: undefined };
    if (method.kind === 'unary') new UnaryCall({ ...setup, method }, dependencies);
    else new GatewayStream({ ...setup, method }, dependencies);
    return exchange;
  };
  return { clock, memory, open };
}

const START = `{"create_request":{"key":"${'A'.repeat(200_000)}`;

for (const [name, method] of Object.entries({ 'a stream': watch, 'a unary call': put })) {
  test(`${name}: what has arrived counts as memory, until the client is gone`, () => {
    const { memory, open } = setUp(300_000);
    const first = open(method);
    first.receive(START);
    assert.equal(memory.usedBytes, START.length);
    const second = open(method);
    second.receive(START);
    assert.equal(second.status, 429);
    assert.equal(memory.usedBytes, START.length);
    first.listener?.closed();
    second.listener?.closed();
    assert.deepEqual([memory.usedBytes, memory.connections], [0, 0]);
  });

  test(`${name}: a message that does not become complete ends the connection`, () => {
    const { clock, open } = setUp(300_000);
    const exchange = open(method);
    exchange.receive('{"create_request":');
    clock.advance(59_000);
    exchange.receive('{');
    assert.equal(exchange.isDestroyed, false);
    clock.advance(1000);
    assert.equal(exchange.isDestroyed, true);
  });
}

test('parts of one byte are joined, and in order', () => {
  const parts = new Parts();
  const text = Array.from({ length: 70_000 }, (_, at) => at % 10).join('');
  for (const byte of text) parts.add(Buffer.from(byte));
  assert.equal(parts.sizeBytes, text.length);
  assert.equal(parts.take().toString(), text);
  assert.equal(parts.take().length, 0);
});

test('a stream may be silent between its messages, and after them', () => {
  const { clock, open } = setUp(300_000);
  const exchange = open(watch);
  exchange.receive('{"create_request":{}} {"create_');
  clock.advance(50_000);
  exchange.receive('request":{}}');
  clock.advance(1_000_000);
  exchange.receive('{"create_');
  exchange.listener?.ended();
  clock.advance(1_000_000);
  assert.equal(exchange.isDestroyed, false);
});

test('a stream that its method has paused is not read, and its incomplete message is not late', () => {
  const { clock, open } = setUp(300_000);
  const calls: StreamCall[] = [];
  const exchange = open({
    ...watch,
    open(call) {
      calls.push(call);
      return receiver;
    },
  });
  exchange.receive('{"create_request":');
  calls[0]?.setPaused(true);
  calls[0]?.write(Buffer.alloc(0));
  clock.advance(2 * BODY_TIMEOUT_MS);
  assert.deepEqual([exchange.isPaused, exchange.isDestroyed], [true, false]);
  calls[0]?.setPaused(false);
  assert.equal(exchange.isPaused, false);
});
