/**
 * To its sender, a slow link looks like a socket that takes nothing. Here the peer reads nothing, and the tests fire the
 * sockets' timers themselves.
 */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import {
  ClientRequest,
  createServer,
  type IncomingMessage,
  request,
  type ServerResponse,
} from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { describe, type TestContext, test } from 'node:test';
import { AppendStreamEncoder } from '../../src/peer/append-stream.js';
import { introduction } from '../../src/peer/headers.js';
import { LINK_HEARTBEAT } from '../../src/peer/link-heartbeat.js';
import { encodeMessage } from '../../src/peer/message-encoder.js';
import { encodeMessageFrame, MessageStreamDecoder } from '../../src/peer/message-stream.js';
import { toSettings } from '../../src/peer/options.js';
import { createMessage, type Message, MessageType } from '../../src/raft/index.js';
import { ManualClock } from '../support/manual-clock.js';
import { until } from '../support/wait.js';
import {
  append,
  CLUSTER_ID,
  heartbeat,
  snapshotMessage,
  TestMember,
} from './support/test-member.js';

const LOCAL = 0xa00n;
const PEER = 0xb00n;
const NEVER_MS = 1e9;
/** More than the kernel's buffers take. */
const LARGE = Buffer.alloc(16 << 20);
const HEADERS = {
  ...introduction(
    toSettings({ memberId: PEER, clusterId: CLUSTER_ID, peerUrls: [], electionTimeoutMs: 1 }),
  ),
  'X-Raft-To': 'a00',
};

/** A member, and a made-up peer that leaves its requests unread. */
class Link {
  readonly clock: ManualClock;
  readonly member: TestMember;
  readonly responses: ServerResponse[] = [];
  /** The member's requests. */
  readonly requests: ClientRequest[] = [];
  #accepted: Socket | undefined;

  static async start(t: TestContext): Promise<Link> {
    const clock = new ManualClock();
    const limits = {
      ioTimeoutMs: NEVER_MS,
      snapshotIdleTimeoutMs: NEVER_MS,
      probeIntervalMs: NEVER_MS,
    };
    const link = new Link(await TestMember.start(LOCAL, t, limits, clock), clock);
    // Each request gets a timeout when it is opened.
    const { prototype } = ClientRequest;
    const limit = prototype.setTimeout;
    t.mock.method(prototype, 'setTimeout', function (this: ClientRequest, idleMs: number) {
      const isOwn = this.getHeader('x-server-from') === 'a00';
      if (isOwn && !link.requests.includes(this)) link.requests.push(this);
      return limit.call(this, idleMs);
    });
    observe<{ socket: Socket }>(t, 'net.server.socket', ({ socket }) => {
      link.#accepted = socket;
    });
    const server = createServer((_, response) => link.responses.push(response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close().closeAllConnections());
    link.member.transport.addPeer(PEER, [
      `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    ]);
    await until(() => link.responses.length === 2);
    return link;
  }

  constructor(member: TestMember, clock: ManualClock) {
    this.member = member;
    this.clock = clock;
  }

  /** The peer opens a stream. `socket` is the member's end. */
  async openStream(): Promise<{ body: IncomingMessage; socket: Socket }> {
    const url = `${this.member.url}/raft/stream/message/b00`;
    const opened = request(url, { headers: HEADERS, agent: false }).on('error', () => {});
    const [body] = await once(opened.end(), 'response');
    return { body, socket: this.#accepted as Socket };
  }

  /** The member's end of its first POST. */
  async postingSocket(): Promise<Socket> {
    await until(() => this.responses.length > 2);
    return this.requests[2]?.socket as Socket;
  }

  async hear(way: 'stream' | 'POST', message: Message = heartbeat(PEER, LOCAL, 1)): Promise<void> {
    const count = this.member.received.length;
    if (way === 'POST') {
      request(`${this.member.url}/raft`, { method: 'POST', headers: HEADERS, agent: false })
        .on('error', () => {})
        .end(encodeMessage(message));
    } else {
      const stream = this.responses.find(({ req }) => req.url?.includes('/message/'));
      if (stream?.headersSent === false) stream.writeHead(200, HEADERS);
      stream?.write(encodeMessageFrame(message));
    }
    await until(() => {
      this.clock.runImmediates();
      return this.member.received.length > count;
    });
  }
}

function observe<Event>(t: TestContext, channel: string, take: (event: Event) => void): void {
  const listener = (event: unknown): void => take(event as Event);
  subscribe(channel, listener);
  t.after(() => unsubscribe(channel, listener));
}

function timeOut(socket: Socket): string {
  socket.setTimeout(0).emit('timeout');
  if (socket.destroyed) return 'given up';
  return socket.timeout === 0 ? 'waits for ever' : 'waits';
}

const TRANSFERS = {
  async 'a full stream'(link: Link): Promise<Socket> {
    const { socket } = await link.openStream();
    link.member.transport.send([append(LOCAL, PEER, 1, LARGE)]);
    return socket;
  },
  'a large POST'(link: Link): Promise<Socket> {
    link.member.transport.send([append(LOCAL, PEER, 1, LARGE)]);
    return link.postingSocket();
  },
  'a snapshot'(link: Link): Promise<Socket> {
    async function* database(): AsyncGenerator<Buffer> {
      yield LARGE;
    }
    const message = snapshotMessage(LOCAL, PEER, 1);
    link.member.transport.sendSnapshot({ message, database: database(), closed: () => {} });
    return link.postingSocket();
  },
  'a small POST'(link: Link): Promise<Socket> {
    link.member.transport.send([heartbeat(LOCAL, PEER, 1)]);
    return link.postingSocket();
  },
};

describe('without visible progress', () => {
  for (const name of ['a full stream', 'a large POST', 'a snapshot'] as const) {
    test(`${name} goes on until its member falls silent`, async (t) => {
      const link = await Link.start(t);
      const socket = await TRANSFERS[name](link);
      const outcomes: string[] = [];
      for (const way of ['stream', 'POST'] as const) {
        await link.hear(way);
        outcomes.push(timeOut(socket));
        link.clock.advance(10_000);
      }
      assert.deepEqual([...outcomes, timeOut(socket)], ['waits', 'waits', 'given up']);
    });
  }

  const limits = [
    ['a small POST', 5000],
    ['a large POST', LARGE.length],
    ['a snapshot', 300_000],
  ] as const;
  for (const [name, limitMs] of limits) {
    test(`${name} is given up in the end, even if its member is heard`, async (t) => {
      const link = await Link.start(t);
      const socket = await TRANSFERS[name](link);
      link.clock.advance(limitMs);
      await link.hear('stream');
      assert.equal(timeOut(socket), 'given up');
    });
  }
});

describe('partialBytes', () => {
  const message = append(PEER, LOCAL, 1, LARGE.subarray(0, 3000));
  const partialBytes = (link: Link) => link.member.transport.statistics(PEER)?.partialBytes;

  async function sendInTwoParts(link: Link, output: Writable, bytes: Buffer): Promise<void> {
    output.write(bytes.subarray(0, 1000));
    await until(() => partialBytes(link) === 1000);
    output.write(bytes.subarray(1000));
    await until(() => {
      link.clock.runImmediates();
      return link.member.received.length === 1;
    });
  }

  const frames = {
    message: encodeMessageFrame(message),
    msgapp: new AppendStreamEncoder().encode(message),
  };
  for (const [kind, frame] of Object.entries(frames)) {
    test(`counts all but the last part of a frame in the ${kind} stream`, async (t) => {
      const link = await Link.start(t);
      const stream = link.responses.find(({ req }) => req.url?.includes(`/${kind}/`));
      assert.ok(stream !== undefined);
      await sendInTwoParts(link, stream.writeHead(200, HEADERS), frame);
      assert.equal(partialBytes(link), 1000);
    });
  }

  test('counts all but the last part of a posted message', async (t) => {
    const link = await Link.start(t);
    const body = encodeMessage(message);
    const headers = { ...HEADERS, 'Content-Length': body.length };
    const post = request(`${link.member.url}/raft`, { method: 'POST', headers, agent: false });
    await sendInTwoParts(
      link,
      post.on('error', () => {}),
      body,
    );
    assert.equal(partialBytes(link), 1000);
  });

  test('counts no complete messages and no keep-alives', async (t) => {
    const link = await Link.start(t);
    await link.hear('POST');
    await link.hear('stream');
    link.responses
      .find(({ headersSent }) => headersSent)
      ?.write(encodeMessageFrame(LINK_HEARTBEAT));
    await link.hear('stream');
    assert.equal(partialBytes(link), 0);
  });
});

describe('an append that Raft repeats', () => {
  const probe = append(LOCAL, PEER, 7, LARGE.subarray(0, 100_000));

  /** Opens a stream. The returned function sends messages, and counts the entries that arrive in each. */
  async function streamOf(link: Link): Promise<(...messages: Message[]) => Promise<number[]>> {
    const decoder = new MessageStreamDecoder();
    const arrived: Message[] = [];
    (await link.openStream()).body.on('data', (chunk: Buffer) => decoder.push(chunk, arrived));
    return async (...messages) => {
      link.member.transport.send(messages);
      await until(() => arrived.length === messages.length);
      return arrived.splice(0).map(({ entries }) => entries.length);
    };
  }

  test('has entries again only after an answer, on a new stream, or in a new term', async (t) => {
    const link = await Link.start(t);
    const send = await streamOf(link);
    const answer = { from: PEER, to: LOCAL, term: 3 };
    assert.deepEqual(await send(probe, probe), [1, 0]);
    await link.hear('stream', createMessage({ ...answer, type: MessageType.heartbeatResponse }));
    assert.deepEqual(await send(probe), [0]);
    await link.hear('stream', createMessage({ ...answer, type: MessageType.appendResponse }));
    assert.deepEqual(await send(probe, probe), [1, 0]);
    const sendAnew = await streamOf(link);
    assert.deepEqual(await sendAnew(probe, { ...probe, term: 4 }), [1, 1]);
  });

  test('is posted again only after its POST has ended', async (t) => {
    const link = await Link.start(t);
    const { transport } = link.member;
    const postCount = (): number => link.requests.filter(({ method }) => method === 'POST').length;
    transport.send([probe, probe, probe]);
    assert.equal(postCount(), 1);
    timeOut(await link.postingSocket());
    await until(() => transport.statistics(PEER)?.sentFailures === 1);
    transport.send([probe]);
    assert.equal(postCount(), 2);
  });
});
