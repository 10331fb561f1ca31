import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { KV, Watch, WatchRequest } from '../../src/proto/generated/etcdserverpb.js';
import { COUNTED, censusOf } from '../support/census.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { sized } from '../support/size.js';
import { PATIENCE_MS } from '../support/wait.js';
import { PATIENT_FLAGS } from './support/heavy-requests.js';
import { growthOf } from './support/holdings.js';

const ALL = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
const LONG = { timeoutMs: 120_000 };
const MB = 1_000_000;
const KEYS = sized({ quick: 120_000, full: 500_000 });
const LARGE_VALUES = sized({ quick: 40, full: 400 });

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

test(`a delete of ${KEYS} keys takes no more heap than a small member has`, async (context) => {
  const environment = { NODE_OPTIONS: `--max-old-space-size=${KEYS / 2000}` };
  const flags = ['--max-txn-ops=10000', ...PATIENT_FLAGS];
  const member = await startMember(context, { environment, flags });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await putMany(client, KEYS, 10_000);
  const { deleted } = await client.call(KV.methods.deleteRange, ALL, LONG);
  assert.equal(deleted, KEYS);
  await client.put('a', '1');
  assert.equal((await client.range('')).count, 1);
  assert.ok(member.isRunning);
});

/** By how many bytes the buffers of a member grow at most while `action` goes on. */
async function growthDuring(member: Member, action: () => Promise<unknown>): Promise<number> {
  const before = await censusOf(member);
  let [most, isDone] = [0, false];
  const count = async (): Promise<void> => {
    for (; !isDone; await delay(1000)) {
      most = Math.max(most, (await growthOf(member, before)).bufferBytes);
    }
  };
  await Promise.all([count(), action().finally(() => (isDone = true))]);
  return most;
}

test(`a watch that sees ${LARGE_VALUES} MB deleted at once holds them at most once`, async (context) => {
  const member = await startMember(context, { environment: COUNTED, flags: PATIENT_FLAGS });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  const value = 'v'.repeat(MB);
  for (let number = 0; number < LARGE_VALUES; number++) await client.put(`key-${number}`, value);
  const stream = client.grpc.bidirectional(Watch.methods.watch.path);
  stream.send(WatchRequest.encode({ createRequest: { ...ALL, prevKv: true } }));
  assert.ok(await stream.until(() => stream.received.length === 1, PATIENCE_MS));
  const growthBytes = await growthDuring(member, async () => {
    await client.call(KV.methods.deleteRange, ALL, LONG);
    assert.ok(await stream.until(() => stream.received.length === 2, 120_000));
  });
  assert.ok((stream.received[1]?.length ?? 0) > LARGE_VALUES * MB);
  context.diagnostic(`${growthBytes} bytes more`);
  assert.ok(growthBytes < 1.5 * LARGE_VALUES * MB, `it took ${Math.round(growthBytes / MB)} MB`);
  stream.cancel();
});
