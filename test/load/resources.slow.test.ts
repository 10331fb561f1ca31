/** Many streams, connections and watchers, and slow ones: bounded memory, and nobody else notices. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { Lease, LeaseKeepAliveRequest, Watch } from '../../src/proto/generated/etcdserverpb.js';
import { COUNTED, censusOf } from '../support/census.js';
import { EtcdClient, prefixEnd } from '../support/etcd-client.js';
import { type Member, preloading, startMember } from '../support/member.js';
import { sized, UNLESS_FULL } from '../support/size.js';
import { groupByRevision } from '../support/workload/revisions.js';
import { valueBytes } from '../support/workload/values.js';
import { growthOf, openFiles, untilFilesAtMost, untilHoldsAtMost } from './support/holdings.js';
import { SlowWatch } from './support/slow-watch.js';

const STREAMS = sized({ quick: 1000, full: 10_000 });
const MIB = 1 << 20;
const VALUE_BYTES = 100_000;
const UNREAD_WRITES = sized({ quick: 250, full: 500, long: 2000 });
/** Caches that are full after little writing, so that what comes on top shows. */
const SMALL_CACHES = [
  '--backend-cache-bytes=16777216',
  '--snapshot-count=100',
  '--snapshot-catchup-entries=10',
];
const NEEDS_PROC = process.platform === 'linux' ? false : 'only Linux tells what a member holds';

async function start(
  context: TestContext,
  flags: readonly string[] = [],
): Promise<{ member: Member; client: EtcdClient }> {
  const member = await startMember(context, { flags, environment: COUNTED });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  return { member, client };
}

async function requireServes(client: EtcdClient, key: string): Promise<void> {
  const revision = await client.put(key, 'served');
  assert.equal((await client.get(key))?.modRevision, revision);
}

test(`${STREAMS} streams opened and dropped leave nothing behind`, {
  skip: NEEDS_PROC,
}, async (context) => {
  const { member, client } = await start(context);
  const filesBefore = openFiles(member);
  await openAndDrop(member, 8, true);
  await requireServes(client, 'a');
  const before = await censusOf(member);
  for (let round = 0; round < 10; round++) {
    await openAndDrop(member, STREAMS / 10, round % 2 === 0);
    await requireServes(client, 'a');
  }
  const allowed = { objects: STREAMS / 2, bufferBytes: 8 * MIB };
  context.diagnostic(JSON.stringify(await untilHoldsAtMost(member, before, allowed)));
  await untilFilesAtMost(member, filesBefore + 5);
});

/** Watches and keep-alives on one connection; dropped one by one or with the connection. */
async function openAndDrop(member: Member, count: number, oneByOne: boolean): Promise<void> {
  const client = new EtcdClient(member.clientAddress);
  const streams = Array.from({ length: count }, (_, number) => {
    if (number % 4 === 3) {
      const stream = client.grpc.bidirectional(Lease.methods.leaseKeepAlive.path);
      stream.send(LeaseKeepAliveRequest.encode({ id: 7n }));
      return stream;
    }
    return client.watch({ key: Buffer.from(`k${number}`), prevKv: true }).stream;
  });
  await Promise.all(
    streams.map((stream) => stream.until(() => stream.received.length > 0, 60_000)),
  );
  assert.ok(streams.every((stream) => stream.received.length === 1));
  if (oneByOne) {
    for (const stream of streams) stream.cancel();
    await Promise.all(streams.map((stream) => stream.until(() => false, 30_000)));
  }
  client.close();
  for (const stream of streams) stream.cancel();
}

const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const EMPTY_SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
/** HEADERS of stream 1 with the flag END_HEADERS and a length, but without the block it announces. */
const BEGUN_HEADERS = Buffer.from([0, 0, 60, 1, 4, 0, 0, 0, 1]);

test('idle and half-open connections cost little, and go', {
  skip: NEEDS_PROC,
}, async (context) => {
  const { member, client } = await start(context);
  await requireServes(client, 'before');
  const filesBefore = openFiles(member);
  const before = await censusOf(member);
  const beginnings = [
    Buffer.alloc(0),
    PREFACE.subarray(0, 10),
    PREFACE,
    Buffer.concat([PREFACE, EMPTY_SETTINGS]),
    Buffer.concat([PREFACE, EMPTY_SETTINGS, BEGUN_HEADERS]),
    Buffer.from('GET /health HTTP/1.1\r\nHost: a\r\n'),
  ];
  const count = sized({ quick: 300, full: 1200, long: 3000 });
  const sockets: Socket[] = [];
  for (let number = 0; number < count; number++) {
    sockets.push(await openSocket(member, beginnings[number % beginnings.length]));
  }
  await requireServes(client, 'while they are there');
  const { objects, bufferBytes } = await growthOf(member, before);
  context.diagnostic(`${objects / count} objects and ${bufferBytes / count} bytes a connection`);
  assert.ok(objects / count < 200 && bufferBytes / count < 64 * 1024);
  for (const [number, socket] of sockets.entries()) {
    if (number % 2 === 0) socket.destroy();
    else socket.end();
  }
  await requireServes(client, 'after');
  for (const socket of sockets) socket.destroy();
  await untilFilesAtMost(member, filesBefore + 5);
  await requireServes(client, 'at the end');
});

async function openSocket(member: Member, beginning: Buffer | undefined): Promise<Socket> {
  const socket = connect(member.clientPort, '127.0.0.1');
  socket.on('error', () => {});
  socket.resume();
  await once(socket, 'connect');
  if (beginning !== undefined && beginning.length > 0) socket.write(beginning);
  return socket;
}

test('a watcher that does not read costs a bounded memory, and misses nothing', {
  skip: NEEDS_PROC,
}, async (context) => {
  const { member, client } = await start(context, SMALL_CACHES);
  // The same load without a slow watcher first: what it takes is not the watcher's doing.
  await writeMuch(client, 'watched/', UNREAD_WRITES);
  const before = await censusOf(member);
  const slow = await SlowWatch.open(member.clientUrl, {
    key: Buffer.from('watched/'),
    rangeEnd: prefixEnd('watched/'),
    prevKv: true,
  });
  context.after(() => slow.close());
  const quick = client.watch({ key: Buffer.from('watched/'), rangeEnd: prefixEnd('watched/') });
  await quick.waitFor('created', ({ responses }) => responses.length > 0);

  const first = await writeMuch(client, 'watched/', UNREAD_WRITES);
  const last = first + UNREAD_WRITES - 1;
  let seen = 0;
  const isSeen = (): boolean => {
    for (const message of quick.stream.received.splice(0)) {
      const { events } = Watch.methods.watch.response.decode(message);
      seen = events.at(-1)?.kv?.modRevision ?? seen;
    }
    return seen >= last;
  };
  assert.ok(await quick.stream.until(isSeen, 60_000), `another watcher is at ${seen} of ${last}`);
  const allowed = { objects: 10_000, bufferBytes: 24 * MIB };
  context.diagnostic(JSON.stringify(await untilHoldsAtMost(member, before, allowed)));

  await slow.readUntil(last, 120_000);
  await untilHoldsAtMost(member, before, allowed);
  assert.deepEqual(
    slow.revisions.map(({ revision }) => revision),
    Array.from({ length: UNREAD_WRITES }, (_, index) => first + index),
  );
  assert.ok(slow.revisions.every(({ changes }) => changes.length === 1));
  await requireServes(client, 'at the end');
});

test('a watcher that asks for progress without end and reads nothing is no longer heard', {
  skip: NEEDS_PROC,
}, async (context) => {
  const { member, client } = await start(context);
  await requireServes(client, 'before');
  const before = await censusOf(member);
  const slow = await SlowWatch.open(member.clientUrl, { key: Buffer.from('watched') });
  context.after(() => slow.close());
  for (let asked = 0; await slow.askForProgress(10_000); asked += 10_000) {
    assert.ok(asked < 2_000_000, 'the requests are still taken');
  }
  const allowed = { objects: 20_000, bufferBytes: 16 * MIB };
  context.diagnostic(JSON.stringify(await untilHoldsAtMost(member, before, allowed)));
  await requireServes(client, 'meanwhile');
});

/** Puts of 100 kB onto few keys, four at a time. Returns the revision of the first. */
async function writeMuch(client: EtcdClient, prefix: string, count: number): Promise<number> {
  const revisions: number[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) {
      const number = next++;
      const value = valueBytes(`v${number}`, VALUE_BYTES).toString('latin1');
      revisions.push(await client.put(`${prefix}${number % 20}`, value, { timeoutMs: 60_000 }));
    }
  };
  await Promise.all([work(), work(), work(), work()]);
  return Math.min(...revisions);
}

test('a member in a small container keeps within its memory, also after a restart', {
  skip: NEEDS_PROC || UNLESS_FULL,
}, async (context) => {
  const limitBytes = 256 * MIB;
  const container = preloading(`process.constrainedMemory = () => ${limitBytes}`);
  const NODE_OPTIONS = `${COUNTED.NODE_OPTIONS} ${container.NODE_OPTIONS}`;
  const member = await startMember(context, { environment: { NODE_OPTIONS } });
  const held: number[] = [];
  for (let run = 0; run < 2; run++) {
    const client = new EtcdClient(member.clientAddress);
    context.after(() => client.close());
    for (let round = 0; round < 3; round++) {
      await writeMuch(client, `small/${round}/`, 500);
      held.push((await censusOf(member)).bufferBytes);
    }
    await member.stop();
    await member.start();
    held.push((await censusOf(member)).bufferBytes);
  }
  context.diagnostic(`MiB: ${held.map((bytes) => Math.round(bytes / MIB))}`);
  // The heap has its own limit, and Node.js and LevelDB need the rest.
  assert.ok(Math.max(...held) < limitBytes / 2);
});

test('thousands of watchers each get their own events', { skip: NEEDS_PROC }, async (context) => {
  const { client } = await start(context);
  const streams = 20;
  const perStream = sized({ quick: 100, full: 250, long: 1000 });
  const key = (stream: number, number: number): string => `w/${stream}/${number}`;
  const watches = Array.from({ length: streams }, (_, stream) => {
    const watch = client.watch();
    for (let number = 0; number < perStream; number++) {
      watch.send({ createRequest: { key: Buffer.from(key(stream, number)) } });
    }
    // Every stream also has one watcher of a key that all of them watch.
    watch.send({ createRequest: { key: Buffer.from('w/shared') } });
    return watch;
  });
  const creates = perStream + 1;
  for (const watch of watches) {
    await watch.waitFor('creates', ({ responses }) => responses.length === creates, 60_000);
  }
  const shared = await client.put('w/shared', 'x:');
  const chosen = Array.from(
    { length: 200 },
    (_, index) => [index % streams, (index * 37) % perStream] as const,
  );
  for (const [stream, number] of chosen) await client.put(key(stream, number), 'x:');
  for (const [stream, watch] of watches.entries()) {
    const own = chosen.filter(([of]) => of === stream);
    const events = await watch.waitForEvents(own.length + 1);
    assert.deepEqual(
      groupByRevision(events).map(({ changes }) => changes[0]?.key),
      ['w/shared', ...own.map(([of, number]) => key(of, number))],
    );
    assert.equal(events[0]?.kv?.modRevision, shared);
    const withEvents = watch.responses.filter((response) => response.events.length > 0);
    const ids = withEvents.map(({ watchId }) => Number(watchId));
    assert.deepEqual(ids, [perStream, ...own.map(([, number]) => number)]);
    watch.cancel();
  }
  await requireServes(client, 'at the end');
});
