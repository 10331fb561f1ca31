/** A follower has answered a write, and its acknowledgement has not reached the leader. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Auth, Cluster, KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { MessageType } from '../../src/raft/index.js';
import type { ServerOptions } from '../../src/server/index.js';
import { SimClient } from '../sim/client.js';
import type { SimMachine } from '../sim/member.js';
import { SimCluster } from '../start/sim-cluster.js';
import { force } from '../start/steps.js';

const { put, range } = KV.methods;
const { leaseGrant, leaseRevoke, leaseTimeToLive } = Lease.methods;
const key = Buffer.from('new');

const serverOf = (machine: SimMachine) => machine.server ?? assert.fail(machine.name);

async function startCluster(server: Partial<ServerOptions> = {}) {
  const cluster = await SimCluster.serving({
    server: { electionTicks: 10, strictReconfigCheck: false, snapshotCount: 1000, ...server },
  });
  await cluster.run(1000);
  const leader = cluster.machines.find((each) => serverOf(each).isLeader) ?? assert.fail();
  const [follower, third] = cluster.machines.filter((each) => each !== leader);
  assert.ok(follower && third);
  const leaderId = serverOf(leader).memberId;
  const at = (machine: SimMachine, user?: string) =>
    new SimClient(machine, cluster.scheduler, user);
  const loseAcknowledgements = (): void => {
    cluster.network.loses = ({ type, to }) =>
      type === MessageType.appendResponse && to === leaderId;
  };
  /** The follower answers, and the leader does not learn of the commit. */
  const ahead = async (write: (client: SimClient) => Promise<unknown>): Promise<void> => {
    loseAcknowledgements();
    await cluster.settle(write(at(follower)));
    assert.ok(serverOf(follower).appliedIndex > serverOf(leader).committedIndex);
  };
  /** The requests have time for a wrong answer before acknowledgements get through again. */
  const answersTo = <T>(...requests: Promise<T>[]): Promise<T[]> => {
    cluster.scheduler.after(200, () => cluster.network.healAll());
    return cluster.settle(Promise.all(requests));
  };
  const renewEverywhere = (id: bigint) =>
    cluster.machines.map((each) => serverOf(each).leases.requests.renew(id));
  const ttlEverywhere = (id: bigint, keys = false) =>
    cluster.machines.map((each) => at(each).call(leaseTimeToLive, { id, keys }));
  return {
    cluster,
    leader,
    follower,
    third,
    at,
    loseAcknowledgements,
    ahead,
    answersTo,
    renewEverywhere,
    ttlEverywhere,
  };
}

describe('while a follower is ahead of its leader,', () => {
  it('every member reads the write', async () => {
    const { cluster, at, ahead, answersTo } = await startCluster();
    await ahead((client) => client.call(put, { key }));
    const reads = cluster.machines.map(async (each) => (await at(each).call(range, { key })).count);
    assert.deepEqual(await answersTo(...reads), [1, 1, 1]);
  });

  it('the other follower reads it without waiting for the leader', async () => {
    const { cluster, third, ahead } = await startCluster();
    await ahead((client) => client.call(put, { key }));
    assert.deepEqual(await cluster.keysAt(third), ['kept', 'new']);
  });

  it('a lease that it has granted exists', async () => {
    const { ahead, answersTo, renewEverywhere, ttlEverywhere } = await startCluster();
    await ahead((client) => client.call(leaseGrant, { id: 7n, ttl: 60 }));
    const granted = ttlEverywhere(7n).map(async (answer) => (await answer).grantedTtl);
    assert.deepEqual(await answersTo(...renewEverywhere(7n), ...granted), Array(6).fill(60));
  });

  it('a lease that it has revoked is gone', async () => {
    const { cluster, leader, at, ahead, answersTo, ...leases } = await startCluster();
    await cluster.settle(at(leader).call(leaseGrant, { id: 7n, ttl: 60 }));
    await cluster.settle(Promise.all(leases.renewEverywhere(7n)));
    await ahead((client) => client.call(leaseRevoke, { id: 7n }));
    assert.equal(serverOf(leader).leases.requests.renewNow(7n), undefined);
    const left = leases.ttlEverywhere(7n).map(async (answer) => (await answer).ttl);
    assert.deepEqual(
      await answersTo(...leases.renewEverywhere(7n), ...left),
      [0, 0, 0, -1, -1, -1],
    );
  });

  it('a lease has the key that it has attached', async () => {
    const { cluster, leader, at, ahead, answersTo, ttlEverywhere } = await startCluster();
    await cluster.settle(at(leader).call(leaseGrant, { id: 7n, ttl: 60 }));
    await ahead((client) => client.call(put, { key, lease: 7n }));
    for (const { keys } of await answersTo(...ttlEverywhere(7n, true)))
      assert.deepEqual(keys, [key]);
  });

  it('requests for other leases do not wait', async () => {
    const { cluster, leader, at, ahead, renewEverywhere, ttlEverywhere } = await startCluster();
    for (const id of [7n, 8n]) await cluster.settle(at(leader).call(leaseGrant, { id, ttl: 60 }));
    await ahead((client) => client.call(leaseRevoke, { id: 8n }));
    const granted = ttlEverywhere(7n).map(async (answer) => (await answer).grantedTtl);
    const answers = await cluster.settle(Promise.all([...renewEverywhere(7n), ...granted]));
    assert.deepEqual(answers, Array(6).fill(60));
  });

  it('the leader admits a caller whom it has given a role', async () => {
    const { cluster, leader, at, ahead, answersTo } = await startCluster();
    const { userAdd, roleAdd, userGrantRole, authEnable, userList } = Auth.methods;
    const root = at(leader);
    for (const name of ['root', 'second'])
      await cluster.settle(root.call(userAdd, { name, options: { noPassword: true } }));
    await cluster.settle(root.call(roleAdd, { name: 'root' }));
    await cluster.settle(root.call(userGrantRole, { user: 'root', role: 'root' }));
    await cluster.settle(root.call(authEnable, {}));
    await cluster.run(100);
    await ahead((client) => client.call(userGrantRole, { user: 'second', role: 'root' }));
    const [answer] = await answersTo(at(leader, 'second').call(userList, {}));
    assert.deepEqual(answer?.users, ['root', 'second']);
  });

  it('it adds no member before the leader has', async () => {
    const { leader, follower, at, ahead, answersTo } = await startCluster();
    await ahead((client) => client.call(put, { key }));
    const request = { peerUrls: ['http://d:2380'], isLearner: true };
    const adding = at(follower).call(Cluster.methods.memberAdd, request);
    assert.deepEqual(await answersTo(adding.then(() => serverOf(leader).cluster.memberCount)), [4]);
  });

  it('a transfer of the leadership keeps the write', async () => {
    const { cluster, leader, third, ahead, answersTo } = await startCluster();
    await ahead((client) => client.call(put, { key }));
    await answersTo(serverOf(leader).leadership.moveTo(serverOf(third).memberId));
    assert.deepEqual(await cluster.keysAt(third), ['kept', 'new']);
  });

  it('no check takes it for corrupt, or for behind', async () => {
    const checks = { corruptCheckTimeMs: 500, stateCheckIntervalMs: 500 };
    const { cluster, leader, follower, ahead } = await startCluster(checks);
    let finished = 0;
    cluster.onLine = (_, line) => {
      if (line === 'finished peer corruption check') finished++;
    };
    await ahead((client) => client.call(put, { key }));
    await cluster.run(3000);
    assert.equal(serverOf(leader).lagOf(serverOf(follower).memberId), 0);
    cluster.network.healAll();
    await cluster.run(3000);
    assert.ok(finished > 0);
    assert.doesNotMatch(cluster.log.join('\n'), /differ|must be less|alarm/);
  });

  it('a forced start on the leader keeps the write', async () => {
    const { cluster, leader, follower, third, ahead } = await startCluster();
    await ahead((client) => client.call(put, { key }));
    follower.kill();
    third.kill();
    await force(cluster, leader);
    assert.deepEqual(await cluster.keysAt(leader), ['kept', 'new']);
  });
});

it('a read does not wait for announced entries that the next leader lacks', async () => {
  const { cluster, leader, follower, third, at } = await startCluster();
  cluster.network.loses = ({ type }) => type === MessageType.append;
  for (let count = 0; count < 20; count++)
    at(follower)
      .call(put, { key })
      .catch(() => {});
  await cluster.run(50);
  const reading = at(third).call(range, { key });
  await cluster.run(50);
  leader.kill();
  cluster.network.healAll();
  assert.equal((await cluster.settle(reading)).count, 0);
});

for (const other of ['hangs too', 'is down']) {
  it(`reads and leases go on if the proposer's disk hangs, and the other follower ${other}`, async () => {
    const { cluster, leader, follower, third, at } = await startCluster();
    follower.disk.hang();
    if (other === 'is down') third.kill();
    else third.disk.hang();
    at(follower)
      .call(put, { key })
      .catch(() => {});
    await cluster.run(50);
    const { raft, leases, committedIndex } = serverOf(leader);
    assert.ok(raft.driver.node.visibleIndex > committedIndex);
    for (const machine of cluster.machines.filter(({ isAlive }) => isAlive)) {
      const { count } = await cluster.settle(at(machine).call(range, { key }, { timeoutMs: 200 }));
      assert.equal(count, 0);
    }
    assert.equal(await cluster.settle(leases.requests.renew(7n)), 0);
  });
}

it('reads go on if the other follower falls silent after a disk has begun to hang', async () => {
  const { cluster, leader, follower, third, at } = await startCluster();
  const thirdId = serverOf(third).memberId;
  const write = (name: string) => at(follower).call(put, { key: Buffer.from(name) });
  follower.disk.hang();
  write('committed').catch(() => {});
  await cluster.run(1000);
  cluster.network.loses = ({ from }) => from === thirdId;
  write('new').catch(() => {});
  await cluster.run(50);
  const { count } = await cluster.settle(at(leader).call(range, { key }, { timeoutMs: 200 }));
  assert.equal(count, 0);
});
