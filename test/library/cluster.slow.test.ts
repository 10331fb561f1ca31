/** Clusters in the process of a test: members that stop, hang and come back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import type { Cleanup } from '../support/cleanup.js';
import { EtcdClient } from '../support/etcd-client.js';

function connect(cleanup: Cleanup, { url }: { readonly url: string }): EtcdClient {
  const client = new EtcdClient(new URL(url).host);
  cleanup.after(() => client.close());
  return client;
}

test('a cluster goes on while one member is away', async (t) => {
  await using cluster = await startCluster({ members: 3 });
  const leader = await cluster.leader();
  const clients = new Map(cluster.members.map((member) => [member, connect(t, member)]));
  await clients.get(leader)?.put('a', '1');

  await t.test(
    'the leader hangs: its clients hear nothing, the others have a new one',
    async () => {
      await leader.pause();
      const hanging = clients.get(leader)?.get('a', { timeoutMs: 100 }) ?? Promise.resolve();
      await assert.rejects(hanging, /DEADLINE_EXCEEDED/);
      const successor = await cluster.leader();
      assert.notEqual(successor.name, leader.name);
      await clients.get(successor)?.put('a', '2');
      leader.resume();
      assert.equal((await clients.get(leader)?.get('a'))?.value.toString(), '2');
    },
  );

  await t.test('a member is stopped, and comes back with its data at its address', async () => {
    const [first, second] = cluster.members;
    assert.ok(first !== undefined && second !== undefined);
    const { url } = first;
    await first.stop();
    await assert.rejects(async () => await clients.get(first)?.get('a'), /UNAVAILABLE/);
    await assert.rejects(first.pause(), { message: 'member1 is not running' });
    await clients.get(second)?.put('a', '3');
    await first.restart();
    assert.equal(first.url, url);
    assert.equal((await connect(t, first).get('a'))?.value.toString(), '3');
  });

  await t.test('a member that is stopped while it restarts stays away', async () => {
    const [first] = cluster.members;
    assert.ok(first !== undefined);
    const restarted = assert.rejects(first.restart(), { message: 'member1 was stopped again' });
    await first.stop();
    await restarted;
    await assert.rejects(first.pause(), { message: 'member1 is not running' });
  });

  await t.test('after a reset all members run, and none has anything', async () => {
    const [first, second, third] = cluster.members;
    await second?.pause();
    await cluster.reset();
    for (const member of [first, second, third]) {
      assert.ok(member !== undefined);
      const { kvs } = await connect(t, member).range('');
      assert.deepEqual(kvs, []);
    }
  });
});

test('a cluster that is stopped says so at once', async () => {
  const cluster = await startCluster({ members: 1 });
  await cluster.stop();
  await assert.rejects(cluster.leader(), { message: 'the cluster is stopped' });
});

test('a cluster that cannot start says why', async () => {
  await assert.rejects(startCluster({ members: 0 }), {
    message: 'a cluster cannot have 0 members',
  });
  await assert.rejects(startCluster({ flags: { 'heartbeat-interval': 400 } }), {
    message:
      '--election-timeout[500ms] should be at least as 5 times as --heartbeat-interval[400ms]',
  });
});
