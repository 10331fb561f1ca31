import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { GrpcError } from '../support/grpc.js';
import { isLong, sized, UNLESS_FULL } from '../support/size.js';
import { Cluster } from './support/cluster.js';
import type { ClusterMember } from './support/cluster-member.js';
import type { PeerNetwork } from './support/peer-network.js';
import { ClusterRun } from './support/run.js';

const ROUNDS = isLong ? 4 : 1;

test('a follower is cut off and comes back; then the leader; then everybody', async (context) => {
  const { run, cluster, network } = await start(context);
  for (let round = 0; round < ROUNDS; round++) {
    const follower = await cluster.follower();
    network.isolate(follower.name, namesOf(cluster.others(follower)));
    await run.progress();
    network.healAll();
    await run.progress();

    const leader = await cluster.waitForLeader();
    network.isolate(leader.name, namesOf(cluster.others(leader)));
    const successor = await cluster.waitForLeader(cluster.others(leader));
    assert.notEqual(successor.name, leader.name);
    await run.progress();
    network.healAll();
    await cluster.waitForLeader();

    for (const { name } of cluster.members) network.isolate(name, namesOf(cluster.members));
    await run.standstill();
    network.healAll();
    await run.progress();
  }
  await run.finish();
});

test('the others do not hear the leader, while it hears them; then the other way round', {
  skip: UNLESS_FULL,
}, async (context) => {
  const { run, cluster, network } = await start(context);
  for (let round = 0; round < ROUNDS; round++) {
    const silent = await cluster.waitForLeader();
    for (const { name } of cluster.others(silent)) network.cut(silent.name, name);
    await cluster.waitForLeader(cluster.others(silent));
    await run.progress();
    network.healAll();

    const deaf = await cluster.waitForLeader();
    for (const { name } of cluster.others(deaf)) network.cut(name, deaf.name);
    // Without answers from a quorum it may not keep the others from electing.
    await cluster.waitForLeader(cluster.others(deaf));
    await run.progress();
    network.healAll();
    await cluster.waitForLeader();
  }
  await run.finish();
});

test('connections break in the middle of a record, on a network with delays', async (context) => {
  const { run, cluster, network } = await start(context);
  const names = namesOf(cluster.members);
  for (let round = 0; round < sized({ quick: 3, full: 8, long: 32 }); round++) {
    const [one = '', other = ''] = run.dice.distinct(2, names.length).map((at) => names[at] ?? '');
    network.delay(one, other, run.dice.below(30));
    network.reset(one, other);
    await run.progress(10);
  }
  network.healAll();
  await run.finish();
});

test('who is cut off does not say that a lock is still held, which others have taken', async (context) => {
  const cluster = await Cluster.start(context, { size: 3, withNetwork: true });
  const { network } = cluster;
  assert.ok(network !== undefined);
  const follower = await cluster.follower();
  await follower.client.put('lock', 'mine');
  const others = cluster.others(follower);
  network.isolate(follower.name, namesOf(others));
  const leader = await cluster.waitForLeader(others);
  await leader.client.put('lock', 'theirs');
  const compare = [{ key: Buffer.from('lock'), target: 3 as const, value: Buffer.from('mine') }];
  const asking = follower.client.call(KV.methods.txn, { compare }, { timeoutMs: 2000 });
  await assert.rejects(asking, GrpcError);
  network.healAll();
  const { succeeded } = await follower.client.call(KV.methods.txn, { compare });
  assert.equal(succeeded, false);
});

interface Parts {
  readonly run: ClusterRun;
  readonly cluster: Cluster;
  readonly network: PeerNetwork;
}

async function start(context: TestContext): Promise<Parts> {
  const run = await ClusterRun.start(context, { size: 3, withNetwork: true });
  const { cluster } = run;
  const { network } = cluster;
  assert.ok(network !== undefined);
  return { run, cluster, network };
}

function namesOf(members: readonly ClusterMember[]): string[] {
  return members.map(({ name }) => name);
}
