import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Permission_Type } from '../../src/proto/generated/authpb.js';
import { Auth, KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import { WriteAllowance } from '../../src/server/services/tenant-quotas/write-allowance.js';
import { EtcdClient } from '../support/etcd-client.js';
import { ManualClock } from '../support/manual-clock.js';
import { startMember } from '../support/member.js';
import { waitUntil } from '../support/wait.js';

/** Adds the users root and guest, whose names are their passwords. Returns how they log in. */
async function enableUsers(client: EtcdClient) {
  const { methods } = Auth;
  for (const name of ['root', 'guest'])
    await client.call(methods.userAdd, { name, password: name });
  await client.call(methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(methods.authEnable, {});
  return async (name: string) => {
    const { token } = await client.call(methods.authenticate, { name, password: name });
    return { metadata: { token } };
  };
}

test('so many writes a second are allowed, and a few more at once', () => {
  const clock = new ManualClock();
  const allowance = new WriteAllowance(10, clock);
  allowance.used(10);
  assert.equal(allowance.isLeft, false);
  clock.advance(100);
  assert.equal(allowance.isLeft, true);
  clock.advance(60_000);
  assert.equal(allowance.isLeft, true);
  allowance.used(9);
  assert.equal(allowance.isLeft, true);
  // A delete of many keys is not paid for in minutes.
  allowance.used(100_000);
  clock.advance(10_200);
  assert.equal(allowance.isLeft, true);
  assert.equal(new WriteAllowance(0, clock).isLeft, false);
  assert.equal(new WriteAllowance(Infinity, clock).isLeft, true);
});

test('a rule counts what was there, limits all kinds of writes, and outlives a restart', async (t) => {
  const member = await startMember(t);
  let client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  await client.put('/a/old', 'x'.repeat(900));
  await client.put('kvorum/quotas//a/', '{"bytes":2000}');
  await client.put('kvorum/quotas//b/', '{"writesPerSecond":0}');
  await client.put('kvorum/quotas//c/', 'nonsense');
  await member.stop();
  await member.start();
  client.close();
  client = new EtcdClient(member.clientAddress);

  const put = (key: string, size: number) => ({
    requestPut: { key: Buffer.from(key), value: Buffer.alloc(size, 'y') },
  });
  const txn = (...success: ReturnType<typeof put>[]) => client.call(KV.methods.txn, { success });
  const isFull = /mvcc: database space exceeded/;
  await txn(put('/a/1', 300));
  await assert.rejects(txn(put('/a/2', 400), put('/a/3', 400)), isFull);
  await assert.rejects(client.put('/a/2', 'x'.repeat(1000)), isFull);
  // In place of what is there it fits.
  await txn(put('/a/old', 1000));
  await txn(put('/elsewhere', 5000));
  await assert.rejects(client.put('/b/1', ''), /etcdserver: too many requests/);
  await assert.rejects(
    client.call(KV.methods.deleteRange, { key: Buffer.from('/b/1') }),
    /etcdserver: too many requests/,
  );
  const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
  assert.match(metrics, /^kvorum_quota_refusals_total 4$/m);
  await client.put('/c/1', 'x'.repeat(5000));
  await client.call(KV.methods.deleteRange, { key: Buffer.from('/a/old') });
  await client.put('/a/2', 'x'.repeat(1000));
});

test('who may not write below a prefix learns nothing about its quota', async (t) => {
  const member = await startMember(t, { flags: ['--bcrypt-cost=4'] });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const key = Buffer.from('/a/1');
  await client.put('kvorum/quotas//a/', '{"writesPerSecond":0}');
  const isRefused = (): Promise<boolean> => {
    const put = client.put('/a/1', '');
    return put.then(() => false).catch(() => true);
  };
  while (!(await isRefused())) await pause(50);
  const login = await enableUsers(client);
  const guest = await login('guest');
  await assert.rejects(client.put('/a/1', '', guest), /permission denied/);
  await assert.rejects(client.call(KV.methods.deleteRange, { key }, guest), /permission denied/);
  await assert.rejects(client.put('/a/1', ''), /user name is empty/);
  const root = await login('root');
  await assert.rejects(client.put('/a/1', '', root), /too many requests/);
  // A lock writes a key too.
  const lock = (user = {}) => client.call(Lock.methods.lock, { name: Buffer.from('/a') }, user);
  await assert.rejects(lock(guest), /permission denied/);
  await assert.rejects(lock(), /user name is empty/);
  await assert.rejects(lock(root), /too many requests/);
});

test('who is no user cannot stop all writes with a lock that finds no space', async (t) => {
  const flags = ['--bcrypt-cost=4', '--quota-backend-bytes=1'];
  const member = await startMember(t, { flags });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const login = await enableUsers(client);
  const root = await login('root');
  const name = Buffer.from('name');
  const alarmCount = async (): Promise<number> => {
    const { alarms } = await client.call(Maintenance.methods.alarm, {}, root);
    return alarms.length;
  };
  for (const lease of [0n, 7n]) {
    await assert.rejects(client.call(Lock.methods.lock, { name, lease }), /user name is empty/);
  }
  assert.equal(await alarmCount(), 0);
  await assert.rejects(client.call(Lock.methods.lock, { name }, root), /space exceeded/);
  assert.equal(await alarmCount(), 1);
});

test('what a member catches up with after a start does not count as new writes', async (t) => {
  // Only the log has the writes, so all of them are applied again.
  const flags = ['--backend-batch-interval=1h', '--backend-batch-limit=1000000'];
  const member = await startMember(t, { flags });
  let client = new EtcdClient(member.clientAddress);
  const restart = async (end: () => Promise<unknown>): Promise<void> => {
    client.close();
    await end();
    await member.start();
    client = new EtcdClient(member.clientAddress);
  };
  t.after(() => client.close());
  await client.put('kvorum/quotas//a/', '{"writesPerSecond":100}');
  await restart(() => member.stop());
  for (let written = 0; written < 250;) {
    const put = client.put('/a/1', '');
    await put.then(() => written++).catch(() => pause(20));
  }
  await restart(() => member.kill());
  await client.put('/a/1', '');
});

test('the quota of a role covers all that it may write, follows its permissions, and binds only its users', async (t) => {
  const member = await startMember(t, { flags: ['--bcrypt-cost=4'] });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const login = await enableUsers(client);
  const root = await login('root');
  const role = 'bücher';
  const grant = (key: string, rangeEnd: string) => {
    const perm = {
      permType: Permission_Type.WRITE,
      key: Buffer.from(key),
      rangeEnd: Buffer.from(rangeEnd),
    };
    return client.call(Auth.methods.roleGrantPermission, { name: role, perm }, root);
  };
  await client.call(Auth.methods.roleAdd, { name: role }, root);
  await client.call(Auth.methods.userGrantRole, { user: 'guest', role }, root);
  await grant('/a/', '/a0');
  await grant('/z', '\0');
  await client.put('/a/old', 'x'.repeat(4000), root);
  await client.put('/m', 'x'.repeat(4000), root);
  await client.put(`kvorum/role-quotas/${role}`, '{"bytes":10000}', root);
  /** Asks in a transaction that writes nothing: both of its branches must fit. */
  const fits = async (bytes: number): Promise<boolean> => {
    const failure = [{ requestPut: { key: Buffer.from('/a/new'), value: Buffer.alloc(bytes) } }];
    try {
      await client.call(KV.methods.txn, { failure }, await login('guest'));
      return true;
    } catch (error) {
      assert.match(String(error), /database space exceeded/);
      return false;
    }
  };

  await waitUntil('the first count', async () => !(await fits(7000)));
  await client.put('/zz', 'x'.repeat(3000), await login('guest'));
  await waitUntil('the second range', async () => !(await fits(4000)));
  assert.equal(await fits(2000), true);
  await grant('/m', '');
  await waitUntil('the new permission', async () => !(await fits(500)));
  await client.put('/a/more', 'x'.repeat(20_000), root);

  await client.put(`kvorum/role-quotas/${role}`, '{"writesPerSecond":0}', root);
  const guest = await login('guest');
  const isTooOften = (error: unknown): boolean => /too many requests/.test(String(error));
  await waitUntil('the new rule', () => client.put('/m', '', guest).then(() => false, isTooOften));
  await assert.rejects(
    client.call(KV.methods.deleteRange, { key: Buffer.from('/m') }, guest),
    isTooOften,
  );
});
