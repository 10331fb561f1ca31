/** Connections that pass nothing and never end, while their member is heard on others. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, get, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, type TestContext, test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { NodePeerConnector } from '../../src/peer/connector.js';
import { introduction } from '../../src/peer/headers.js';
import { ClusterQueries, HttpPeerNetwork } from '../../src/peer/index.js';
import { encodeMessage } from '../../src/peer/message-encoder.js';
import { toSettings } from '../../src/peer/options.js';
import { createMessage, type Message, MessageType } from '../../src/raft/index.js';
import { ManualClock } from '../support/manual-clock.js';
import { needsLinux } from '../support/platforms.js';
import { until } from '../support/wait.js';
import { TcpProxy } from './support/tcp-proxy.js';
import {
  append,
  CLUSTER_ID,
  heartbeat,
  snapshotMessage,
  TestMember,
} from './support/test-member.js';

const A = 0xa00n;
const B = 0xb00n;
const C = 0xc00n;
const NEVER_MS = 1e9;
/** Without feedback, it is waited for longer than any test runs. */
const LARGE = Buffer.alloc(4 << 20);

/** Two members, each behind a proxy. Neither probes, so only feedback can help. */
async function pair(t: TestContext) {
  const options = { ioTimeoutMs: 1000, snapshotIdleTimeoutMs: 1000, probeIntervalMs: NEVER_MS };
  const a = await TestMember.start(A, t, options);
  const b = await TestMember.start(B, t, options);
  const toA = await TcpProxy.start(a.port, t);
  const toB = await TcpProxy.start(b.port, t);
  a.transport.addPeer(B, [toB.url]);
  b.transport.addPeer(A, [toA.url]);
  await until(() => openedStreams(a) >= 4 && openedStreams(b) >= 4);
  return { a, b, toA, toB };
}

const openedStreams = ({ log }: TestMember): number =>
  log.filter(({ message }) => message.startsWith('established')).length;
const isAttached = (at: TestMember, id: bigint) => at.transport.statistics(id)?.isAttached === true;

/** Repeats `message`, as Raft would, until it arrives. */
async function untilDelivered(from: TestMember, to: TestMember, message: Message): Promise<void> {
  await until(() => {
    from.transport.send([message]);
    return to.received.some(
      ({ type, commit }) => type === message.type && commit === message.commit,
    );
  });
}

describe('a stream that its reader has given up', { concurrency: true }, () => {
  const faults: Record<string, (toA: TcpProxy) => void> = {
    'no connection to its writer passes anything': (toA) => toA.block(),
    'only message streams are dead': (toA) => toA.block(/message/),
    'only append streams are dead': (toA) => toA.block(/msgapp/),
  };
  for (const [name, begin] of Object.entries(faults)) {
    test(`is bypassed, and Raft learns of the loss, if ${name}`, async (t) => {
      const { a, b, toA } = await pair(t);
      begin(toA);
      await untilDelivered(a, b, heartbeat(A, B, 1));
      await untilDelivered(a, b, append(A, B, 2));
      await untilDelivered(b, a, heartbeat(B, A, 3));
      assert.ok(a.unreachable.includes(B));
    });
  }

  test('is bypassed before there is anything to send', async (t) => {
    const { a, b, toA } = await pair(t);
    toA.block();
    await until(() => !isAttached(a, B));
    a.transport.send([heartbeat(A, B, 1)]);
    await until(() => b.received.length === 1);
  });

  test('is not replaced by new streams that pass nothing either', async (t) => {
    const { a, b, toA } = await pair(t);
    toA.hold('toClient');
    // Both streams are opened twice more.
    await until(() => openedStreams(a) >= 8);
    a.transport.send([heartbeat(A, B, 1), append(A, B, 2)]);
    await until(() => b.received.length === 2);
  });

  test('is replaced when the reader gets through again', async (t) => {
    const { a, b, toA, toB } = await pair(t);
    toA.block();
    await until(() => !isAttached(a, B));
    toA.mend();
    await until(() => isAttached(a, B));
    toB.block(/POST/);
    await untilDelivered(a, b, heartbeat(A, B, 1));
  });

  test('is replaced also if no feedback can say so', async (t) => {
    const { a, b, toA, toB } = await pair(t);
    toA.block();
    await until(() => !isAttached(a, B));
    toB.block();
    toA.mend();
    await untilDelivered(a, b, heartbeat(A, B, 1));
  });

  test('leaves the member active where it can be dialed, and inactive where not', async (t) => {
    const { a, b, toA } = await pair(t);
    const sinceMs = a.transport.activeSinceMs(B);
    toA.block();
    await untilDelivered(a, b, heartbeat(A, B, 1));
    const dials = toA.connectionCount;
    toA.breakAll();
    await until(() => toA.connectionCount >= dials + 4);
    await untilDelivered(a, b, heartbeat(A, B, 2));
    assert.notEqual(sinceMs, undefined);
    assert.equal(a.transport.activeSinceMs(B), sinceMs);
    assert.equal(b.transport.activeSinceMs(A), undefined);
    assert.equal(b.transport.statistics(A)?.disconnects, 1);
  });
});

describe('a request whose connection dies', { concurrency: true }, () => {
  test('is reported if it is a snapshot', async (t) => {
    const { a, b, toB } = await pair(t);
    async function* database(): AsyncGenerator<Buffer> {
      yield Buffer.alloc(1000);
      await until(() => b.log.some(({ message }) => message === 'receiving database snapshot'));
      toB.drop(/snapshot/);
      yield Buffer.alloc(1000);
    }
    a.transport.sendSnapshot({
      message: snapshotMessage(A, B, 1),
      database: database(),
      closed() {},
    });
    await until(() => a.snapshotReports.length > 0);
    assert.deepEqual(a.snapshotReports, [{ id: B, succeeded: false }]);
  });

  test('is reported if it is a snapshot that is being stored', async (t) => {
    const { a, b, toB } = await pair(t);
    t.mock.method(b, 'saveSnapshot', async (_: Message, database: AsyncIterable<Buffer>) => {
      for await (const piece of database) b.databases.push(piece);
      toB.drop(/snapshot/);
    });
    async function* database(): AsyncGenerator<Buffer> {
      yield Buffer.alloc(1000);
    }
    a.transport.sendSnapshot({
      message: snapshotMessage(A, B, 1),
      database: database(),
      closed() {},
    });
    await until(() => a.snapshotReports.length > 0);
    assert.deepEqual(a.snapshotReports, [{ id: B, succeeded: false }]);
  });

  test('is repeated if it is a large append', async (t) => {
    const { a, b, toA, toB } = await pair(t);
    toA.cut();
    await until(() => !isAttached(a, B));
    toB.dropAfter(100_000);
    await untilDelivered(a, b, append(A, B, 1, LARGE));
    assert.equal(b.warnings('failed to read Raft message').length, 1);
  });
});

describe('a dead idle connection', () => {
  test('does not hold up a large append', async (t) => {
    const { a, b, toA, toB } = await pair(t);
    toA.cut();
    await until(() => !isAttached(a, B));
    const sentBytes = () => a.transport.statistics(B)?.sentBytes ?? 0;
    const before = sentBytes();
    a.transport.send([append(A, B, 1, Buffer.alloc(1000))]);
    await until(() => sentBytes() > before + 1000);
    toB.drop(/POST/);
    a.transport.send([append(A, B, 2, LARGE)]);
    await until(() => b.received.length === 2);
  });

  test('costs one timeout, however many there are', async (t) => {
    const member = await TestMember.start(B, t);
    const proxy = await TcpProxy.start(member.port, t);
    const connector = new NodePeerConnector();
    t.after(() => connector.close());
    const network = new HttpPeerNetwork(connector);
    const queries = new ClusterQueries({ timeoutMs: 30_000 }, { clock: systemClock, network });
    const request = { method: 'GET', path: '/raft/probing', reuseConnection: true } as const;
    await Promise.all([1, 2, 3].map(() => queries.exchange(proxy.url, request)));
    proxy.drop();
    await assert.rejects(queries.exchange(proxy.url, { ...request, timeoutMs: 50 }));
    assert.equal((await queries.exchange(proxy.url, request)).status, 200);
  });
});

describe('the stream of a member that sends no feedback', () => {
  const PROBE_MS = 4000;
  const HEADERS = {
    ...introduction(
      toSettings({ memberId: B, clusterId: CLUSTER_ID, peerUrls: [], electionTimeoutMs: 1 }),
    ),
    'X-Raft-To': 'a00',
  };

  /** A made-up B has opened a stream at A, and answers A's probes. */
  async function scene(t: TestContext) {
    const clock = new ManualClock();
    const options = {
      ioTimeoutMs: NEVER_MS,
      electionTimeoutMs: NEVER_MS,
      probeIntervalMs: PROBE_MS,
    };
    const a = await TestMember.start(A, t, options, clock);
    const probes: ServerResponse[] = [];
    const server = createServer(({ url }, response) => {
      if (url === '/raft/probing') probes.push(response);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close().closeAllConnections());
    a.transport.addPeer(B, [`http://127.0.0.1:${(server.address() as AddressInfo).port}`]);
    const call = (path: string, headers = {}, localAddress = '127.0.0.1') =>
      once(
        get(a.url + path, { headers, localAddress, agent: false }).on('error', () => {}),
        'response',
      );
    await call('/raft/stream/message/b00', HEADERS);

    /** Lets A probe three times. Returns whether it then uses the stream. */
    async function isUsedAfterProbes(
      meanwhile: () => Promise<unknown>,
      status = 200,
    ): Promise<boolean> {
      for (let count = 0; count < 3; count++) {
        await meanwhile();
        const offset = a.transport.statistics(B)?.clockOffset;
        clock.advance(PROBE_MS);
        await until(() => probes.length > 0);
        const probe = probes.pop()?.writeHead(status, { Connection: 'close' }) ?? assert.fail();
        await once(
          probe.end(`{"Now":"${new Date(clock.unixMs()).toISOString()}"}`).req.socket,
          'close',
        );
        await until(() => status !== 200 || a.transport.statistics(B)?.clockOffset !== offset);
        await call('/other');
      }
      return isAttached(a, B);
    }
    return { a, clock, call, isUsedAfterProbes };
  }
  const nothing = async (): Promise<void> => {};

  test('is used exactly while its probes arrive', async (t) => {
    const { call, isUsedAfterProbes } = await scene(t);
    const probe = () => call('/raft/probing');
    assert.equal(await isUsedAfterProbes(probe), true);
    assert.equal(await isUsedAfterProbes(nothing), false);
    assert.equal(await isUsedAfterProbes(probe), true);
  });

  test('is used if the probes of both fail, as on a slow link', async (t) => {
    const { isUsedAfterProbes } = await scene(t);
    assert.equal(await isUsedAfterProbes(nothing, 504), true);
  });

  test('is used while it answers the heartbeats in it', async (t) => {
    const { a, clock, isUsedAfterProbes } = await scene(t);
    const body = encodeMessage(
      createMessage({ type: MessageType.heartbeatResponse, from: B, to: A }),
    );
    const answer = async (): Promise<void> => {
      await fetch(`${a.url}/raft`, { method: 'POST', headers: HEADERS, body });
      clock.runImmediates();
    };
    assert.equal(await isUsedAfterProbes(answer), true);
    assert.equal(await isUsedAfterProbes(nothing), false);
    assert.equal(await isUsedAfterProbes(answer), false, 'these heartbeats were posted');
  });

  test(
    'is not kept by the probes of others',
    needsLinux('several loopback addresses'),
    async (t) => {
      const { a, call, isUsedAfterProbes } = await scene(t);
      a.transport.addPeer(C, ['http://127.0.0.1:1']);
      await call('/raft/stream/message/c00', HEADERS, '127.0.0.3');
      assert.equal(await isUsedAfterProbes(() => call('/raft/probing', {}, '127.0.0.3')), false);
      assert.equal(
        await isUsedAfterProbes(() => call('/raft/probing', { 'X-Server-From': 'c00' })),
        false,
      );
      assert.equal(
        await isUsedAfterProbes(() => call('/raft/probing', {}, '127.0.0.9')),
        true,
        'it may be its own',
      );
    },
  );
});
