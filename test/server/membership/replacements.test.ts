import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClusterQueries, type ReplacementRequest } from '../../../src/peer/index.js';
import { Auth } from '../../../src/proto/generated/etcdserverpb.js';
import { PromotionAccess } from '../../../src/server/membership/index.js';
import { SimClient } from '../../sim/client.js';
import { SimCluster } from '../../start/sim-cluster.js';

const FIVE = ['a', 'b', 'c', 'd', 'e'];

/** Asks `a` to replace `c`, as `c` would unless there are `changes`. */
function replace(cluster: SimCluster, changes: Partial<ReplacementRequest> = {}) {
  const server = cluster.a.server ?? assert.fail();
  const oldId = cluster.members.find(({ name }) => name === 'c')?.id ?? 0n;
  const own = { clusterId: server.clusterId, name: 'c', peerUrls: [cluster.c.peerUrl], oldId };
  return server.replacements.replace({ ...own, ...changes });
}

async function assertRefused(
  cluster: SimCluster,
  reason: RegExp,
  changes: Partial<ReplacementRequest> = {},
): Promise<void> {
  const { members } = cluster;
  const refusal = { name: 'ReplacementRefusedError', message: reason };
  await assert.rejects(cluster.settle(replace(cluster, changes)), refusal);
  assert.deepEqual(cluster.members, members);
}

/** `c` has been down for a while. */
async function withoutC(names = ['a', 'b', 'c']): Promise<SimCluster> {
  const cluster = await SimCluster.serving({ names, server: { strictReconfigCheck: false } });
  cluster.c.kill();
  await cluster.run(6000);
  return cluster;
}

test('a replacement puts a learner with the same name and URLs in the place of a member', async () => {
  const cluster = await withoutC();
  const members = await cluster.settle(replace(cluster));
  const roles = members.map(({ name, peerUrls, isLearner }) => `${name} ${peerUrls} ${isLearner}`);
  const expected = ['a http://a:2380 false', 'b http://b:2380 false', 'c http://c:2380 true'];
  assert.deepEqual(roles.sort(), expected);
});

test('a member that still runs is not replaced', async () => {
  const cluster = await SimCluster.serving();
  await cluster.run(6000);
  await assertRefused(cluster, /is still running/);
  const own = { peerUrls: [cluster.a.peerUrl], oldId: cluster.a.server?.memberId ?? 0n };
  await assertRefused(cluster, /is still running/, own);
});

test('a request that arrives late does not remove the successor', async () => {
  const cluster = await withoutC();
  const oldId = cluster.members.find(({ name }) => name === 'c')?.id ?? 0n;
  await cluster.settle(replace(cluster));
  await assertRefused(cluster, /members have changed/, { oldId });
});

test('a stranger is not added', async () => {
  const cluster = await withoutC();
  const elsewhere = { peerUrls: ['http://x:2380'], oldId: 0n };
  await assertRefused(cluster, /x is not a member/, { ...elsewhere, name: 'x' });
  await assertRefused(cluster, /c has other peer URLs/, elsewhere);
  await assertRefused(cluster, /another cluster/, { clusterId: 5n });
});

test('nobody is removed without a quorum', async () => {
  const cluster = await withoutC();
  cluster.b.kill();
  await assertRefused(cluster, /no quorum/);
});

test('nobody is removed while a needed member has only just come back', async () => {
  const cluster = await withoutC();
  cluster.b.kill();
  await cluster.run(1000);
  cluster.b.start();
  await cluster.until(() => cluster.b.service !== undefined);
  await assertRefused(cluster, /steadily connected/);
});

test('nobody is removed if the cluster has its limit of learners', async () => {
  const cluster = await withoutC();
  const changes = cluster.a.server?.membershipChanges ?? assert.fail();
  await cluster.settle(changes.add(['http://reader:2380'], true));
  await assertRefused(cluster, /--max-learners/);
});

test('a member makes one replacement at a time', async () => {
  const cluster = await withoutC(FIVE);
  const first = replace(cluster);
  await assert.rejects(replace(cluster), /another replacement is in progress/);
  assert.equal((await cluster.settle(first)).length, 5);
});

test('a replacement gets its vote although the leader is an etcd that wants a token for that', async (t) => {
  const cluster = await SimCluster.serving();
  const root = new SimClient(cluster.a, cluster.scheduler);
  const { userAdd, userGrantRole, authEnable } = Auth.methods;
  await cluster.settle(root.call(userAdd, { name: 'root', options: { noPassword: true } }));
  await cluster.settle(root.call(userGrantRole, { user: 'root', role: 'root' }));
  await cluster.settle(root.call(authEnable, {}));
  t.mock.method(ClusterQueries.prototype, 'fact', async () => undefined);
  t.mock.method(PromotionAccess.prototype, 'check', () => Promise.reject(new Error('no token')));
  cluster.wipe(cluster.c);
  await cluster.untilWhole();
});

test('a member that is added again within the same second gets another id', async () => {
  const cluster = await SimCluster.serving({ names: ['a'] });
  const { membershipChanges: changes } = cluster.a.server ?? assert.fail();
  const ids = new Set<bigint>();
  for (let round = 0; round < 5; round++) {
    const { member } = await cluster.settle(changes.add(['http://b:2380'], true));
    await cluster.settle(changes.remove(member.id));
    ids.add(member.id);
  }
  assert.equal(ids.size, 5);
});
