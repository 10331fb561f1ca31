import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { connect } from 'node:net';
import { describe, type TestContext, test } from 'node:test';
import { encodeMessage } from '../../src/peer/message-encoder.js';
import { encodeMessageFrame } from '../../src/peer/message-stream.js';
import { createMessage, type Message, MessageType } from '../../src/raft/index.js';
import fc from '../support/fast-check.js';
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
const REMOVED = 0xdeadn;

type Headers = Readonly<Record<string, string>>;

/** What a member of the cluster says of itself. */
const GOOD_HEADERS: Headers = {
  'X-Server-From': PEER.toString(16),
  'X-Server-Version': '3.7.1',
  'X-Min-Cluster-Version': '3.0.0',
  'X-Etcd-Cluster-ID': CLUSTER_ID.toString(16),
  'X-Raft-To': LOCAL.toString(16),
};

interface PortAnswer {
  readonly status: number;
  readonly body: string;
  readonly headers: Headers;
}

/** A member that knows a peer (which never answers) and a removed one. */
async function startMember(t: TestContext, options = {}): Promise<TestMember> {
  const member = await TestMember.start(LOCAL, t, options);
  member.transport.addPeer(PEER, ['http://127.0.0.1:1']);
  member.removed.add(REMOVED);
  return member;
}

function ask(
  member: TestMember,
  method: string,
  path: string,
  headers: Headers = GOOD_HEADERS,
  body?: Uint8Array,
): Promise<PortAnswer> {
  return new Promise((resolve, reject) => {
    const request = httpRequest({ port: member.port, method, path, headers, agent: false });
    request.on('error', reject);
    request.on('response', (response) => {
      const chunks: Buffer[] = [];
      const done = () => {
        const text = Buffer.concat(chunks).toString('utf8');
        const plain = Object.entries(response.headers).map(([name, value]) => [name, `${value}`]);
        resolve({
          status: response.statusCode ?? 0,
          body: text,
          headers: Object.fromEntries(plain),
        });
      };
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('end', done);
      // The head of a stream is the answer.
      if (response.statusCode === 200 && path.startsWith('/raft/stream/')) {
        done();
        request.destroy();
      }
    });
    request.end(body);
  });
}

function post(member: TestMember, message: Message, headers = GOOD_HEADERS): Promise<PortAnswer> {
  return ask(member, 'POST', '/raft', headers, encodeMessage(message));
}

function with_(header: string, value: string | undefined): Headers {
  const rest = Object.fromEntries(Object.entries(GOOD_HEADERS).filter(([name]) => name !== header));
  return value === undefined ? rest : { ...rest, [header]: value };
}

/** Nothing reached Raft, and one line at least says that something was refused. */
function assertRefused(member: TestMember): void {
  assert.deepEqual(member.batches, []);
  assert.deepEqual(member.databases, []);
  assert.ok(
    member.log.some((line) => line.level === 'warn'),
    'no log line',
  );
}

const STREAM = `/raft/stream/message/${PEER.toString(16)}`;

describe('streams', { timeout: 30_000 }, () => {
  test('are opened for a peer', async (t) => {
    const member = await startMember(t);
    const answer = await ask(member, 'GET', STREAM);
    assert.equal(answer.status, 200);
    assert.equal(answer.headers['x-server-version'], '3.7.1');
    assert.equal(answer.headers['x-etcd-cluster-id'], CLUSTER_ID.toString(16));
    assert.equal(answer.headers['transfer-encoding'], 'chunked');
  });

  const id = PEER.toString(16);
  const refusals: readonly [string, string, Headers, number, string][] = [
    ['of another cluster', STREAM, with_('X-Etcd-Cluster-ID', '1'), 412, 'cluster ID mismatch'],
    ['of no cluster', STREAM, with_('X-Etcd-Cluster-ID', undefined), 412, 'cluster ID mismatch'],
    ['of an old version', STREAM, with_('X-Server-Version', '2.3.8'), 412, 'incompatible version'],
    ['of no version', STREAM, with_('X-Server-Version', undefined), 412, 'incompatible version'],
    ['of half a version', STREAM, with_('X-Server-Version', '3.7'), 412, 'incompatible version'],
    [
      'that wants a newer cluster',
      STREAM,
      with_('X-Min-Cluster-Version', '3.8.0'),
      412,
      'incompatible version',
    ],
    ['of an unknown kind', `/raft/stream/other/${id}`, GOOD_HEADERS, 404, 'invalid path'],
    ['without an id', '/raft/stream/message/xyz', GOOD_HEADERS, 404, 'invalid from'],
    [
      'with a long id',
      `/raft/stream/message/1${'0'.repeat(16)}`,
      GOOD_HEADERS,
      404,
      'invalid from',
    ],
    ['of a removed member', '/raft/stream/msgapp/dead', GOOD_HEADERS, 410, 'removed member'],
    ['of an unknown one', '/raft/stream/msgapp/77', GOOD_HEADERS, 404, 'error sender not found'],
    ['for another member', STREAM, with_('X-Raft-To', '77'), 412, 'to field mismatch'],
  ];
  for (const [name, path, headers, status, text] of refusals) {
    test(`${name} are refused`, async (t) => {
      const member = await startMember(t);
      const answer = await ask(member, 'GET', path, headers);
      assert.equal(answer.status, status);
      assert.equal(answer.body, `${text}\n`);
      assertRefused(member);
    });
  }

  test('of versions with a suffix are taken', async (t) => {
    const member = await startMember(t);
    for (const version of ['3.7.1-alpha.1', '3.7.1+git', '3.0.0', '3.4.23', '4.0.0']) {
      const answer = await ask(member, 'GET', STREAM, with_('X-Server-Version', version));
      assert.equal(answer.status, 200, version);
    }
  });

  test('take no other method', async (t) => {
    const member = await startMember(t);
    const answer = await ask(member, 'POST', STREAM);
    assert.equal(answer.status, 405);
    assert.equal(answer.headers.allow, 'GET');
  });
});

describe('posted messages', { timeout: 30_000 }, () => {
  test('reach Raft', async (t) => {
    const member = await startMember(t);
    const message = append(PEER, LOCAL, 7);
    const answer = await post(member, message);
    assert.equal(answer.status, 204);
    assert.equal(answer.headers['x-etcd-cluster-id'], CLUSTER_ID.toString(16));
    await until(() => member.received.length === 1);
    assert.equal(member.received[0]?.index, 7);
  });

  const refused: readonly [string, Message][] = [
    ['for another member', heartbeat(PEER, 0x77n, 1)],
    ['for nobody', heartbeat(PEER, 0n, 1)],
    ['from nobody', heartbeat(0n, LOCAL, 1)],
    ['from this member', heartbeat(LOCAL, LOCAL, 1)],
    ['from a storage thread', heartbeat(0xffff_ffff_ffff_ffffn, LOCAL, 1)],
    ['from a removed member', heartbeat(REMOVED, LOCAL, 1)],
    ['with a gap in the entries', { ...append(PEER, LOCAL, 7), index: 5 }],
    ['of a term before that of their entries', { ...append(PEER, LOCAL, 7), term: 2 }],
    [
      'with a read of nothing',
      createMessage({ type: MessageType.readIndex, from: PEER, to: LOCAL }),
    ],
    ['with no proposal', createMessage({ type: MessageType.propose, from: PEER, to: LOCAL })],
    [
      'with a snapshot that is none',
      createMessage({ type: MessageType.snapshot, from: PEER, to: LOCAL }),
    ],
  ];
  for (const [name, message] of refused) {
    test(`${name} are refused`, async (t) => {
      const member = await startMember(t);
      const answer = await post(member, message);
      assert.equal(answer.status, 500);
      assert.equal(answer.body, 'error processing raft message\n');
      assertRefused(member);
    });
  }

  test('of local and unknown types are swallowed', async (t) => {
    const member = await startMember(t);
    const types = [
      MessageType.hup,
      MessageType.beat,
      MessageType.unreachable,
      MessageType.forgetLeader,
    ];
    for (const type of types) {
      const answer = await post(member, createMessage({ type, from: PEER, to: LOCAL }));
      assert.equal(answer.status, 204);
    }
    const unknown = Buffer.from([0x08, 99, 0x10, 0x80, 0x14, 0x18, 0x80, 0x16]);
    assert.equal((await ask(member, 'POST', '/raft', GOOD_HEADERS, unknown)).status, 204);
    assertRefused(member);
  });

  test('that are none are refused', async (t) => {
    const member = await startMember(t);
    const answer = await ask(member, 'POST', '/raft', GOOD_HEADERS, Buffer.from('ffff', 'hex'));
    assert.equal(answer.status, 400);
    assert.equal(answer.body, 'error unmarshalling raft message\n');
    assert.equal((await ask(member, 'POST', '/raft')).status, 500, 'an empty body is for nobody');
    assertRefused(member);
  });

  test('that are too large are refused', async (t) => {
    const member = await startMember(t, { maxFrameBytes: 10_000 });
    const answer = await post(member, append(PEER, LOCAL, 7, Buffer.alloc(20_000)));
    assert.equal(answer.status, 400);
    assert.equal(answer.body, 'error reading raft message\n');
    assertRefused(member);
  });

  test('of another cluster are refused', async (t) => {
    const member = await startMember(t);
    const answer = await post(member, heartbeat(PEER, LOCAL, 1), with_('X-Etcd-Cluster-ID', 'abc'));
    assert.equal(answer.status, 412);
    assert.equal(answer.body, 'cluster ID mismatch\n');
    assertRefused(member);
  });

  test('of unknown senders reach Raft, which knows what to make of them', async (t) => {
    const member = await startMember(t);
    const bad = { ...GOOD_HEADERS, 'X-Server-From': '77', 'X-PeerURLs': 'not a url' };
    assert.equal((await post(member, heartbeat(0x77n, LOCAL, 1), bad)).status, 204);
    assert.equal(member.warnings('ignored a remote peer').length, 1);
    const good = { ...bad, 'X-PeerURLs': 'http://127.0.0.1:1' };
    assert.equal((await post(member, heartbeat(0x77n, LOCAL, 1), good)).status, 204);
    assert.ok(member.log.some((line) => line.message === 'added new remote peer'));
    await until(() => member.received.length === 2);
  });

  test('take no other method', async (t) => {
    const member = await startMember(t);
    const answer = await ask(member, 'GET', '/raft');
    assert.equal(answer.status, 405);
    assert.equal(answer.headers.allow, 'POST');
    assert.equal(answer.body, 'Method Not Allowed\n');
  });
});

describe('posted snapshots', { timeout: 30_000 }, () => {
  const frame = encodeMessageFrame(snapshotMessage(PEER, LOCAL, 9));
  const send = (member: TestMember, body: Uint8Array, headers = GOOD_HEADERS) =>
    ask(member, 'POST', '/raft/snapshot', headers, body);

  test('are saved before Raft hears of them', async (t) => {
    const member = await startMember(t);
    const answer = await send(member, Buffer.concat([frame, Buffer.from('the database')]));
    assert.equal(answer.status, 204);
    await until(() => member.received.length === 1);
    assert.equal(member.databases[0]?.toString(), 'the database');
  });

  const bad: readonly [string, Uint8Array, number, string][] = [
    [
      'that are too short',
      frame.subarray(0, 20),
      400,
      'failed to decode raft message (unexpected EOF)',
    ],
    [
      'with too long a message',
      Buffer.from('0000000004000001', 'hex'),
      400,
      'failed to decode raft message (rafthttp: error limit exceeded)',
    ],
    [
      'with another message',
      encodeMessageFrame(heartbeat(PEER, LOCAL, 1)),
      400,
      'wrong raft message type',
    ],
    [
      'of a removed member',
      encodeMessageFrame(snapshotMessage(REMOVED, LOCAL, 9)),
      500,
      'failed to process raft message (cannot process message from removed member)',
    ],
    [
      'for another member',
      encodeMessageFrame(snapshotMessage(PEER, 0x77n, 9)),
      500,
      'failed to process raft message (the message is for another member)',
    ],
  ];
  for (const [name, body, status, text] of bad) {
    test(`${name} are refused`, async (t) => {
      const member = await startMember(t);
      const answer = await send(member, body);
      assert.equal(answer.status, status);
      assert.equal(answer.body, `${text}\n`);
      assertRefused(member);
    });
  }

  test('of another cluster are refused', async (t) => {
    const member = await startMember(t);
    const large = Buffer.concat([frame, Buffer.alloc(300_000)]);
    const answer = await send(member, large, with_('X-Etcd-Cluster-ID', 'abc'));
    assert.equal(answer.status, 412);
    assertRefused(member);
  });

  test('whose sender dies or falls silent change nothing', async (t) => {
    for (const dies of [true, false]) {
      const member = await startMember(t, { snapshotIdleTimeoutMs: 200 });
      const socket = connect(member.port, '127.0.0.1');
      const head = Object.entries({ ...GOOD_HEADERS, Host: 'x', 'Content-Length': '1000000' })
        .map(([name, value]) => `${name}: ${value}\r\n`)
        .join('');
      socket.write(`POST /raft/snapshot HTTP/1.1\r\n${head}\r\n`);
      socket.write(Buffer.concat([frame, Buffer.alloc(1000)]));
      await until(() => member.log.some((line) => line.message === 'receiving database snapshot'));
      if (dies) socket.destroy();
      else socket.once('error', () => {});
      await until(() => member.snapshotFailures === 1);
      await until(() => member.warnings('refused a database snapshot').length === 1);
      socket.destroy();
      assertRefused(member);
    }
  });
});

describe('hostile connections', { timeout: 60_000 }, () => {
  test('random bodies never reach Raft, nor stop the member', async (t) => {
    const member = await startMember(t);
    await fc.assert(
      fc.property(
        fc.constantFrom('/raft', '/raft/snapshot'),
        fc.uint8Array({ maxLength: 200 }),
        async (path, body) => {
          const answer = await ask(member, 'POST', path, GOOD_HEADERS, body);
          assert.ok([204, 400, 500].includes(answer.status), String(answer.status));
        },
      ),
      { numRuns: 300 },
    );
    assertRefused(member);
    assert.equal((await post(member, heartbeat(PEER, LOCAL, 1))).status, 204);
  });

  test('a peer that sends rubbish on a stream is hung up on, and dialed again', async (t) => {
    const member = await TestMember.start(LOCAL, t);
    const { createServer } = await import('node:http');
    let streams = 0;
    const rubbish = createServer((_request, response) => {
      streams++;
      response.writeHead(200, { 'X-Server-Version': '3.7.1' });
      // Too long a frame on one stream, no frame type at all on the other.
      response.write(Buffer.alloc(64, 0xee));
    }).listen(0, '127.0.0.1');
    await once(rubbish, 'listening');
    t.after(() => {
      rubbish.closeAllConnections();
      rubbish.close();
    });
    const address = rubbish.address();
    if (address === null || typeof address === 'string') assert.fail('no port');
    member.transport.addPeer(PEER, [`http://127.0.0.1:${address.port}`]);
    await until(() => streams >= 4);
    const errors = member
      .warnings('lost TCP streaming connection with remote peer')
      .map((line) => line.fields.error);
    assert.ok(errors.includes('rafthttp: error limit exceeded'));
    assert.ok(errors.includes('unknown frame type 238 on a msgapp stream'));
    assertRefused(member);
  });

  test('a peer that speaks for others on its stream is not heard', async (t) => {
    const member = await TestMember.start(LOCAL, t);
    const liar = await TestMember.start(PEER, t);
    member.transport.addPeer(PEER, [liar.url]);
    liar.transport.addPeer(LOCAL, [member.url]);
    await until(() => liar.log.some((line) => line.fields['stream-writer-type'] !== undefined));
    await until(() => {
      liar.transport.send([heartbeat(0x77n, LOCAL, 1), heartbeat(PEER, LOCAL, 2)]);
      return member.warnings('refused a Raft message').length > 0;
    });
    await until(() => member.received.length > 0);
    const overStreams = member.received.filter((message) => message.from === 0x77n);
    // Before the stream was up, one may have been posted: there a sender speaks for itself.
    assert.ok(overStreams.length <= 1);
  });
});
