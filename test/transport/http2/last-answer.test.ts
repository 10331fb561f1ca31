/** The last answer before the server closes a connection, over a network that takes its time. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ErrorCode, Flag, FrameType } from '../../../src/transport/http2/protocol.js';
import { createHttp2Transport } from '../../../src/transport/index.js';
import { ManualClock } from '../../support/manual-clock.js';
import { message, RawClient, requestWith } from './raw-client.js';
import {
  listenFor,
  serveGrpcJs,
  serveHttp2,
  strictLogger,
  TRANSPORT_OPTIONS,
  testMethods,
  Witness,
} from './service.js';

const LATE = requestWith({ ':path': '/test.Echo/Late' });
const isPing = ({ type }: { type: number }): boolean => type === FrameType.ping;

/** Keeps the next write of a socket until `release` is called. */
class HeldWrite {
  readonly begun: Promise<void>;
  release: () => void = () => {};

  constructor(socket: Socket) {
    const write = socket._write;
    this.begun = new Promise((resolve) => {
      socket._write = (chunk, encoding, callback) => {
        socket._write = write;
        this.release = () => write.call(socket, chunk, encoding, callback);
        resolve();
      };
    });
  }
}

/** A server with a manual clock, its only client, and the server's end of their connection. */
async function serveOneClient(context: TestContext) {
  const clock = new ManualClock();
  const witness = new Witness();
  const dependencies = { clock, logger: strictLogger };
  const transport = createHttp2Transport(TRANSPORT_OPTIONS, testMethods(witness), dependencies);
  const server = createServer({ noDelay: true }, (accepted) => transport.accept(accepted));
  const connected = once(server, 'connection');
  const client = await RawClient.open(await listenFor(transport, context, server));
  context.after(() => client.close());
  const [socket] = (await connected) as [Socket];
  return { clock, witness, transport, client, socket };
}

/** A server that drains; its only client waits for an answer, whose write is in progress. */
async function answerWhileDraining(context: TestContext, drainMs = 60_000) {
  const { clock, witness, transport, client, socket } = await serveOneClient(context);
  const errors: Error[] = [];
  socket.on('error', (error) => errors.push(error));
  client.call(1, 'x', LATE);
  await witness.until(() => witness.late.length === 1);
  void transport.drain(drainMs);
  await client.until((frames) => frames.some(isPing), 'a ping');
  client.send(FrameType.ping, Flag.ack, 0, client.received.find(isPing)?.payload);
  const isGoAway = ({ type }: { type: number }): boolean => type === FrameType.goAway;
  await client.until((frames) => frames.filter(isGoAway).length === 2, 'the second GOAWAY');
  const write = new HeldWrite(socket);
  witness.late[0]?.(Buffer.from('done'));
  await write.begun;
  return { clock, client, socket, errors, write };
}

describe('the last answer before a connection is closed', () => {
  it('is complete if the client sends a ping meanwhile, as those in Go do', async (context) => {
    const { client, socket, errors, write } = await answerWhileDraining(context);
    const heard = once(socket, 'data');
    client.send(FrameType.ping, 0, 0, Buffer.alloc(8));
    await heard;
    write.release();
    assert.equal((await client.reply(1)).fields['grpc-status'], '0');
    await client.goodbye();
    assert.deepEqual(errors, []);
  });

  it('is waited for when the time for disconnecting is over', async (context) => {
    const { clock, client, write } = await answerWhileDraining(context, 300);
    clock.advance(300);
    write.release();
    assert.equal((await client.reply(1)).fields['grpc-status'], '0');
  });

  it('may take as long as any other', async (context) => {
    const { clock, client, write } = await answerWhileDraining(context);
    clock.advance(10_000);
    write.release();
    assert.equal((await client.reply(1)).fields['grpc-status'], '0');
  });
});

describe('a request that is on its way when the time for disconnecting is over', () => {
  const request = message('x'.repeat(100));

  for (const [name, serve] of Object.entries({ http2: serveHttp2, 'grpc-js': serveGrpcJs })) {
    it(`is answered if it arrived during a pause of the process (${name})`, async (context) => {
      const { port, transport } = await serve(context);
      const client = await RawClient.open(port);
      context.after(() => client.close());
      client.headers(1);
      await client.sync();
      // After this phase of the event loop, timers run before sockets are read.
      await nextTurn();
      void transport.drain(5);
      client.data(1, request);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
      assert.equal((await client.reply(1)).fields['grpc-status'], '0');
    });
  }

  it('is refused if it is incomplete, but never after a handler has seen it', async (context) => {
    const { clock, witness, transport, client } = await serveOneClient(context);
    client.headers(1);
    client.headers(3);
    client.data(3, request.subarray(0, 50), 0);
    client.headers(5, LATE);
    client.data(5, request, 0);
    client.headers(7, requestWith({ ':path': '/test.Echo/Open' }));
    await client.sync();
    assert.deepEqual([witness.late.length, witness.opened], [1, 1]);
    void transport.drain(300);
    await client.sync();
    await nextTurn();
    clock.advance(300);
    // The last GOAWAY refuses the calls of which nothing has arrived.
    assert.equal((await client.goodbye())?.lastStreamId, 7);
    const resets = client.received.filter(({ type }) => type === FrameType.rstStream);
    assert.deepEqual(
      resets.map(({ streamId, payload }) => [streamId, payload.readUInt32BE(0)]).sort(),
      [1, 3].map((id) => [id, ErrorCode.refusedStream]),
    );
  });
});
