/** Requests that ask for much work do not cost a leader its followers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { fillStore } from '../load/support/fill.js';
import { HEAVY_READS, HEAVY_WRITES, NESTED_HEAVY_WRITES } from '../load/support/heavy-requests.js';
import { privateMemoryBytes } from '../load/support/process-memory.js';
import { Cluster, waitUntil } from './support/cluster.js';
import { isLong } from './support/run.js';

const KEYS = isLong ? 100_000 : 30_000;

test(`with ${KEYS} keys no request ends the term of a leader`, async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const { client } = await cluster.waitForLeader();
  const termOf = async (): Promise<number> =>
    (await client.call(Maintenance.methods.status, {})).raftTerm;
  await fillStore(client, KEYS);
  const term = await termOf();
  for (const { name, path, bytes } of [...HEAVY_READS, ...HEAVY_WRITES, ...NESTED_HEAVY_WRITES]) {
    await fillStore(client, KEYS);
    await client.grpc.unary(path, bytes, { timeoutMs: 120_000 });
    assert.equal(await termOf(), term, name);
  }
});

test('a follower does not read the ranges of a write, nor again after a restart', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const { client } = await cluster.waitForLeader();
  const follower = await cluster.follower();
  await fillStore(client, 20_000);
  // 900 different ranges over all keys would take gigabytes.
  const all = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
  const nested = Array.from({ length: 30 }, (_, outer) => ({
    requestTxn: {
      success: Array.from({ length: 30 }, (_, inner) => ({
        requestRange: { ...all, limit: 1_000_000 + outer * 30 + inner },
      })),
    },
  }));
  const put = { requestPut: { key: Buffer.from('small'), value: Buffer.from('written') } };
  const call = client.call(KV.methods.txn, { success: [put, ...nested] }, { timeoutMs: 120_000 });
  await assert.rejects(call, /more at a time|timed out/);
  const hasApplied = async (): Promise<void> => {
    await waitUntil(
      'the write',
      async () => (await follower.client.get('small').catch(() => {}))?.version === 1,
    );
    assert.ok(privateMemoryBytes(follower) < 300 * 2 ** 20);
  };
  await hasApplied();
  await follower.kill();
  await follower.start();
  await hasApplied();
});
