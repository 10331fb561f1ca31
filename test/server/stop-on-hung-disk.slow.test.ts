/** A member stops while a call waits for its hung disk, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { key, start } from './sick-scene.js';

for (const name of ['defragment', 'hash', 'hashKv', 'status'] as const) {
  test(`a call of ${name} leaves no timer behind`, async () => {
    // The stop gives up on the disk after five seconds.
    for (const hungMs of [0, 4900]) {
      const { cluster, leader, follower, at } = await start({ pausesOnDefragment: false });
      follower.disk.hang();
      await cluster.settle(at(leader).call(KV.methods.put, { key }));
      await cluster.run(hungMs);
      at(follower)
        .call(Maintenance.methods[name], {})
        .catch(() => {});
      await cluster.run(20);
      await cluster.settle(follower.stop());
      assert.deepEqual(follower.leftTimers, []);
    }
  });
}
