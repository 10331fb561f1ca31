/**
 * An etcd 3.6 joins a cluster that was bootstrapped at a later version and has gone down to 3.6. KVORUM_ETCD_RELEASE or
 * KVORUM_ETCD_ORACLE names one.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../../cluster/support/cluster.js';
import { etcdVersion } from '../../support/programs.js';
import { waitUntil } from '../../support/wait.js';
import { etcdReleases } from './support.js';

const etcd = etcdReleases().find(
  ({ program }) => program !== undefined && etcdVersion(program).startsWith('3.6.'),
)?.program;
const skip = etcd === undefined && 'there is no etcd 3.6 (KVORUM_ETCD_RELEASE)';

describe('after a downgrade to 3.6', { skip }, () => {
  it('an etcd of that release joins, although the log was short', async (test) => {
    if (etcd === undefined) return;
    const cluster = await Cluster.start(test, { size: 1 });
    const [initialMember] = cluster.members;
    assert.ok(initialMember !== undefined);
    const isAt = (version: string) => async (): Promise<boolean> =>
      (await cluster.status(initialMember))?.storageVersion === version;
    await waitUntil('version 3.7', isAt('3.7.0'));
    await initialMember.client.put('key', 'value');
    await initialMember.client.call(Maintenance.methods.downgrade, { action: 1, version: '3.6' });
    await waitUntil('version 3.6', isAt('3.6.0'));
    const newcomer = await cluster.add('newcomer', { isLearner: true, program: etcd });
    await cluster.promote(newcomer);
    assert.equal((await newcomer.client.get('key'))?.value.toString(), 'value');
  });
});
