/** The whole product once, through bin/etcd: the only test of the fast tier that starts servers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from './support/cluster.js';

test('three members take a put, tell a watcher, and go on when their leader is killed', async (t) => {
  const cluster = await Cluster.start(t, { size: 3 });
  const leader = await cluster.waitForLeader();
  const [watching, writing] = cluster.others(leader);
  assert.ok(watching && writing);
  const watch = watching.client.watch({ key: Buffer.from('greeting') });
  await watch.waitFor('its creation', ({ responses }) => responses.length > 0);
  await leader.client.put('greeting', 'hello');

  await leader.kill();
  await cluster.waitForLeader();
  assert.equal((await writing.client.get('greeting'))?.value.toString(), 'hello');
  await writing.client.put('greeting', 'goodbye');
  const events = await watch.waitForEvents(2);
  assert.deepEqual(
    events.map(({ kv }) => kv?.value.toString()),
    ['hello', 'goodbye'],
  );
});
