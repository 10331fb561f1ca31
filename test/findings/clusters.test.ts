import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareClusters } from '../../src/cli/etcdctl/commands/status-clusters.js';
import type { EndpointReport } from '../../src/cli/etcdctl/output/result.js';
import { StatusResponse } from '../../src/proto/generated/etcdserverpb.js';
import { answer, timeline } from './reports.js';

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

async function detailByIds(...reports: EndpointReport[]) {
  const compared = await compareClusters(reports, () => assert.fail('it has asked for members'));
  return compared[0]?.findings[0]?.detail;
}

test('different timeline ids are different clusters, even with the same members and leader', async () => {
  assert.equal(
    await detailByIds(answer('a'), answer('b', { timeline: timeline('new') })),
    'cluster 7 on timeline old under leader a at a:2379; cluster 7 on timeline new under leader a at b:2379',
  );
});

test('members with one timeline id are one cluster, whatever leaders they name', async () => {
  assert.equal(await detailByIds(answer('a'), answer('b', { leaderId: 'b' })), undefined);
});

test("a member that shows the parent's id only lags, unless it is ignored or removed", async () => {
  const child = { timeline: timeline('new', 'move', 'old') };
  assert.equal(await detailByIds(answer('a', child), answer('b')), undefined);
  for (const apart of [{ ignored: 'b' }, { listed: 'a' }])
    assert.match(
      (await detailByIds(answer('a', { ...child, ...apart }), answer('b'))) ?? '',
      /new.*old/,
    );
});

test('a learner that replays the log may show any earlier id', async () => {
  const leader = answer('a', { timeline: timeline('newer', 'force', 'new'), learner: 'b' });
  assert.equal(await detailByIds(leader, answer('b')), undefined);
});
