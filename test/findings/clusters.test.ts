import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareClusters } from '../../src/cli/etcdctl/commands/status-clusters.js';
import { StatusResponse } from '../../src/proto/generated/etcdserverpb.js';

/** Members 1, 2, … of cluster 7: the leader that each names, and the list that its quorum confirms. */
async function detailOf(...members: [leader: bigint, confirmed?: bigint[]][]) {
  const reports = members.map(([leader], at) => {
    const header = { clusterId: 7n, memberId: BigInt(at + 1) };
    const status = StatusResponse.decode(StatusResponse.encode({ header, leader }));
    return { endpoint: `${at + 1}`, status, verdict: 'any', findings: [], restricted: false };
  });
  const compared = await compareClusters(
    reports,
    async (endpoint) => members[Number(endpoint) - 1]?.[1],
  );
  return compared[0]?.findings[0]?.detail;
}

test('two members that were both forced are different clusters', async () => {
  assert.equal(
    await detailOf([1n, [1n]], [2n, [2n]]),
    'cluster 7 under leader 1 at 1; cluster 7 under leader 2 at 2',
  );
});

test('members that name different leaders during an election are one cluster', async () => {
  assert.equal(await detailOf([1n, [1n, 2n, 3n]], [2n, [1n, 2n, 3n]], [0n]), undefined);
});

test('a removed leader that has not stepped down yet is no second cluster', async () => {
  assert.equal(await detailOf([1n], [2n, [2n, 3n]], [2n, [2n, 3n]]), undefined);
  assert.equal(await detailOf([1n, [2n, 3n]], [2n, [2n, 3n]]), undefined);
});
