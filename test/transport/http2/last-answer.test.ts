/** The last answer before the server closes a connection, over a network that takes its time. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { Flag, FrameType } from '../../../src/transport/http2/protocol.js';
import { createHttp2Transport } from '../../../src/transport/index.js';
import { ManualClock } from '../../support/manual-clock.js';
import { RawClient, requestWith } from './raw-client.js';
import { listenFor, strictLogger, TRANSPORT_OPTIONS, testMethods, Witness } from './service.js';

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

/** A server that drains; its only client waits for an answer, whose write is in progress. */
async function answerWhileDraining(context: TestContext, drainMs = 60_000) {
  const clock = new ManualClock();
  const witness = new Witness();
  const dependencies = { clock, logger: strictLogger };
  const transport = createHttp2Transport(TRANSPORT_OPTIONS, testMethods(witness), dependencies);
  const server = createServer({ noDelay: true }, (accepted) => transport.accept(accepted));
  const connected = once(server, 'connection');
  const client = await RawClient.open(await listenFor(transport, context, server));
  context.after(() => client.close());
  const [socket] = (await connected) as [Socket];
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
