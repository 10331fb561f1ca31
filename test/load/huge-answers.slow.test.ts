import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV, type RequestOp } from '../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../src/proto/wire.js';
import { EtcdClient } from '../support/etcd-client.js';
import type { GrpcError } from '../support/grpc.js';
import { startMember } from '../support/member.js';

const ALL = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
const RESOURCE_EXHAUSTED = 8;
const LONG = { timeoutMs: 120_000 };

function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

const put = (key: string, value: string | Buffer): Init<RequestOp> => ({
  requestPut: { key: Buffer.from(key), value: Buffer.from(value) },
});

test('a transaction whose answer no message can hold is applied, and only its client told', async (context) => {
  const member = await startMember(context);
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  const value = Buffer.alloc(1_000_000, 'v');
  for (const index of times(35, (number) => number)) {
    await client.call(KV.methods.txn, { success: [put(`large-${index}`, value)] });
  }
  const everything = times(127, () => ({ requestRange: ALL }));
  await assert.rejects(
    client.call(KV.methods.txn, { success: [put('small', 'written'), ...everything] }, LONG),
    (error: GrpcError) => {
      assert.equal(error.code, RESOURCE_EXHAUSTED);
      assert.match(
        error.details,
        /^trying to send message larger than max \(44\d{8} vs\. 2147483647\)$/,
      );
      return true;
    },
  );
  assert.equal((await client.get('small'))?.value.toString(), 'written');
  assert.ok(member.isRunning);
});

test('a small request cannot ask for more than the memory holds', async (context) => {
  const environment = { NODE_OPTIONS: '--max-old-space-size=400' };
  const member = await startMember(context, { environment });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  for (const first of times(200, (index) => index * 100)) {
    const puts = times(100, (index) => put(`key-${first + index}`, 'value'));
    await client.call(KV.methods.txn, { success: puts });
  }
  // No two of them are the same, so that nothing can be shared.
  const whole = (number: number): Init<RequestOp> => ({
    requestRange: { ...ALL, limit: 1_000_000 + number },
  });
  const nested = times(30, (outer) => ({
    requestTxn: { success: times(30, (inner) => whole(outer * 30 + inner)) },
  }));
  const request = { success: [put('small', 'written'), ...nested] };
  const calls = [
    client.call(KV.methods.txn, request, LONG),
    client.call(KV.methods.txn, request, LONG),
  ];
  for (const outcome of await Promise.allSettled(calls)) {
    // On a busy machine the time of the request may be over before that much is read.
    assert.match(
      String(outcome.status === 'rejected' && outcome.reason),
      /more at a time|timed out/,
    );
  }
  assert.equal((await client.get('small'))?.version, 2);
  assert.ok(member.isRunning);
});

test('a small request cannot write the whole store again', async (context) => {
  const member = await startMember(context);
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  const value = Buffer.alloc(1_000_000, 'v');
  const keys = times(130, (number) => `large-${number}`);
  for (const key of keys) await client.call(KV.methods.txn, { success: [put(key, value)] });
  const keep = (key: string): Init<RequestOp> => ({
    requestPut: { key: Buffer.from(key), ignoreValue: true },
  });
  const nested = (some: readonly string[]) => ({ requestTxn: { success: some.map(keep) } });
  const keepAll = { success: [nested(keys.slice(0, 65)), nested(keys.slice(65))] };
  await assert.rejects(client.call(KV.methods.txn, keepAll, LONG), /request is too large/);
  const { header } = await client.call(KV.methods.txn, { success: keys.slice(0, 20).map(keep) });
  assert.equal(header?.revision, keys.length + 2);
  assert.deepEqual((await client.get('large-19'))?.value, value);
});
