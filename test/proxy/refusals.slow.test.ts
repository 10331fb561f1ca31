import assert from 'node:assert/strict';
import { once } from 'node:events';
import { constants, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { KV, Watch } from '../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../cluster/support/cluster.js';
import { TcpProxy } from '../peer/support/tcp-proxy.js';
import { EtcdClient } from '../support/etcd-client.js';
import { GrpcError } from '../support/grpc.js';
import { freePorts } from '../support/ports.js';
import { proxyFor } from './support/start-proxy.js';

test('a learner behind the proxy neither refuses writes nor ends watches', async (context) => {
  const cluster = await Cluster.start(context, { size: 1 });
  const [voter] = cluster.members;
  assert.ok(voter !== undefined);
  const learner = await cluster.add('learner', { isLearner: true });
  const way = await TcpProxy.start(voter.clientPort, context);
  const clientOf = async (...endpoints: string[]): Promise<EtcdClient> => {
    const client = new EtcdClient((await proxyFor(context, endpoints)).address);
    context.after(() => client.close());
    return client;
  };

  const client = await clientOf(way.url, learner.clientAddress);
  const watch = client.watch({ key: Buffer.from('key') });
  await watch.waitFor('begin', ({ responses }) => responses[0]?.created === true);
  // Only the learner is left for the watch.
  way.cut();
  await voter.client.put('key', 'while cut');
  way.mend();
  for (let number = 0; number < 10; number++) await client.put('key', String(number));
  const values = (await watch.waitForEvents(11)).map(({ kv }) => kv?.value.toString());
  assert.deepEqual(values, ['while cut', ...'0123456789']);

  // Nobody else can be asked.
  const lonely = await clientOf(learner.clientAddress);
  const refusal = new GrpcError(9, 'etcdserver: rpc not supported for learner');
  await assert.rejects(lonely.put('key', ''), refusal);
  const refused = lonely.grpc.bidirectional(Watch.methods.watch.path);
  refused.send(Watch.methods.watch.request.encode({ createRequest: { key: Buffer.from('key') } }));
  await refused.until(() => false, 10_000);
  assert.deepEqual(refused.ending, refusal);
});

test('a learner answers the reads that it can while no other member is reachable', async (context) => {
  const cluster = await Cluster.start(context, { size: 1 });
  const learner = await cluster.add('learner', { isLearner: true });
  const [nowhere] = await freePorts(1);
  const endpoints = [`127.0.0.1:${nowhere}`, learner.clientAddress];
  const client = new EtcdClient((await proxyFor(context, endpoints)).address);
  context.after(() => client.close());
  await assert.rejects(client.get('key'), ({ code }: GrpcError) => code === 14);
  const request = { key: Buffer.from('key'), serializable: true };
  assert.equal((await client.call(KV.methods.range, request)).count, 0);
});

test('a write that a member refuses unread is sent once more', async (context) => {
  let refusals = 1;
  let calls = 0;
  const member = createServer().on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => {});
    if (calls++ < refusals) {
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
      return;
    }
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.end(Buffer.alloc(5));
  });
  await once(member.listen(0, '127.0.0.1'), 'listening');
  context.after(() => member.close());
  const { port } = member.address() as AddressInfo;
  const client = new EtcdClient((await proxyFor(context, [`127.0.0.1:${port}`])).address);
  context.after(() => client.close());
  await client.put('key', 'value');
  assert.equal(calls, 2);
  refusals = 100;
  await assert.rejects(client.put('key', 'value'), new GrpcError(14, 'Stream refused by server'));
  assert.equal(calls, 4);
});

// A member that the cancellation does not reach would otherwise repeat the write under the next leader.
test("a member gets the deadline of a write's client", async (context) => {
  const timeouts: string[] = [];
  const member = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    if (headers[':path'] === KV.methods.put.path) timeouts.push(String(headers['grpc-timeout']));
    stream.on('error', () => {});
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.end(Buffer.alloc(5));
  });
  await once(member.listen(0, '127.0.0.1'), 'listening');
  context.after(() => member.close());
  const { port } = member.address() as AddressInfo;
  const client = new EtcdClient((await proxyFor(context, [`127.0.0.1:${port}`])).address);
  context.after(() => client.close());
  await client.call(KV.methods.put, { key: Buffer.from('key') }, { timeoutMs: 60_000 });
  const timeoutMs = Number(/^(\d+)m$/.exec(timeouts.join())?.[1]);
  assert.ok(timeoutMs > 0 && timeoutMs < 61_000, timeouts.join());
});
