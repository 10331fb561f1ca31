import assert from 'node:assert/strict';
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect as connectHttp2,
  constants,
} from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { after, before, suite, type TestContext, test } from 'node:test';
import { Cluster, KV, Lease, Watch, WatchRequest } from '../../src/proto/generated/etcdserverpb.js';
import { Election } from '../../src/proto/generated/v3electionpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import type { GrpcProxy } from '../../src/proxy/grpc/grpc-proxy.js';
import { TcpProxy } from '../peer/support/tcp-proxy.js';
import { CleanupList } from '../support/cleanup.js';
import { EtcdClient, type WatchStream } from '../support/etcd-client.js';
import { GrpcError } from '../support/grpc.js';
import { type Member, startMember } from '../support/member.js';
import { until, waitUntil } from '../support/wait.js';
import { type ProxyOptions, proxyFor } from './support/start-proxy.js';

suite('the gRPC proxy', { timeout: 120_000 }, () => {
  const cleanup = new CleanupList();
  let member: Member;
  let direct: EtcdClient;

  before(async () => {
    member = await startMember(cleanup);
    direct = new EtcdClient(member.clientAddress);
    cleanup.after(() => direct.close());
  });
  after(() => cleanup.run());

  const clientOf = (t: TestContext, proxy: GrpcProxy): EtcdClient => {
    const client = new EtcdClient(proxy.address);
    t.after(() => client.close());
    return client;
  };
  const connect = async (t: TestContext, options?: ProxyOptions): Promise<EtcdClient> =>
    clientOf(t, await proxyFor(t, [member.clientAddress], options));
  /** Two ways to the one member: to the proxy, two members that always agree. */
  const twoWays = async (t: TestContext): Promise<[TcpProxy, TcpProxy]> => [
    await TcpProxy.start(member.clientPort, t),
    await TcpProxy.start(member.clientPort, t),
  ];

  test('calls go to another member when one is gone', async (t) => {
    const ways = await twoWays(t);
    const client = clientOf(
      t,
      await proxyFor(
        t,
        ways.map(({ url }) => url),
      ),
    );
    await client.put('gone', '1');
    for (const way of ways) {
      way.cut();
      for (let time = 0; time < 10; time++) {
        assert.equal((await client.get('gone'))?.value.toString(), '1');
      }
      way.mend();
      const { connectionCount } = way;
      await until(() => way.connectionCount > connectionCount);
    }
  });

  test('a connection is replaced before it has used up its stream ids; its calls go on', async (t) => {
    const way = await TcpProxy.start(member.clientPort, t);
    const client = clientOf(t, await proxyFor(t, [way.url], { maxCalls: 5 }));
    const watch = client.watch({ key: Buffer.from('ids') });
    await begun(watch);
    let puts = 0;
    while (way.connectionCount < 4) await client.put('ids', String(++puts));
    const events = await watch.waitForEvents(puts);
    assert.equal(valuesOf(events).at(-1), String(puts));
  });

  test('without any member a call is answered after a while', async (t) => {
    const way = await TcpProxy.start(member.clientPort, t);
    way.cut();
    const client = clientOf(t, await proxyFor(t, [way.url]));
    const problem = `no member can be reached: ${way.url}`;
    await assert.rejects(client.get('a', { timeoutMs: 30_000 }), new GrpcError(14, problem));
  });

  test('who watches the same shares one watch at the member', async (t) => {
    const proxy = await proxyFor(t, [member.clientAddress]);
    const client = clientOf(t, proxy);
    const watches = Array.from({ length: 300 }, () => client.watch({ key: Buffer.from('same') }));
    for (const watch of watches) await begun(watch);
    assert.deepEqual(await watchCounts(proxy), { clients: 300, members: 1 });
    await direct.put('same', '1');
    await direct.put('same', '2');
    for (const watch of watches) {
      assert.deepEqual(valuesOf(await watch.waitForEvents(2)), ['1', '2']);
    }
    for (const watch of watches) watch.cancel();
    while ((await watchCounts(proxy)).members > 0) await new Promise(setImmediate);
  });

  test('who begins in the past joins the others later', async (t) => {
    const proxy = await proxyFor(t, [member.clientAddress]);
    const client = clientOf(t, proxy);
    const key = Buffer.from('past');
    const startRevision = await direct.put('past', '1');
    await direct.put('past', '2');
    const now = client.watch({ key });
    await begun(now);
    const old = client.watch({ key, startRevision });
    await old.waitForEvents(2);
    await direct.put('past', '3');
    await direct.put('past', '4');
    assert.deepEqual(valuesOf(await old.waitForEvents(4)), ['1', '2', '3', '4']);
    assert.deepEqual(valuesOf(await now.waitForEvents(2)), ['3', '4']);
    assert.deepEqual(await watchCounts(proxy), { clients: 2, members: 1 });
  });

  test('watches go on at another member: nothing is lost, nothing comes twice', async (t) => {
    const ways = await twoWays(t);
    const client = clientOf(
      t,
      await proxyFor(
        t,
        ways.map(({ url }) => url),
      ),
    );
    const watches = Array.from({ length: 5 }, () =>
      client.watch({ key: Buffer.from('on/'), rangeEnd: Buffer.from('on0'), prevKv: true }),
    );
    for (const watch of watches) await begun(watch);
    const wanted: string[] = [];
    for (let round = 0; round < 20; round++) {
      const way = ways[round % 2];
      way?.breakAfter(500 + 100 * round);
      for (let put = 0; put < 20; put++) {
        wanted.push(`${round}.${put}`);
        await direct.put(`on/${put}`, `${round}.${put}`);
      }
      way?.cut();
      way?.breakAfter(undefined);
      way?.mend();
    }
    for (const watch of watches) {
      const events = await watch.waitForEvents(wanted.length);
      assert.deepEqual(valuesOf(events), wanted);
    }
  });

  test('who does not read holds nobody up, and misses nothing', async (t) => {
    const client = await connect(t);
    const create = { key: Buffer.from('slow') };
    const [slow, quick] = [client.watch(create), client.watch(create)];
    await begun(slow);
    await begun(quick);
    slow.stream.pause();
    const count = 40;
    for (let put = 0; put < count; put++) await direct.put('slow', `${put} ${'x'.repeat(500_000)}`);
    await quick.waitForEvents(count);
    slow.stream.resume();
    const events = await slow.waitForEvents(count);
    const wanted = Array.from({ length: count }, (_, put) => String(put));
    assert.deepEqual(
      valuesOf(events).map((value) => value.split(' ')[0]),
      wanted,
    );
  });

  test('who opens a watch and leaves at once leaves nothing behind at the member', async (t) => {
    const proxy = await proxyFor(t, [member.clientAddress]);
    const session = connectHttp2(`http://${proxy.address}`);
    t.after(() => session.destroy());
    await once(session, 'remoteSettings');
    const openStreams = async (): Promise<number> => {
      const text = await (await fetch(`${member.clientUrl}/metrics`)).text();
      return Number(/^etcd_debugging_mvcc_watch_stream_total (\d+)$/m.exec(text)?.[1]);
    };
    // The first one waits until there is a connection.
    await (await connect(t)).get('a');
    while ((await openStreams()) > 0) await new Promise(setImmediate);
    const create = WatchRequest.encode({ createRequest: { key: Buffer.from('a') } });
    for (let time = 0; time < 20; time++) {
      const stream = post(session, Watch.methods.watch.path, create);
      // All in one go.
      stream.close(constants.NGHTTP2_CANCEL);
      await once(stream, 'close');
    }
    // This call follows them on the proxy's connection to the member.
    await (await connect(t)).get('a');
    await waitUntil('the end of all streams', async () => (await openStreams()) === 0);
  });

  test('large answers that a client does not read are refused, but its leases live on', async (t) => {
    const MEGABYTE = 1024 * 1024;
    await direct.put('large', 'x'.repeat(MEGABYTE));
    const { id } = await direct.call(Lease.methods.leaseGrant, { ttl: 60 });
    const limits = { maxMemoryBytes: 4 * MEGABYTE };
    const proxy = await proxyFor(t, [member.clientAddress], { limits });
    const session = connectHttp2(`http://${proxy.address}`);
    t.after(() => session.destroy());
    const range = KV.methods.range.request.encode({ key: Buffer.from('large') });
    const codes = await Promise.all(
      Array.from({ length: 40 }, async () => {
        const call = post(session, KV.methods.range.path, range).end();
        const [headers] = await once(call, 'response');
        return headers['grpc-status'];
      }),
    );
    // The others are ready for the client to read.
    assert.ok(codes.filter((code) => code === '8').length > 25, codes.join());
    const renewal = Lease.methods.leaseKeepAlive.request.encode({ id });
    // Behind large answers, even a small one can come in pieces.
    const answer = await buffer(post(session, Lease.methods.leaseKeepAlive.path, renewal).end());
    assert.equal(answer.length, 5 + answer.readUInt32BE(1));
    assert.equal(Lease.methods.leaseKeepAlive.response.decode(answer.subarray(5)).ttl, 60);
  });

  test('a burst of renewals is slowed down, and not refused', async (t) => {
    const proxy = await proxyFor(t, [member.clientAddress]);
    const session = connectHttp2(`http://${proxy.address}`);
    t.after(() => session.destroy());
    const { id } = await direct.call(Lease.methods.leaseGrant, { ttl: 60 });
    const { path, request } = Lease.methods.leaseKeepAlive;
    const renewal = request.encode({ id });
    const framed = Buffer.concat([Buffer.of(0, 0, 0, 0, renewal.length), renewal]);
    const rest = Buffer.alloc(2999 * framed.length, framed);
    const answers = await buffer(post(session, path, renewal).end(rest));
    assert.equal(answers.length / (5 + answers.readUInt32BE(1)), 3000);
  });

  test('progress is told when it is asked for, and only to who has everything', async (t) => {
    const client = await connect(t);
    const watch = client.watch({ key: Buffer.from('progress') });
    await begun(watch);
    const revision = await direct.put('elsewhere', '');
    watch.send({ progressRequest: {} });
    await watch.waitFor('progress', ({ responses }) => responses.length === 2);
    const [, progress] = watch.responses;
    assert.equal(progress?.watchId, -1n);
    assert.ok((progress?.header?.revision ?? 0) >= revision);
  });

  test('progress that is asked for right behind a watch is told, too', async (t) => {
    const client = await connect(t);
    const create = { key: Buffer.from('progress') };
    await begun(client.watch(create));
    // This one is joined with the first as soon as it has begun.
    const watch = client.watch(create);
    watch.send({ progressRequest: {} });
    await watch.waitFor('progress', ({ responses }) => responses[1]?.watchId === -1n);
  });

  test('a namespace is the whole store to its clients', async (t) => {
    const client = await connect(t, { namespace: 'ns/' });
    await direct.put('ns', 'before');
    await direct.put('ns0', 'behind');
    const everything = client.watch({ key: Buffer.from([0]), rangeEnd: Buffer.from([0]) });
    await begun(everything);
    await client.put('a', '1');
    assert.equal((await direct.get('ns/a'))?.value.toString(), '1');
    assert.deepEqual(keysOf((await client.range('')).kvs), ['a']);
    const [event] = await everything.waitForEvents(1);
    assert.equal(event?.kv?.key.toString(), 'a');
    const all = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
    assert.equal((await client.call(KV.methods.deleteRange, all)).deleted, 1);
    assert.deepEqual(keysOf((await direct.range('ns')).kvs), ['ns', 'ns0']);
    const empty = new GrpcError(3, 'etcdserver: key is not provided');
    await assert.rejects(client.put('', ''), empty);
  });

  test('locks, elections and leases of a namespace lie in it', async (t) => {
    const client = await connect(t, { namespace: 'ns/' });
    const { id: lease } = await client.call(Lease.methods.leaseGrant, { ttl: 60 });
    const name = Buffer.from('lock');
    const { key } = await client.call(Lock.methods.lock, { name, lease });
    assert.equal(key.toString(), `lock/${lease.toString(16)}`);
    const request = { name: Buffer.from('seat'), lease, value: Buffer.from('me') };
    const { leader } = await client.call(Election.methods.campaign, request);
    assert.equal(leader?.name.toString(), 'seat');
    await direct.call(KV.methods.put, { key: Buffer.from('outside'), lease });
    const held = { id: lease, keys: true };
    const [own, all] = await Promise.all(
      [client, direct].map((one) => one.call(Lease.methods.leaseTimeToLive, held)),
    );
    const suffix = lease.toString(16);
    assert.deepEqual(own?.keys.map(String).sort(), [`lock/${suffix}`, `seat/${suffix}`]);
    assert.deepEqual(all?.keys.map(String).sort(), [
      `ns/lock/${suffix}`,
      `ns/seat/${suffix}`,
      'outside',
    ]);
    const seat = { name: Buffer.from('seat') };
    const { kv } = await client.call(Election.methods.leader, seat);
    assert.equal(kv?.key.toString(), `seat/${suffix}`);
    await client.call(Election.methods.resign, { leader });
    await client.call(Lock.methods.unlock, { key });
    assert.deepEqual(keysOf((await direct.range('ns/')).kvs), []);
  });

  test('a lock that nobody waits for any more is not taken', async (t) => {
    const client = await connect(t);
    const grants = [1, 2].map(() => client.call(Lease.methods.leaseGrant, { ttl: 60 }));
    const [first, second] = await Promise.all(grants);
    const name = Buffer.from('patience');
    const { key } = await client.call(Lock.methods.lock, { name, lease: first?.id ?? 0n });
    const late = client.call(
      Lock.methods.lock,
      { name, lease: second?.id ?? 0n },
      { timeoutMs: 500 },
    );
    await assert.rejects(late, { code: 4 });
    await client.call(Lock.methods.unlock, { key });
    while ((await direct.range('patience')).kvs.length > 0) await new Promise(setImmediate);
  });

  test('proxies that register below one prefix are the members of the cluster', async (t) => {
    const optionsOf = (advertisedUrl: string): ProxyOptions => {
      return { members: { advertisedUrl, prefix: 'proxies', ttlSeconds: 60 } };
    };
    const [one] = await Promise.all([connect(t, optionsOf('a:1')), connect(t, optionsOf('b:2'))]);
    const list = async (): Promise<string[]> => {
      const { members } = await one.call(Cluster.methods.memberList, {});
      return members.flatMap(({ clientUrls }) => clientUrls);
    };
    while ((await list()).length < 2) await new Promise(setImmediate);
    assert.deepEqual(await list(), ['a:1', 'b:2']);
  });

  test('the health of the cluster is told over HTTP', async (t) => {
    const way = await TcpProxy.start(member.clientPort, t);
    const proxy = await proxyFor(t, [way.url]);
    const health = async () => await (await fetch(`http://${proxy.address}/health`)).text();
    assert.equal(await health(), '{"health":"true","reason":""}');
    const metrics = await (await fetch(`http://${proxy.address}/metrics`)).text();
    assert.match(metrics, /^etcd_server_has_leader 1$/m);
    way.cut();
    assert.match(await health(), /^\{"health":"false","reason":"GET ERROR:/);
  });
});

const begun = (watch: WatchStream): Promise<void> =>
  watch.waitFor('begin', ({ responses }) => responses[0]?.created === true);

const valuesOf = (events: WatchStream['events']): string[] =>
  events.map(({ kv }) => kv?.value.toString() ?? '');

const keysOf = (records: readonly { key: Buffer }[]): string[] =>
  records.map(({ key }) => key.toString());

/** Sends a request and leaves the stream open in both directions. */
function post(session: ClientHttp2Session, path: string, message: Buffer): ClientHttp2Stream {
  const headers = { 'content-type': 'application/grpc', te: 'trailers' };
  const stream = session.request({ ':method': 'POST', ':path': path, ...headers });
  stream.on('error', () => {});
  stream.write(Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]));
  return stream;
}

async function watchCounts({ address }: GrpcProxy): Promise<{ clients: number; members: number }> {
  const text = await (await fetch(`http://${address}/proxy/metrics`)).text();
  const read = (name: string): number =>
    Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(text)?.[1]);
  const [clients, members] = ['watches', 'member_watches'].map((name) =>
    read(`kvorum_grpc_proxy_${name}`),
  );
  return { clients: clients ?? 0, members: members ?? 0 };
}
