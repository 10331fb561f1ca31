import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';

const { methods } = Auth;
const ROOT = { name: 'root', password: 'root' };

test('a login comes through while others are given and deprived of roles all the time', async (context) => {
  const member = await startMember(context);
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await client.call(methods.userAdd, ROOT);
  await client.call(methods.userAdd, { name: 'other', password: 'other' });
  await client.call(methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(methods.authEnable, {});
  const { token } = await client.call(methods.authenticate, ROOT);
  const root = { metadata: { token } };
  let isLoggedIn = false;
  const changes = async (): Promise<void> => {
    while (!isLoggedIn) {
      await client.call(methods.userGrantRole, { user: 'other', role: 'root' }, root);
      await client.call(methods.userRevokeRole, { name: 'other', role: 'root' }, root);
    }
  };
  const login = client.call(methods.authenticate, ROOT).finally(() => {
    isLoggedIn = true;
  });
  const [answer] = await Promise.all([login, changes()]);
  assert.notEqual(answer.token, '');
});
