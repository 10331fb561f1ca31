/** A client that reads as fast as it is written to gets all it wants, but not in one turn of the loop. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { FairShare } from '../../../src/base/fair-share.js';
import { CLIENT_PREFACE, Flag, FrameType, Setting } from '../../../src/transport/http2/protocol.js';
import {
  createHttp2Transport,
  type GrpcTransport,
  type RpcMethod,
} from '../../../src/transport/index.js';
import { sortConnection } from '../../../src/transport/listener.js';
import { useLimits } from '../../support/limits.js';
import { block, frame, message, REQUEST, setting, uint32 } from './raw-client.js';

const ANSWER_BYTES = 32 << 20;
const LARGEST_WINDOW = 2 ** 31 - 1;

/** A socket without a system below it: what is written is taken at once, and counted by turns. */
class GreedySocket extends Socket {
  turn = 0;
  readonly bytesOfTurn = new Map<number, number>();
  #isCounting = true;

  constructor() {
    super();
    const countTurns = (): void => {
      this.turn++;
      if (this.#isCounting) setImmediate(countTurns);
    };
    setImmediate(countTurns);
  }

  get takenBytes(): number {
    return [...this.bytesOfTurn.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.bytesOfTurn.set(this.turn, (this.bytesOfTurn.get(this.turn) ?? 0) + chunk.length);
    done();
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    for (const { chunk } of chunks) this._write(chunk, 'binary', () => {});
    done();
  }

  override _final(done: () => void): void {
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#isCounting = false;
    done(error);
  }
}

const LARGE_ANSWER: RpcMethod = {
  kind: 'unary',
  path: '/test.Echo/Echo',
  handle: (_request, _context, responder) => responder.respond(null, Buffer.alloc(ANSWER_BYTES)),
};

/** As much on a stream that stays open, like the events of a watch. */
const LARGE_EVENT: RpcMethod = {
  kind: 'bidi',
  path: LARGE_ANSWER.path,
  open: (call) => ({
    message: () => void call.write(Buffer.alloc(ANSWER_BYTES)),
    halfClosed() {},
    drained() {},
    closed() {},
  }),
};

/** Wants a pause after every step, and counts them. */
class UsedUpShare extends FairShare {
  pauses = 0;

  override get mustGiveWay(): boolean {
    return true;
  }

  override afterPause(step: () => void): void {
    this.pauses++;
    super.afterPause(step);
  }
}

/** A transport with a single method. */
function startTransport(
  context: TestContext,
  method: RpcMethod = LARGE_ANSWER,
  fairShare?: FairShare,
): GrpcTransport {
  const transport = createHttp2Transport(
    {
      maxReceiveBytes: 1 << 20,
      maxConcurrentStreams: 100,
      keepaliveMinTimeMs: 0,
      keepaliveIntervalMs: 0,
      keepaliveTimeoutMs: 0,
    },
    [method],
    fairShare === undefined ? {} : { fairShare },
  );
  context.after(() => transport.close());
  return transport;
}

const WINDOW_UPDATE = frame(FrameType.windowUpdate, 0, 0, uint32(1));
const REQUEST_BYTES = Buffer.concat([
  CLIENT_PREFACE,
  frame(FrameType.settings, 0, 0, setting(Setting.initialWindowSize, LARGEST_WINDOW)),
  frame(FrameType.windowUpdate, 0, 0, uint32(LARGEST_WINDOW - 65_535 - ANSWER_BYTES)),
  frame(FrameType.headers, Flag.endHeaders, 1, block(REQUEST)),
  frame(FrameType.data, Flag.endStream, 1, message('')),
]);

test('a large answer leaves in parts of half a megabyte, or two, a turn', async (context) => {
  const socket = new GreedySocket();
  startTransport(context).accept(socket);
  socket.push(REQUEST_BYTES);
  while (socket.takenBytes < ANSWER_BYTES) await new Promise(setImmediate);
  const most = Math.max(...socket.bytesOfTurn.values());
  assert.ok(most <= 2 << 20, `${most} bytes in one turn`);
});

test('many clients with large answers get no more in a turn than one, also while they open their windows', async (context) => {
  const transport = startTransport(context);
  const sockets = Array.from({ length: 8 }, () => new GreedySocket());
  for (const socket of sockets) {
    transport.accept(socket);
    socket.push(REQUEST_BYTES);
  }
  while (sockets.some((socket) => socket.takenBytes < ANSWER_BYTES)) {
    await new Promise(setImmediate);
    for (const socket of sockets) socket.push(WINDOW_UPDATE);
  }
  const bytesOfTurn = new Map<number, number>();
  for (const socket of sockets) {
    for (const [turn, bytes] of socket.bytesOfTurn) {
      bytesOfTurn.set(turn, (bytesOfTurn.get(turn) ?? 0) + bytes);
    }
  }
  // In the first turns, each client gets its first part.
  const most = Math.max(...[...bytesOfTurn].filter(([turn]) => turn > 4).map(([, bytes]) => bytes));
  assert.ok(most <= 2 << 20, `${most} bytes in one turn`);
});

test('long answers pause between their parts when they have to give way, but events do not', async (context) => {
  const pausesOf = async (method: RpcMethod): Promise<number> => {
    const fairShare = new UsedUpShare({ clock: systemClock, store: { revision: 1 } });
    const socket = new GreedySocket();
    startTransport(context, method, fairShare).accept(socket);
    socket.push(REQUEST_BYTES);
    while (socket.takenBytes < ANSWER_BYTES) await new Promise(setImmediate);
    return fairShare.pauses;
  };
  assert.ok((await pausesOf(LARGE_ANSWER)) >= 16);
  assert.equal(await pausesOf(LARGE_EVENT), 0);
});

const nextTurn = () => new Promise(setImmediate);
const say = (socket: Socket, text: string) =>
  socket.push(frame(FrameType.data, 0, 1, message(text)));

/** A transport that notes what it hears on the streams of its clients, who arrive as they do through a listener. */
function startHearing(context: TestContext) {
  const heard: string[] = [];
  const transport = startTransport(context, {
    kind: 'bidi',
    path: LARGE_ANSWER.path,
    open: () => ({
      message: (bytes) => void heard.push(bytes.toString()),
      halfClosed() {},
      drained() {},
      closed: () => void heard.push('gone'),
    }),
  });
  const opening = Buffer.concat([
    CLIENT_PREFACE,
    frame(FrameType.settings, 0, 0, Buffer.alloc(0)),
    frame(FrameType.headers, Flag.endHeaders, 1, block(REQUEST)),
  ]);
  const connect = (): Socket => {
    const socket = new GreedySocket();
    sortConnection(socket, {
      http2: (sorted) => transport.accept(sorted),
      http1: () => assert.fail(),
    });
    socket.push(opening);
    return socket;
  };
  return { heard, connect };
}

test('clients that come and go together take turns, and one that was there does not wait for them', async (context) => {
  // The test's own work would count as that of other clients, and earn the crowd more steps.
  context.after(useLimits({ 'turn-queue.MAX_SHARE_MS': 0 }));
  const { heard, connect } = startHearing(context);
  const regular = connect();
  for (let count = 0; count < 10; count++) await nextTurn().then(() => say(regular, 'earlier'));
  await nextTurn();
  heard.length = 0;

  const crowd = Array.from({ length: 200 }, connect);
  await nextTurn();
  for (const socket of crowd) {
    say(socket, 'new');
    socket.push(null);
  }
  say(regular, 'regular');
  for (let known = 0; heard.length <= 2 * crowd.length; known = heard.length) {
    await nextTurn();
    assert.ok(heard.length - known <= 40, `${heard.length - known} steps in one turn`);
  }
  assert.ok(heard.indexOf('regular') < 40);
});

test('the input of each client in a crowd stays in order, also where it ceases to be new', async (context) => {
  const { heard, connect } = startHearing(context);
  const crowd = Array.from({ length: 100 }, connect);
  const words = Array.from({ length: 20 }, (_, word) => word);
  for (const word of words) {
    await nextTurn();
    for (const [number, socket] of crowd.entries()) say(socket, `${number}: ${word}`);
  }
  while (heard.length < crowd.length * words.length) await nextTurn();
  for (const number of crowd.keys()) {
    assert.deepEqual(
      heard.filter((text) => text.startsWith(`${number}:`)),
      words.map((word) => `${number}: ${word}`),
    );
  }
});
