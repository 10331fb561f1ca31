import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Permission_Type } from '../../src/proto/generated/authpb.js';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import type { GrpcCallOptions } from '../support/grpc.js';
import { sized } from '../support/size.js';
import { Cluster } from './support/cluster.js';
import type { ClusterMember } from './support/cluster-member.js';

const { methods } = Auth;
const ROUNDS = sized({ quick: 5, full: 20 });

async function login({ client }: ClusterMember, name: string): Promise<GrpcCallOptions> {
  const { token } = await client.call(methods.authenticate, { name, password: name });
  return { metadata: { token } };
}

test('what one member has just said of a user holds at all others', async (context) => {
  const cluster = await Cluster.start(context, { size: 3, flags: ['--bcrypt-cost=4'] });
  const [first, second, third] = cluster.members;
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  await first.client.call(methods.userAdd, { name: 'root', password: 'root' });
  await first.client.call(methods.userGrantRole, { user: 'root', role: 'root' });
  await first.client.call(methods.authEnable, {});
  for (let round = 0; round < ROUNDS; round++) {
    const name = `user ${round}`;
    const key = Buffer.from(name);
    const root = await login(first, 'root');
    await second.client.call(methods.userAdd, { name, password: name }, root);
    await third.client.call(methods.roleAdd, { name }, root);
    await first.client.call(methods.userGrantRole, { user: name, role: name }, root);
    const perm = { permType: 2, key } as const;
    await second.client.call(methods.roleGrantPermission, { name, perm }, root);
    const user = await login(third, name);
    await first.client.put(name, '1', user);
    assert.equal((await second.client.get(name, user))?.value.toString(), '1');
    const watch = second.client.watch({ key }, user);
    await watch.waitFor('watch', ({ responses }) => responses.length > 0);
    assert.equal(watch.responses[0]?.canceled, false, watch.responses[0]?.cancelReason);
    // Where he was an administrator a moment ago he is none any more.
    await first.client.call(methods.userGrantRole, { user: name, role: 'root' }, root);
    await second.client.call(methods.userList, {}, user);
    await first.client.call(methods.userDelete, { name }, root);
    await assert.rejects(second.client.get(name, user), /invalid auth token/);
    await watch.waitFor('end', ({ responses }) => responses.some(({ canceled }) => canceled));
    watch.cancel();
  }
});

test('a grant replaces the permission of its range, also beside another one with the same key', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const key = Buffer.from('/app/');
  const rangeEnd = Buffer.from('/app0');
  const { READ, WRITE, READWRITE } = Permission_Type;
  for (const [at, { client }] of cluster.members.entries()) {
    const name = `role ${at}`;
    const grant = (permType: Permission_Type, rangeEnd?: Buffer) =>
      client.call(methods.roleGrantPermission, { name, perm: { permType, key, rangeEnd } });
    await client.call(methods.roleAdd, { name });
    await grant(WRITE);
    await grant(READWRITE, rangeEnd);
    for (const lowered of [READ, WRITE, READ]) {
      await grant(lowered, rangeEnd);
      for (const member of cluster.members) {
        const { perm } = await member.client.call(methods.roleGet, { role: name });
        assert.deepEqual(
          perm.map((each) => `${each.permType} ${each.rangeEnd}`),
          [`${WRITE} `, `${lowered} /app0`],
        );
      }
    }
  }
});
