import assert from 'node:assert/strict';
import { connect, createServer } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { CLIENT_PREFACE, FrameType } from '../../../src/transport/http2/protocol.js';
import { createHttp2Transport, type RpcMethod } from '../../../src/transport/index.js';
import { type Census, takeCensus } from '../../support/census.js';
import { Dice } from '../../support/dice.js';
import { GrpcClient } from '../../support/grpc.js';
import { seed } from '../../support/seed.js';
import { sized } from '../../support/size.js';
import { PATIENCE_MS, waitUntil } from '../../support/wait.js';
import { randomFrames, randomSettings } from './fuzz/random-frames.js';
import { changedSession, readSessions } from './fuzz/recorded-sessions.js';
import { frame } from './raw-client.js';
import { listenFor, strictLogger, TRANSPORT_OPTIONS, testMethods, Witness } from './service.js';

/*
 * Frames made up at random, and what real clients have sent, changed: the server may send such clients
 * away, but it must not crash, hang, grow, keep anything of theirs, or serve others worse.
 * KVORUM_TEST_LONG makes it ten minutes and more; KVORUM_TEST_SEED repeats a run.
 */

const CONNECTIONS = sized({ quick: 1000, full: 4000, long: 500_000 });
const CLIENTS_AT_ONCE = 20;
/** By then every pool and cache has its size. */
const SETTLED_AFTER = sized({ quick: 300, full: 300, long: 20_000 });

/** Methods that recorded clients of etcd call. */
function etcdMethods(witness: Witness): RpcMethod[] {
  const [echo, chat] = ['/test.Echo/Echo', '/test.Echo/Chat'].map((path) =>
    testMethods(witness).find((method) => method.path === path),
  );
  if (echo === undefined || chat === undefined) throw new Error('no such methods');
  return [
    ...['KV/Put', 'KV/Range', 'Lease/LeaseGrant'].map((name) => ({
      ...echo,
      path: `/etcdserverpb.${name}`,
    })),
    ...['Watch/Watch', 'Lease/LeaseKeepAlive'].map((name) => ({
      ...chat,
      path: `/etcdserverpb.${name}`,
    })),
  ];
}

async function serve(context: TestContext) {
  const witness = new Witness();
  const transport = createHttp2Transport(
    { ...TRANSPORT_OPTIONS, limits: { resetBurst: 100, prefaceTimeoutMs: 1000 } },
    [...testMethods(witness), ...etcdMethods(witness)],
    { logger: strictLogger },
  );
  const server = createServer({ noDelay: true }, (socket) => transport.accept(socket));
  const port = await listenFor(transport, context, server);
  const connections = (): Promise<number> =>
    new Promise((resolve) => server.getConnections((_error, count) => resolve(count)));
  return { port, witness, connections };
}

const sessions = readSessions();

/** The bytes of one client's run. */
function bytesOf(dice: Dice): Buffer {
  if (dice.once(2)) return mutated(dice, [preface(dice), ...changedSession(dice, sessions)]);
  const settings = dice.once(30) ? [] : [frame(FrameType.settings, 0, 0, randomSettings(dice))];
  return mutated(dice, [preface(dice), ...settings, ...randomFrames(dice)]);
}

function preface(dice: Dice): Buffer {
  return dice.once(50) ? dice.bytes(dice.below(30)) : CLIENT_PREFACE;
}

/** Flips, removes, doubles or cuts off bytes, in a third of the cases. */
function mutated(dice: Dice, frames: readonly Buffer[]): Buffer {
  let bytes = Buffer.concat(frames);
  const rounds = dice.once(3) ? 1 + dice.below(4) : 0;
  for (let round = 0; round < rounds; round++) {
    const at =
      CLIENT_PREFACE.length + dice.below(Math.max(1, bytes.length - CLIENT_PREFACE.length));
    const length = 1 + dice.below(8);
    switch (dice.below(4)) {
      case 0:
        if (at < bytes.length) bytes[at] = (bytes[at] ?? 0) ^ (1 << dice.below(8));
        break;
      case 1:
        bytes = Buffer.concat([bytes.subarray(0, at), bytes.subarray(at + length)]);
        break;
      case 2:
        bytes = Buffer.concat([bytes.subarray(0, at + length), bytes.subarray(at)]);
        break;
      default:
        bytes = bytes.subarray(0, at);
    }
  }
  return bytes;
}

/** One client: sends its bytes in pieces, reads or does not, and hangs up in one way or another. */
function live(port: number, dice: Dice): Promise<void> {
  return new Promise((resolve) => {
    const bytes = bytesOf(dice);
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    const reads = !dice.once(8);
    if (reads) socket.resume();
    socket.on('error', () => {});
    socket.on('close', () => resolve());
    const pieceBytes = dice.oneOf([1_000_000, 1_000_000, 1000, 100, 7]);
    const cuts: Buffer[] = [];
    for (let at = 0; at < bytes.length;) {
      const end = at + 1 + (pieceBytes < 1000 ? pieceBytes : dice.below(pieceBytes));
      cuts.push(bytes.subarray(at, end));
      at = end;
    }
    const pauses = dice.once(2);
    const hangUpMs = dice.below(15);
    const isPolite = dice.once(2);
    const hangUp = (): void => {
      if (isPolite && reads) socket.end();
      else socket.destroy();
    };
    const send = async (): Promise<void> => {
      for (const [index, piece] of cuts.entries()) {
        if (socket.destroyed) return;
        socket.write(piece);
        // So that the server reads pieces, not what the system has put together again.
        if (pauses && index % 16 === 0) await new Promise(setImmediate);
      }
      setTimeout(hangUp, hangUpMs);
      // A server that does not hang up in turn is not what is looked for here.
      if (socket.destroyed) return;
      const timer = setTimeout(() => socket.destroy(), 2000).unref();
      socket.once('close', () => clearTimeout(timer));
    };
    socket.on('connect', () => void send());
  });
}

/** A client that does nothing wrong, on one connection through the whole run. */
class Neighbour {
  readonly #client: GrpcClient;
  readonly #stream;
  answers = 0;

  constructor(port: number) {
    this.#client = new GrpcClient(`127.0.0.1:${port}`);
    this.#stream = this.#client.bidirectional('test.Echo/Chat');
  }

  /** Asks, on a call of its own and on a stream that stays open. */
  async ask(): Promise<void> {
    const body = Buffer.from(`well? ${this.answers}`);
    const options = { timeoutMs: PATIENCE_MS };
    assert.deepEqual(await this.#client.unary('test.Echo/Echo', body, options), body);
    this.#stream.received.length = 0;
    this.#stream.send(body);
    assert.ok(await this.#stream.until(() => this.#stream.received.length > 0, PATIENCE_MS));
    assert.deepEqual(this.#stream.received[0], body);
    this.answers += 1;
  }

  close(): void {
    this.#stream.cancel();
    this.#client.close();
  }
}

/** Answers what is late, and forgets what the handlers keep for tests. */
function settle(witness: Witness): void {
  witness.messages.length = 0;
  witness.calls.length = 0;
  for (const answer of witness.late.splice(0)) answer(Buffer.from('late'));
}

describe('random and changed frames', () => {
  it(`neither crash, hang nor swell the server (seed ${seed})`, async (context) => {
    const { port, witness, connections } = await serve(context);
    const neighbour = new Neighbour(port);
    context.after(() => neighbour.close());
    let lives = 0;
    const heldAfter = async (count: number): Promise<Census> => {
      const clients = async (): Promise<void> => {
        while (lives < count) {
          // Each run has a seed of its own, so that what happens beside it does not change it.
          await live(port, new Dice(seed + lives++));
          if (lives % 100 === 0) settle(witness);
        }
      };
      const neighbours = async (): Promise<void> => {
        for (; lives < count; await sleep(5)) await neighbour.ask();
      };
      await Promise.all([neighbours(), ...Array.from({ length: CLIENTS_AT_ONCE }, clients)]);
      // The neighbour's connection and stream stay open.
      await waitUntil('the end of all connections', async () => (await connections()) === 1);
      settle(witness);
      await waitUntil('the end of all streams', () => witness.opened - witness.closed === 1);
      return takeCensus();
    };
    const first = await heldAfter(SETTLED_AFTER);
    let last = await heldAfter(CONNECTIONS);
    const story = (): string => `from ${JSON.stringify(first)} to ${JSON.stringify(last)}`;
    // Timers hold on to the last connections for a moment.
    await waitUntil(
      () => `less growth than ${story()}`,
      () => {
        last = takeCensus();
        return last.objects < first.objects + 3000 && last.bufferBytes < first.bufferBytes + 16e6;
      },
    );
    context.diagnostic(`${neighbour.answers} answers beside them; ${story()}`);
  });
});
