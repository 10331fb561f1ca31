/** A member acknowledges entries before it has published itself, for seconds if that proposal is lost. */
import assert from 'node:assert/strict';
import test, { type TestContext } from 'node:test';
import { Publisher } from '../../src/server/membership/publisher.js';
import { SimCluster, type SimClusterOptions } from './sim-cluster.js';

/** `c` has come late and acknowledged a write, but the list of members does not show that it has run. */
async function withUnpublished(context: TestContext, options: SimClusterOptions) {
  const cluster = new SimCluster(options);
  const { a, b, c } = cluster;
  for (const machine of cluster.machines) machine.configure({ autoReplace: false });
  a.start();
  b.start();
  await cluster.until(() => a.service !== undefined && b.service !== undefined);
  for (const machine of [a, b]) {
    machine.kill();
    machine.configure({ autoReplace: true });
    machine.start();
  }
  await cluster.until(() => a.service !== undefined && b.service !== undefined);
  const publishing = context.mock.method(Publisher.prototype, 'start', () => {});
  c.start();
  await cluster.put('kept');
  await cluster.run(5000);
  publishing.mock.restore();
  const oldId = c.server?.memberId ?? 0n;
  assert.equal(c.server?.store.revision, 2);
  assert.deepEqual(a.server?.cluster.member(oldId)?.clientUrls, []);
  return { cluster, c, oldId };
}

for (const initialClusterState of ['new', 'existing'] as const) {
  for (const options of [{}, { backup: 'saves' }] as const) {
    const flags = `the state ${initialClusterState}${options.backup ? ' and a backup' : ''}`;

    test(`it does not take its id again after the loss of its disk, with ${flags}`, async (context) => {
      const { cluster, c } = await withUnpublished(context, options);
      c.renew({ initialClusterState, autoReplace: false });
      c.start();
      await cluster.until(() => c.failure !== undefined);
      assert.match(String(c.failure), /its data is gone.*etcdctl member replace/);
    });
  }

  test(`it replaces itself after the loss of its disk, with the state ${initialClusterState}`, async (context) => {
    const { cluster, c, oldId } = await withUnpublished(context, {});
    c.renew({ initialClusterState });
    c.start();
    await cluster.untilWhole();
    assert.notEqual(c.server?.memberId, oldId);
    assert.deepEqual(await cluster.keysAt(c), ['kept']);
  });
}
