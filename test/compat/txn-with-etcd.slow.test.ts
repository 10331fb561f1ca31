/** An older etcd skips some checks of a transaction that came through another member. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Auth, KV } from '../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../cluster/support/cluster.js';
import { missingProgramNotice, oracleServer, serverUnderTest } from '../support/programs.js';

for (const [leader, name] of ['etcd', 'kvorum'].entries()) {
  test(`a transaction that is refused changes nothing at an etcd of the same cluster, if ${name} leads`, async (t) => {
    const etcd = oracleServer();
    if (etcd === undefined) return t.skip(missingProgramNotice('etcd'));
    const programs = [etcd, serverUnderTest()];
    const cluster = await Cluster.start(t, {
      size: 2,
      leader,
      programs,
      flags: ['--bcrypt-cost=4'],
    });
    const [theirs, ours] = cluster.members.map(({ client }) => client);
    assert.ok(theirs !== undefined && ours !== undefined);
    const { methods } = Auth;
    for (const name of ['root', 'writer']) {
      await theirs.call(methods.userAdd, { name, password: 'p' });
      await theirs.call(methods.roleAdd, { name });
      await theirs.call(methods.userGrantRole, { user: name, role: name });
    }
    const [key, other] = [Buffer.from('k'), Buffer.from('other')];
    await theirs.call(methods.roleGrantPermission, { name: 'writer', perm: { permType: 2, key } });
    await theirs.call(methods.authEnable, {});
    const login = async (client: typeof ours) => {
      const { token } = await client.call(methods.authenticate, { name: 'writer', password: 'p' });
      return { metadata: { token } };
    };
    const writer = await login(ours);
    await ours.put('k', 'before', writer);

    const requestPut = { key, value: Buffer.from('after') };
    for (const [request, reason] of [
      [{ success: [{ requestPut }, { requestRange: { key: other } }] }, /permission denied/],
      [{ compare: [{ key: other, version: 0 }], success: [{ requestPut }] }, /permission denied/],
      [{ success: [{ requestPut }, { requestRange: { key, revision: 99 } }] }, /future revision/],
    ] as const) {
      await assert.rejects(ours.call(KV.methods.txn, request, writer), reason);
    }
    for (const client of [theirs, ours]) {
      assert.equal(String((await client.get('k', await login(client)))?.value), 'before');
    }
  });
}
