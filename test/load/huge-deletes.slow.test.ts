import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV, Watch, WatchRequest } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { privateMemoryBytes } from './support/process-memory.js';

const ALL = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
const LONG = { timeoutMs: 120_000 };
const MB = 1_000_000;

/** Puts so many keys with short values, in as few transactions as possible. */
async function putMany(client: EtcdClient, keys: number, keysPerTxn: number): Promise<void> {
  for (let first = 0; first < keys; first += keysPerTxn) {
    const success = Array.from({ length: keysPerTxn }, (_, index) => {
      const key = Buffer.from(`/registry/events/default/${first + index}`);
      return { requestPut: { key, value: Buffer.from('value') } };
    });
    await client.call(KV.methods.txn, { success }, LONG);
  }
}

test('a delete of 500,000 keys takes no more heap than a small member has', async (context) => {
  const environment = { NODE_OPTIONS: '--max-old-space-size=250' };
  // How long a request may take follows the election timeout.
  const slowly = ['--heartbeat-interval=2000', '--election-timeout=20000'];
  const flags = ['--max-txn-ops=10000', ...slowly];
  const member = await startMember(context, { environment, flags });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await putMany(client, 500_000, 10_000);
  const { deleted } = await client.call(KV.methods.deleteRange, ALL, LONG);
  assert.equal(deleted, 500_000);
  await client.put('a', '1');
  assert.equal((await client.range('')).count, 1);
  assert.ok(member.isRunning);
});

/** By how much the memory of a member grows at most while `action` goes on. */
async function growthDuring(member: Member, action: () => Promise<unknown>): Promise<number> {
  const before = privateMemoryBytes(member);
  let most = before;
  const timer = setInterval(() => {
    most = Math.max(most, privateMemoryBytes(member));
  }, 10);
  try {
    await action();
  } finally {
    clearInterval(timer);
  }
  return most - before;
}

test('a watch that sees 400 MB deleted at once takes little more memory than these', async (context) => {
  const member = await startMember(context);
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  const value = 'v'.repeat(MB);
  for (let number = 0; number < 400; number++) await client.put(`key-${number}`, value);
  const stream = client.grpc.bidirectional(Watch.methods.watch.path);
  stream.send(WatchRequest.encode({ createRequest: { ...ALL, prevKv: true } }));
  assert.ok(await stream.until(() => stream.received.length === 1, 30_000));
  const growthBytes = await growthDuring(member, async () => {
    await client.call(KV.methods.deleteRange, ALL, LONG);
    assert.ok(await stream.until(() => stream.received.length === 2, 120_000));
  });
  assert.ok((stream.received[1]?.length ?? 0) > 400 * MB);
  assert.ok(growthBytes < 600 * MB, `it took ${Math.round(growthBytes / MB)} MB`);
  stream.cancel();
});
