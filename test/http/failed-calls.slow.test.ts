/** Calls that fail for the client, although their handlers do not, are counted as failed. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { GrpcCode } from '../../src/base/errors.js';
import { RpcCalls } from '../../src/http/metrics/rpc-calls.js';
import type { Http2Limits } from '../../src/transport/http2/limits.js';
import { ErrorCode, FrameType } from '../../src/transport/http2/protocol.js';
import { createHttp2Transport } from '../../src/transport/index.js';
import { Cluster } from '../cluster/support/cluster.js';
import { scopeOf } from '../support/cleanup.js';
import { RawClient, requestWith, setting, uint32 } from '../transport/http2/raw-client.js';
import {
  listenFor,
  strictLogger,
  TRANSPORT_OPTIONS,
  testMethods,
  Witness,
} from '../transport/http2/service.js';

/** Serves the test methods with counting. `statuses` tells how many calls of a method ended with which code. */
async function serveCounted(context: TestContext, limits: Partial<Http2Limits> = {}) {
  const witness = new Witness();
  const calls = new RpcCalls(
    { measuresLatency: false, warningDurationMs: 60_000 },
    { clock: scopeOf(context), logger: strictLogger },
  );
  const options = { ...TRANSPORT_OPTIONS, limits };
  const dependencies = { logger: strictLogger };
  const transport = createHttp2Transport(options, calls.count(testMethods(witness)), dependencies);
  const port = await listenFor(transport, context);
  const statuses = (name: string): Record<string, number> => {
    const { handled = [] } = calls.methods.find(({ method }) => method === name) ?? {};
    const codes = Object.entries(GrpcCode).filter(([, code]) => handled[code] !== 0);
    return Object.fromEntries(codes.map(([key, code]) => [key, handled[code] ?? 0]));
  };
  return { port, witness, calls, statuses };
}

test('an answer after the client’s deadline, and one to a client that has given up', async (context) => {
  const { port, witness, calls, statuses } = await serveCounted(context);
  const client = await RawClient.open(port);
  context.after(() => client.close());
  client.call(1, '', requestWith({ ':path': '/test.Echo/Late', 'grpc-timeout': '50m' }));
  assert.equal((await client.reply(1)).fields['grpc-status'], String(GrpcCode.deadlineExceeded));
  client.call(3, '', requestWith({ ':path': '/test.Echo/Late' }));
  client.send(FrameType.rstStream, 0, 3, uint32(ErrorCode.cancel));
  await client.sync();
  for (const answer of witness.late) answer(Buffer.from('too late'));
  assert.deepEqual(statuses('Late'), { canceled: 1, deadlineExceeded: 1 });
  assert.equal(calls.hasPendingCalls, false);
});

test('a stream that the server ends at its deadline', async (context) => {
  const { port, statuses } = await serveCounted(context);
  const client = await RawClient.open(port);
  context.after(() => client.close());
  client.headers(1, requestWith({ ':path': '/test.Echo/Chat', 'grpc-timeout': '50m' }));
  assert.equal((await client.reply(1)).fields['grpc-status'], String(GrpcCode.deadlineExceeded));
  assert.deepEqual(statuses('Chat'), { deadlineExceeded: 1 });
});

test('a call that is refused because the client leaves too much unread', async (context) => {
  const { port, calls, statuses } = await serveCounted(context, { maxMemoryBytes: 50_000 });
  const client = await RawClient.open(port, setting(4, 0));
  context.after(() => client.close());
  const large = requestWith({ ':path': '/test.Echo/Large' });
  client.call(1, '40000', large);
  client.call(3, '40000', large);
  await client.sync();
  client.call(5, '1', large);
  assert.equal((await client.reply(5)).fields['grpc-status'], String(GrpcCode.resourceExhausted));
  assert.equal(statuses('Large').resourceExhausted, 1);
  assert.equal(calls.hasPendingCalls, false);
});

test('writes that the cluster accepts only after the clients’ deadline', async (context) => {
  const cluster = await Cluster.start(context, { size: 2 });
  const leader = await cluster.waitForLeader();
  const follower = await cluster.follower();
  const url = `http://127.0.0.1:${leader.clientPort}`;
  const sample = async (series: RegExp): Promise<number> => {
    const response = await fetch(`${url}/metrics`);
    const line = (await response.text()).split('\n').find((text) => series.test(text));
    return Number(line?.split(' ').at(-1));
  };
  const failedProposals = /^etcd_server_proposals_failed_total /;
  const before = await sample(failedProposals);
  follower.pause();
  const overGateway = fetch(`${url}/v3/kv/put`, {
    method: 'POST',
    headers: { 'grpc-timeout': '300m' },
    body: JSON.stringify({ key: 'YQ==' }),
  });
  await assert.rejects(leader.client.put('key', 'value', { timeoutMs: 300 }), /deadline/i);
  assert.equal((await overGateway).status, 504);
  follower.resume();
  // Their results may come after an election.
  while ((await sample(failedProposals)) < before + 2) await pause(100);
  const late = /^grpc_server_handled_total\{grpc_code="DeadlineExceeded",grpc_method="Put"/;
  assert.equal(await sample(late), 2);
});
