/** The reasons for which a member stops, and what only looks like one. In virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { ClusterQueries } from '../../src/peer/index.js';
import { Auth, Cluster, KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../sim/client.js';
import type { SimMachine } from '../sim/member.js';
import { Operator } from '../sim/operator.js';
import type { SimCluster } from './sim-cluster.js';
import {
  alone,
  assertStayOut,
  force,
  restore,
  SAVE_MS,
  SHORT_LOG,
  serving,
  start,
  upgraded,
  writeMany,
} from './steps.js';

async function leave(cluster: SimCluster, ...machines: SimMachine[]): Promise<Operator> {
  const operator = new Operator(() => cluster.machines, cluster.scheduler);
  await cluster.run(6000);
  for (const machine of machines) await cluster.settle(operator.remove(machine));
  await cluster.run(SAVE_MS);
  cluster.isSplit = true;
  return operator;
}

async function memberAdd(cluster: SimCluster, { peerUrl }: SimMachine): Promise<void> {
  const client = new SimClient(cluster.a, cluster.scheduler);
  await cluster.settle(client.call(Cluster.methods.memberAdd, { peerUrls: [peerUrl] }));
  await cluster.run(20_000);
}

test('a forced start stops the majority that has written since, whose data is kept as advised', async () => {
  const cluster = await serving();
  const { a, b, c } = cluster;
  await cluster.run(1000);
  cluster.isSplit = true;
  for (const { name } of [b, c]) cluster.network.cut('a', name);
  await cluster.run(5000);
  await force(cluster, a);
  await cluster.put('here', b);
  cluster.network.healAll();
  await cluster.run(5000);
  a.kill();
  await assertStayOut(cluster, b, c);
  for (const { failure, disk } of [b, c])
    disk.lose(/keep the data of this side.* rm ([^;]+)/.exec(`${failure}`)?.[1] ?? assert.fail());
  await start(cluster, b, c);
  assert.deepEqual(await cluster.keysAt(c), ['here', 'kept']);
});

test('a forced start that was given up does not stop the restore that follows it', async () => {
  const cluster = await serving({ backup: 'saves' });
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  await restore(cluster, [a, b]);
  await cluster.run(5000);
  await force(cluster, c);
  await start(cluster, a, b);
  await cluster.run(20_000);
  assert.deepEqual(await cluster.keysAt(b), ['kept']);
});

test('an old member stops when a restored cluster has removed it', async () => {
  const cluster = await serving({ backup: 'saves', server: { strictReconfigCheck: false } });
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  const id = c.server?.memberId ?? assert.fail();
  await restore(cluster, [a, b]);
  await start(cluster, a, b);
  await cluster.settle(
    new SimClient(a, cluster.scheduler).call(Cluster.methods.memberRemove, { id }),
  );
  await assertStayOut(cluster, c);
  assert.match(String(c.failure), /permanently removed/);
});

const TRIALS = {
  restore: (cluster: SimCluster, machine: SimMachine) =>
    restore(cluster, [machine], alone(machine)),
  async 'forced clone'(cluster: SimCluster, machine: SimMachine) {
    machine.kill();
    machine.disk = cluster.b.disk.copy();
    machine.configure({ forceNewCluster: true });
    for (const name of 'abc') cluster.network.cut(name, machine.name);
  },
};

for (const [trial, prepare] of Object.entries(TRIALS)) {
  test(`"member add" for a machine on which a ${trial} runs stops nobody`, async () => {
    const cluster = await serving({ names: [...'abcd'], backup: 'saves' });
    const d = cluster.machine('d');
    await leave(cluster, d);
    await prepare(cluster, d);
    await start(cluster, d);
    await cluster.put('trial', d);
    cluster.network.healAll();
    await cluster.run(20_000);
    await memberAdd(cluster, d);
    for (const name of 'abc')
      assert.deepEqual(await cluster.keysAt(cluster.machine(name)), ['kept']);
    d.renew({ initialClusterState: 'existing', forceNewCluster: false });
    await start(cluster, d);
    assert.deepEqual(await cluster.keysAt(d), ['kept']);
  });
}

test('a forced clone that is an etcd stops nobody when the added member has taken its place', async (context) => {
  const cluster = await serving({ names: [...'abcd'] });
  const d = cluster.machine('d');
  await leave(cluster, d);
  await TRIALS['forced clone'](cluster, d);
  await start(cluster, d);
  cluster.network.healAll();
  // The clone refuses the streams, and nobody answers a question until the new member has its name.
  const standing = context.mock.method(ClusterQueries.prototype, 'standing', () =>
    Promise.reject(new Error('silent')),
  );
  await memberAdd(cluster, d);
  d.renew({ initialClusterState: 'existing', forceNewCluster: false });
  await start(cluster, d);
  await cluster.run(1000);
  standing.mock.restore();
  context.mock.method(ClusterQueries.prototype, 'standing', async () => undefined);
  await cluster.run(5000);
  for (const machine of cluster.machines) assert.deepEqual(await cluster.keysAt(machine), ['kept']);
});

const WRITES = {
  key: (client: SimClient) => client.call(KV.methods.put, { key: Buffer.from('new') }),
  lease: (client: SimClient) => client.call(Lease.methods.leaseGrant, { ttl: 600 }),
  role: (client: SimClient) => client.call(Auth.methods.roleAdd, { name: 'new' }),
};

for (const [what, write] of Object.entries(WRITES)) {
  test(`a cluster of one that has a ${what} goes on beside the cluster that lists it`, async () => {
    const cluster = await upgraded();
    const { a, b, c } = cluster;
    for (const machine of [b, c]) machine.kill();
    a.loseDisk();
    await start(cluster, a);
    await cluster.settle<unknown>(write(new SimClient(a, cluster.scheduler)));
    a.losePower();
    await start(cluster, b, c);
    await start(cluster, a);
    await cluster.run(10_000);
    assert.equal(a.server?.timelineGuard.others.length, 2);
  });
}

test('a cluster of one on an old copy of its disk stops for a leader, but not for a candidate', async () => {
  const cluster = await serving({ server: SHORT_LOG });
  const { a, b, c } = cluster;
  const operator = await leave(cluster, b, c);
  const older = a.disk.copy();
  for (const machine of [b, c])
    await cluster.settle(operator.add(machine).then(() => operator.promote(machine)));
  // With a later term and a truncated WAL, their log looks like a continuation of the copy's.
  for (let elections = 0; elections < 3; elections++) {
    for (const machine of [a, b, c]) machine.kill();
    await start(cluster, a, b, c);
  }
  await writeMany(cluster, 'k');
  await cluster.run(1000);
  for (const machine of [a, b, c]) machine.kill();
  a.disk = older;
  await start(cluster, a);
  await assertStayOut(cluster, b);
  await cluster.put('reverted');
  await start(cluster, b, c);
  await assertStayOut(cluster, a);
  assert.match(String(a.failure), /a copy from before the others were added/);
});

test('a force token that was refused beside a restore does not act while that reboots', async () => {
  const cluster = await serving({ backup: 'saves' });
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  c.configure({ forceNewClusterOnce: c.server?.logEnd.occasion });
  for (const machine of [a, b, c]) machine.kill();
  await restore(cluster, [a, b]);
  await start(cluster, a, b);
  await assertStayOut(cluster, c);
  for (const machine of [a, b, c]) machine.kill();
  await assertStayOut(cluster, c);
  await force(cluster, c);
});
