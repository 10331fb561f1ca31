import assert from 'node:assert/strict';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import {
  type WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../src/proto/wire.js';
import { WatchProxy } from '../../src/proxy/grpc/watch/watch-proxy.js';
import { bytesOf } from '../../src/transport/index.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

/** The member's end of a stream: the test answers. */
class MemberStream extends Duplex {
  isCancelled = false;
  /** What the proxy has asked for. */
  readonly requests: WatchRequest[] = [];
  readonly serialize = (bytes: Buffer): Buffer => bytes;
  readonly deserialize = this.serialize;

  constructor() {
    super({ objectMode: true, read() {} });
  }

  override _write(request: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.requests.push(WatchRequest.decode(request));
    done();
  }

  cancel(): void {
    this.isCancelled = true;
  }

  getPeer(): string {
    return '';
  }

  getAuthContext(): null {
    return null;
  }

  async respond(revision: number, response: Init<WatchResponse> = {}): Promise<void> {
    this.push(WatchResponse.encode({ header: { revision }, ...response }));
    await turns(2);
  }

  async created(revision: number): Promise<void> {
    await this.respond(revision, { created: true });
  }

  async progress(revision: number): Promise<void> {
    await this.respond(revision, { watchId: -1n });
  }

  async event(modRevision: number): Promise<void> {
    await this.respond(modRevision, { events: [{ kv: { key: Buffer.from('k'), modRevision } }] });
  }
}

/** A proxy, the streams that it has opened at members, and clients whose responses are one line each. */
function start() {
  const streams: MemberStream[] = [];
  const stream = async (): Promise<MemberStream> => {
    const opened = new MemberStream();
    streams.push(opened);
    return opened;
  };
  const clock = new ManualClock();
  const proxy = new WatchProxy({ upstream: { endpoints: [], stream }, clock }, undefined);
  const connect = () => {
    const lines: string[] = [];
    const client = { lines, isReading: true };
    const method = proxy.method();
    if (method.kind === 'unary') throw new Error('no stream');
    const receiver = method.open({
      metadata: () => undefined,
      setPaused() {},
      end: (error) => void lines.push(`end: ${error?.message}`),
      write: (message) => {
        lines.push(describe(WatchResponse.decode(bytesOf(message))));
        return client.isReading;
      },
    });
    const send = async (request: Init<WatchRequest>): Promise<void> => {
      receiver.message(WatchRequest.encode(request));
      await turns(2);
    };
    return Object.assign(client, {
      watch: (key: string, more: Init<WatchCreateRequest> = {}) =>
        send({ createRequest: { key: Buffer.from(key), ...more } }),
      cancel: (watchId: bigint) => send({ cancelRequest: { watchId } }),
      requestProgress: () => send({ progressRequest: {} }),
      /** Makes space for one response. */
      readOne: () => receiver.drained(),
      readOn: () => {
        client.isReading = true;
        receiver.drained();
      },
    });
  };
  const streamAt = (index: number): MemberStream => {
    const opened = streams[index];
    if (opened === undefined) throw new Error(`the proxy has opened ${streams.length} streams`);
    return opened;
  };
  return { proxy, clock, connect, streamAt };
}

function describe({ header, watchId, created, canceled, events }: WatchResponse): string {
  const what = canceled ? 'canceled' : created ? 'created' : 'progress';
  const revisions = events.map(({ kv }) => kv?.modRevision);
  return `${watchId}: ${revisions.length > 0 ? revisions : `${what} ${header?.revision}`}`;
}

test('progress waits for the events of a watch that begins after it was asked for', async () => {
  const { connect, streamAt } = start();
  const client = connect();
  await client.watch('a');
  await streamAt(0).created(50);
  await client.requestProgress();
  await client.watch('b', { startRevision: 10 });
  await streamAt(1).created(50);
  await streamAt(0).progress(50);
  await streamAt(1).event(20);
  await streamAt(1).progress(51);
  assert.deepEqual(client.lines, ['0: created 50', '1: created 50', '1: 20', '-1: progress 50']);
});

test('progress waits for a watch that has to catch up though its member has answered', async () => {
  const { connect, streamAt } = start();
  const [client, other] = [connect(), connect()];
  for (const [index, key] of ['a', 'b'].entries()) {
    await client.watch(key);
    await streamAt(index).created(1);
  }
  // Without it, nobody would read from the member.
  await other.watch('a');
  await streamAt(2).created(1);
  await client.requestProgress();
  client.isReading = false;
  // More than the proxy keeps.
  await Promise.all(Array.from({ length: 1100 }, (_, index) => streamAt(0).event(index + 2)));
  await streamAt(0).progress(1200);
  client.readOn();
  await turns(2);
  await streamAt(3).created(1200);
  await streamAt(1).progress(1200);
  await streamAt(3).event(3);
  await streamAt(3).progress(1200);
  const last = ['0: 2', '0: 3', '-1: progress 1200'];
  assert.deepEqual(client.lines, ['0: created 1', '1: created 1', ...last]);
});

test('who is up to date does not wait for those who begin in the past, nor end with them', async () => {
  const { connect, streamAt } = start();
  const [live, old] = [connect(), connect()];
  await live.watch('a');
  await streamAt(0).created(30);
  await old.watch('a', { startRevision: 10 });
  await streamAt(1).created(50);
  await streamAt(0).event(51);
  await streamAt(1).respond(52, { canceled: true, compactRevision: 40 });
  assert.deepEqual(live.lines, ['0: created 30', '0: 51']);
  assert.deepEqual(old.lines, ['0: created 50', '0: canceled 52']);
});

test('who begins in the past shares a watch with the others as soon as nothing is missing', async () => {
  const { proxy, clock, connect, streamAt } = start();
  const [live, old] = [connect(), connect()];
  await live.watch('a');
  await streamAt(0).created(30);
  await old.watch('a', { startRevision: 10 });
  await streamAt(1).created(50);
  await streamAt(1).event(20);
  assert.deepEqual(proxy.counts, { watches: 2, feeds: 2 });
  clock.advance(1000);
  await streamAt(1).progress(50);
  assert.deepEqual(proxy.counts, { watches: 2, feeds: 1 });
  assert.ok(streamAt(0).isCancelled);
  await streamAt(1).event(51);
  assert.deepEqual([live.lines.at(-1), old.lines.at(-1)], ['0: 51', '0: 51']);
});

test('a watch that a healthy member serves stays there until the shared one is known to be alive', async () => {
  const { proxy, clock, connect, streamAt } = start();
  const [early, late] = [connect(), connect()];
  await early.watch('a');
  await streamAt(0).created(30);
  await late.watch('a');
  await streamAt(1).created(50);
  clock.advance(0);
  assert.ok(!streamAt(1).isCancelled);
  assert.ok(streamAt(0).requests.at(-1)?.progressRequest);
  await streamAt(0).progress(50);
  assert.ok(streamAt(1).isCancelled);
  assert.deepEqual(proxy.counts, { watches: 2, feeds: 1 });
});

test('new watches are shared, even if the member of an old one does not answer', async () => {
  const { proxy, clock, connect, streamAt } = start();
  for (const [index, revision] of [30, 50, 60].entries()) {
    await connect().watch('a');
    await streamAt(index).created(revision);
  }
  clock.advance(1000);
  await streamAt(1).progress(60);
  assert.deepEqual(proxy.counts, { watches: 3, feeds: 2 });
  assert.ok(!streamAt(0).isCancelled);
});

test('who knows that nothing has happened needs no compacted revisions after a restart', async () => {
  const { proxy, clock, connect, streamAt } = start();
  const client = connect();
  await client.watch('a');
  await streamAt(0).created(100);
  await client.requestProgress();
  await streamAt(0).progress(1000);
  streamAt(0).push(null);
  await turns(2);
  clock.advance(0);
  await turns(2);
  await streamAt(1).created(1100);
  await streamAt(1).respond(0, { canceled: true, compactRevision: 900 });
  await streamAt(2).created(1100);
  const starts = [0, 1, 2].map((index) => streamAt(index).requests[0]?.createRequest);
  assert.deepEqual(
    starts.map((request) => request?.startRevision),
    [0, 101, 1001],
  );
  assert.deepEqual(client.lines, ['0: created 100', '-1: progress 1000']);
  assert.deepEqual(proxy.counts, { watches: 1, feeds: 1 });
});

test('progress is not older than the events that the client already has', async () => {
  const { connect, streamAt } = start();
  const client = connect();
  for (const [index, key] of ['a', 'b'].entries()) {
    await client.watch(key);
    await streamAt(index).created(50);
  }
  await client.requestProgress();
  await streamAt(0).progress(50);
  await streamAt(1).event(51);
  await streamAt(1).progress(51);
  // Clients would take a common answer of 50 for both, and get event 51 again when they reconnect.
  assert.deepEqual(client.lines.slice(2), ['1: 51', '0: progress 50', '1: progress 51']);
});

test('a watch that is cancelled while its feed ends is not cancelled twice', async () => {
  const { proxy, connect, streamAt } = start();
  const client = connect();
  await client.watch('a');
  await streamAt(0).created(30);
  await client.watch('a', { startRevision: 20 });
  // The first watch moves to the feed of the second one, for whose creation its cancellation waits.
  await streamAt(0).respond(31, { canceled: true, compactRevision: 10 });
  await client.cancel(0n);
  await streamAt(1).respond(32, { created: true, canceled: true, cancelReason: 'denied' });
  assert.deepEqual(client.lines, ['0: created 30', '-1: canceled 32', '0: canceled 0']);
  assert.deepEqual(proxy.counts, { watches: 0, feeds: 0 });
});

test('progress does not wait for watches that have ended', async () => {
  const { connect, streamAt } = start();
  const client = connect();
  for (const [index, key] of ['a', 'b', 'c'].entries()) {
    await client.watch(key);
    await streamAt(index).created(50);
  }
  await client.requestProgress();
  await streamAt(0).progress(50);
  await client.cancel(1n);
  await streamAt(2).respond(50, { canceled: true, cancelReason: 'no permission' });
  const ends = ['1: canceled 50', '2: canceled 50'];
  assert.deepEqual(client.lines.slice(3), [...ends, '-1: progress 50']);
});

test('the watches of a slow client take turns, however far one of them is behind', async () => {
  const { connect, streamAt } = start();
  const client = connect();
  for (const [index, key] of ['busy', 'quiet'].entries()) {
    await client.watch(key);
    await streamAt(index).created(1);
  }
  // Two more clients watch the same keys, so the proxy keeps reading from the member while the first one does not read.
  for (const [index, key] of ['busy', 'quiet'].entries()) {
    await connect().watch(key);
    await streamAt(2 + index).created(1);
  }
  client.isReading = false;
  for (const revision of [2, 3, 4, 5]) await streamAt(0).event(revision);
  await streamAt(1).event(6);
  for (let count = 0; count < 4; count++) client.readOne();
  assert.deepEqual(client.lines.slice(2), ['0: 2', '0: 3', '1: 6', '0: 4', '0: 5']);
});
