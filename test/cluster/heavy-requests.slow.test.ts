/** Requests that ask for much work, in a cluster. test/load/others-wait shows that heartbeats get their turns. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { fillStore } from '../load/support/fill.js';
import { HEAVY_REQUESTS } from '../load/support/heavy-requests.js';
import { CENSUS_FLAG, censusOf } from '../support/census.js';
import { serverUnderTest } from '../support/programs.js';
import { isLong, UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';

const KEYS = isLong ? 100_000 : 30_000;

/** Three members that no slow machine makes elect again: the leader has the longest timeout. */
async function startSteady(context: TestContext, program = serverUnderTest()) {
  const cluster = await Cluster.start(context, { size: 3, leader: 0, program });
  const [, leader, follower] = cluster.members;
  assert.ok(leader && follower);
  await cluster.lead(leader);
  return { cluster, client: leader.client, follower };
}

test(`with ${KEYS} keys, all members hold the same after the heavy requests`, {
  skip: UNLESS_FULL,
}, async (context) => {
  const { cluster, client } = await startSteady(context);
  for (const { path, bytes } of HEAVY_REQUESTS) {
    await fillStore(client, KEYS);
    await client.grpc.unary(path, bytes, { timeoutMs: 120_000 });
  }
  const revision = await client.put('last', 'word');
  const hashes = await Promise.all(cluster.members.map((each) => cluster.hashAt(each, revision)));
  assert.equal(new Set(hashes).size, 1);
});

test('a follower does not read the ranges of a write, nor again after a restart', async (context) => {
  const own = serverUnderTest();
  const leadingArguments = [CENSUS_FLAG, ...own.leadingArguments];
  const { client, follower } = await startSteady(context, { ...own, leadingArguments });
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
    const metrics = await (await fetch(`http://${follower.clientAddress}/metrics`)).text();
    const ranges = Number(/^etcd_mvcc_range_total (\d+)/m.exec(metrics)?.[1]);
    const { objects, bufferBytes } = await censusOf(follower);
    assert.ok(ranges < 30, `${ranges} ranges were read`);
    assert.ok(objects < 100_000 && bufferBytes < 64 << 20, `${objects} and ${bufferBytes}`);
  };
  await hasApplied();
  await follower.kill();
  await follower.start();
  await hasApplied();
});
