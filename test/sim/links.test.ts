/** The simulated links, between two transports without members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import type { PeerHandlers } from '../../src/peer/options.js';
import { parsePeerUrl } from '../../src/peer/peer-url.js';
import { createMessage, EntryType, MessageType } from '../../src/raft/index.js';
import { Dice } from '../support/dice.js';
import { Life } from './life.js';
import { SimNetwork } from './network.js';
import { ProcessNetwork } from './process-network.js';
import { Scheduler } from './scheduler.js';

const [SMALL, LARGE] = [400, 4000];

async function connected() {
  const scheduler = new Scheduler();
  const network = new SimNetwork(new Dice(1), scheduler);
  const endAt = (host: string, id: bigint, otherHost: string, otherId: bigint) => {
    const clock = new Life({ rate: 1, unixOriginMs: 0 }, scheduler);
    const process = new ProcessNetwork(host, network, clock);
    /** The index of each message that has arrived, and each report. */
    const events: (number | string)[] = [];
    const handlers: PeerHandlers = {
      receive: (messages) => events.push(...messages.map(({ index }) => index)),
      reportUnreachable: () => events.push('unreachable'),
      streamReopened: () => events.push('reopened'),
      saveSnapshot: async () => {},
      isRemoved: () => false,
      reportSnapshot() {},
      removedFromCluster() {},
    };
    const transport = process.createTransport(
      { memberId: id, clusterId: 1n, peerUrls: [], electionTimeoutMs: 1000 },
      { handlers, clock, logger: silentLogger },
    );
    const url = `http://${otherHost}:2380`;
    transport.addPeer(otherId, [url]);
    process.serve((request, response) => response.end(Buffer.alloc(Number(request.url?.slice(1)))));
    return {
      events,
      life: clock,
      statistics: () => transport.statistics(otherId) ?? assert.fail(),
      isActive: () => transport.activeSinceMs(otherId) !== undefined,
      send(type: MessageType, index: number, sizeBytes: number) {
        const entries = [{ type: EntryType.normal, term: 1, index, data: Buffer.alloc(sizeBytes) }];
        transport.send([createMessage({ type, from: id, to: otherId, index, entries })]);
      },
      async ask(questionBytes: number, answerBytes: number) {
        const request = {
          url: parsePeerUrl(url),
          method: 'POST',
          path: `/${answerBytes}`,
        } as const;
        const isAnswered = process
          .createRequests({ clock })
          .exchange(
            { ...request, headers: {}, reuseConnection: false },
            { connectMs: 1000, idleMs: 1000 },
            Buffer.alloc(questionBytes),
          )
          .then(
            () => true,
            () => false,
          );
        await scheduler.run(1001);
        return await isAnswered;
      },
    };
  };
  const [a, b] = [endAt('a', 1n, 'b', 2n), endAt('b', 2n, 'a', 1n)];
  await scheduler.run(200);
  return { scheduler, network, a, b };
}

test('a lost large message blocks its connection until the reader dials again', async () => {
  const { scheduler, network, a, b } = await connected();
  network.loseLarge('a', 'b');
  a.send(MessageType.append, 1, LARGE);
  a.send(MessageType.append, 2, SMALL);
  a.send(MessageType.heartbeat, 3, SMALL);
  b.send(MessageType.append, 4, LARGE);
  await scheduler.run(4900);
  assert.deepEqual([a.events, b.events], [[4], [3]]);
  await scheduler.run(300);
  a.send(MessageType.append, 5, SMALL);
  await scheduler.run(10);
  assert.deepEqual(a.events, [4, 'unreachable']);
  assert.deepEqual(b.events, [3, 'reopened', 5]);
  assert.ok(a.isActive() && b.isActive());
});

test('blocked messages arrive late if the link heals in time', async () => {
  const { scheduler, network, a, b } = await connected();
  network.loseLarge('a', 'b');
  assert.equal(network.isWhole, false);
  a.send(MessageType.append, 1, LARGE);
  a.send(MessageType.append, 2, SMALL);
  await scheduler.run(2000);
  network.healAll();
  await scheduler.run(300);
  assert.deepEqual([a.events, b.events, network.isWhole], [[], [1, 2], true]);
});

test('a wrong MTU loses large requests and answers, and with TLS all', async () => {
  const { network, a, b } = await connected();
  network.loseLarge('a', 'b');
  assert.deepEqual([await a.ask(SMALL, LARGE), await a.ask(LARGE, SMALL)], [true, false]);
  assert.deepEqual([await b.ask(LARGE, SMALL), await b.ask(SMALL, LARGE)], [true, false]);
  network.loseLarge('a', 'b', { hasTls: true });
  assert.deepEqual([await a.ask(0, 0), await b.ask(0, 0)], [false, false]);
});

test('only the deaf member notices a link that is dead in one direction', async () => {
  const { scheduler, network, a, b } = await connected();
  network.silence('a', 'b');
  a.send(MessageType.heartbeat, 1, 0);
  b.send(MessageType.heartbeat, 2, 0);
  assert.deepEqual([await a.ask(0, 0), await b.ask(0, 0), b.isActive()], [false, false, true]);
  await scheduler.run(10_000);
  assert.deepEqual([a.events, a.isActive(), b.events, b.isActive()], [[2], true, [], false]);
  network.healAll();
  await scheduler.run(300);
  assert.deepEqual([a.events, b.isActive()], [[2, 'unreachable'], true]);
});

test('a silent cut shows after 5 s', async () => {
  const { scheduler, network, a, b } = await connected();
  network.cutSilently('a', 'b');
  a.send(MessageType.heartbeat, 1, 0);
  await scheduler.run(4900);
  assert.deepEqual([a.events, a.isActive(), b.isActive()], [[], true, true]);
  await scheduler.run(400);
  assert.deepEqual([a.events, a.isActive(), b.isActive()], [['unreachable'], false, false]);
});

test('on a slow link, heartbeats pass and the receiver sees a large message grow', async () => {
  const { scheduler, network, a, b } = await connected();
  network.throttle('a', 'b', 10);
  a.send(MessageType.append, 1, 30_000);
  a.send(MessageType.heartbeat, 2, SMALL);
  for (const partialBytes of [10_000, 20_000, 30_000, 0]) {
    await scheduler.run(1000);
    assert.equal(Reflect.get(b.statistics(), 'partialBytes'), partialBytes);
  }
  assert.deepEqual(b.events, [2, 1]);
});

test('a distant link delays each message by the same time', async () => {
  const { scheduler, network, a, b } = await connected();
  network.delay('a', 'b', 300);
  for (const index of [1, 2, 3]) a.send(MessageType.append, index, LARGE);
  await scheduler.run(290);
  assert.deepEqual(b.events, []);
  await scheduler.run(20);
  assert.deepEqual(b.events, [1, 2, 3]);
  assert.equal(await a.ask(0, 0), true);
  network.delay('b', 'a', 800);
  assert.equal(await a.ask(0, 0), false);
});

test('lost packets stall a stream, and only a long stall loses messages', async () => {
  const { scheduler, network, a, b } = await connected();
  const indexes = Array.from({ length: 50 }, (_, index) => index);
  network.losePackets('a', 'b', 10);
  for (const index of indexes) a.send(MessageType.append, index, LARGE);
  await scheduler.run(100);
  assert.ok(b.events.length < indexes.length);
  await scheduler.run(4000);
  assert.deepEqual(b.events.splice(0), indexes);
  network.losePackets('a', 'b', 100);
  a.send(MessageType.append, 50, SMALL);
  await scheduler.run(5300);
  assert.deepEqual([a.events, b.events], [['unreachable'], ['reopened']]);
});

test('a link that refuses new connections carries streams, and requests from its other end', async () => {
  const { network, a, b } = await connected();
  network.refuseNew('a', 'b');
  a.send(MessageType.append, 1, LARGE);
  assert.deepEqual([await a.ask(0, 0), await b.ask(0, 0), b.events], [false, true, [1]]);
  network.heal('a', 'b');
  assert.deepEqual([await a.ask(0, 0), network.isWhole], [true, true]);
});

test('a stalled process answers late, and loses its streams after 5 s', async () => {
  const { scheduler, network, a, b } = await connected();
  const stall = (durationMs: number): void => {
    network.setStalled('b', true);
    b.life.hold();
    scheduler.after(durationMs, () => {
      network.setStalled('b', false);
      b.life.goOn();
    });
  };
  stall(500);
  assert.equal(await a.ask(0, 0), true);
  stall(6000);
  await scheduler.run(5200);
  assert.equal(a.isActive(), false);
  await scheduler.run(1000);
  assert.deepEqual([a.isActive(), a.events], [true, ['reopened']]);
});
