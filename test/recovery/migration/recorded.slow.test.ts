/** A member starts on the data directories of real etcd that are in test/data/etcd-data. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { Auth, KV, Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../../support/directories.js';
import { startMember } from '../../support/member.js';
import { waitUntil } from '../../support/wait.js';
import {
  clientOf,
  holdingsOf,
  leaseText,
  permissionText,
  RECORDED,
  unpackRecorded,
} from './support.js';

for (const release of RECORDED) {
  describe(`on the data directory of etcd ${release}`, () => {
    it('a member is who that etcd was, and holds what it held', async (test) => {
      const dataDirectory = join(temporaryDirectory(test), 'data');
      const expected = unpackRecorded(release, dataDirectory);
      const member = await startMember(test, { dataDirectory });
      const client = clientOf(test, member.clientAddress);

      for (const { revision, hash, compactRevision } of expected.hashKV) {
        const answer = await client.call(Maintenance.methods.hashKv, {
          revision: BigInt(revision),
        });
        assert.deepEqual([answer.hash, answer.compactRevision], [hash, compactRevision]);
        assert.equal(answer.header?.memberId, BigInt(expected.memberId));
        assert.equal(answer.header?.clusterId, BigInt(expected.clusterId));
      }
      const holdings = await holdingsOf(member.clientAddress);
      assert.equal(holdings.revision, expected.revision);
      const leases = expected.leases.map(({ id, grantedTTL, keys }) =>
        leaseText(
          BigInt.asIntN(64, BigInt(id)),
          grantedTTL,
          keys.map((key) => Buffer.from(key, 'base64')),
        ),
      );
      assert.deepEqual(holdings.leases, leases.sort());
      assert.deepEqual(
        holdings.users,
        expected.users.map(({ name, roles }) => `${name}: ${roles}`),
      );
      assert.deepEqual(
        holdings.roles,
        expected.roles
          .filter(({ name }) => name !== 'root')
          .map(({ name, permissions }) => {
            const texts = permissions.map((p) => permissionText(p.type, p.key, p.rangeEnd));
            return `${name}: ${texts}`;
          }),
      );
      assert.equal(holdings.members.length, expected.members.length);

      // Whichever member leads, the cluster keeps its version while it may return to that etcd.
      const version = `${release.split('.', 2).join('.')}.0`;
      const answer = await (await fetch(`${member.peerUrl}/version`)).text();
      assert.ok(answer.startsWith(`{"etcdserver":"${version}","etcdcluster":"${version}"`), answer);

      await client.call(Auth.methods.authEnable, {});
      for (const { name, password } of expected.users) {
        if (password === null) continue;
        const { token } = await client.call(Auth.methods.authenticate, { name, password });
        assert.notEqual(token, '');
      }
    });
  });
}

it('the cluster leaves the version of etcd 3.4, which logs passwords as plain text, by itself', async (test) => {
  const dataDirectory = join(temporaryDirectory(test), 'data');
  unpackRecorded('3.4.23', dataDirectory);
  const member = await startMember(test, { dataDirectory, flags: ['--snapshot-count=100'] });
  const client = clientOf(test, member.clientAddress);
  const version = async (): Promise<string> => (await fetch(`${member.peerUrl}/version`)).text();
  assert.match(await version(), /"etcdcluster":"3.4.0"/);
  for (let count = 0; count < 100; count++)
    await client.call(KV.methods.put, { key: Buffer.from('k') });
  await waitUntil('a higher version', async () => /"etcdcluster":"3.7.0"/.test(await version()));
});
