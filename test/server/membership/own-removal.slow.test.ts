/** A client asks a member to remove itself. Real members, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from '../../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../../sim/client.js';
import { SimCluster } from '../../start/sim-cluster.js';

/** The member that leaves never learns from Raft that a further change is committed. */
async function start(names: string, isLeader = false) {
  const cluster = await SimCluster.serving({
    names: [...names],
    server: { autoReplace: false, strictReconfigCheck: false, electionTicks: 10, preVote: true },
  });
  await cluster.run(5000);
  const machine = cluster.machines.find(({ server }) => server?.isLeader === isLeader);
  const server = machine?.server;
  assert.ok(machine && server);
  const id = server.memberId;
  const others = cluster.machines.filter((other) => other !== machine);
  // A new leader commits an entry of its own first.
  const lastCommit = server.committedIndex + Number(isLeader);
  cluster.network.loses = ({ to, commit }) => to === id && commit > lastCommit;
  return { cluster, machine, server, id, others };
}

for (const names of ['ab', 'abc'])
  for (const role of ['follower', 'leader'])
    test(`a ${role} of ${names.length} that hears of its removal from a peer answers the client`, async () => {
      const { cluster, machine, server, id, others } = await start(names, role === 'leader');
      const client = new SimClient(machine, cluster.scheduler);
      const { members } = await cluster.settle(client.call(Cluster.methods.memberRemove, { id }));
      assert.deepEqual(
        members.map(({ name }) => name).sort(),
        others.map(({ name }) => name),
      );
      assert.ok(server.cluster.member(id), 'it has not applied the removal');
      assert.ok(server.scope.isClosed, 'it has stopped before it answers');
    });

test('other changes that wait at the removed member do not succeed', async () => {
  const { cluster, server, id } = await start('abc');
  const { membershipChanges: changes } = server;
  const calls = [changes.remove(id), changes.remove(7n), changes.add(['http://d:2380'], true)];
  const results = await cluster.settle(Promise.allSettled(calls));
  assert.deepEqual(
    results.map(({ status }) => status),
    ['fulfilled', 'rejected', 'rejected'],
  );
});

test('a removal that only a forced member reports is no success', async () => {
  const { cluster, machine, server, id, others } = await start('abcde');
  const forced = others.find((other) => !other.server?.isLeader) ?? assert.fail();
  cluster.isSplit = true;
  forced.kill();
  const isolate = (from: typeof others): void => {
    for (const { name } of from.filter((other) => other !== forced)) {
      cluster.network.cut(name, forced.name);
      cluster.network.cut(forced.name, name);
    }
  };
  isolate([machine, ...others]);
  forced.configure({ forceNewCluster: true });
  forced.start();
  await cluster.until(() => forced.service !== undefined);
  cluster.network.healAll();
  isolate(others);
  // Without its leader, it turns to all members.
  cluster.network.loses = ({ from, to }) => from === id || to === id;
  await assert.rejects(cluster.settle(server.membershipChanges.remove(id)), /server stopped/);
});
