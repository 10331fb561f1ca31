import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import {
  Auth,
  KV,
  Maintenance,
  Cluster as Members,
} from '../../src/proto/generated/etcdserverpb.js';
import type { EtcdClient } from '../support/etcd-client.js';
import { PATIENCE_MS } from '../support/wait.js';
import { Cluster } from './support/cluster.js';

const QUOTA_BYTES = 4 * 1024 * 1024;
const VALUE = 'v'.repeat(64 * 1024);
const SPACE_EXCEEDED = /database space exceeded/;

/** Puts until there is no free space. */
async function fill(client: EtcdClient): Promise<void> {
  for (let number = 0; number < 1000; number++) {
    try {
      await client.put(`large/${number}`, VALUE);
    } catch (error) {
      assert.match(String(error), SPACE_EXCEEDED);
      return;
    }
  }
  throw new Error('the quota does not hold');
}

async function canPut(client: EtcdClient): Promise<boolean> {
  try {
    await client.put('small', 'value');
    return true;
  } catch (error) {
    assert.match(String(error), SPACE_EXCEEDED);
    return false;
  }
}

async function waitForSpace(client: EtcdClient): Promise<void> {
  const deadlineMs = performance.now() + PATIENCE_MS;
  while (!(await canPut(client))) {
    assert.ok(performance.now() < deadlineMs, 'there is space, but no write may use it');
    await setTimeout(200);
  }
}

const cases = [
  { title: 'one member', size: 1, quotas: [QUOTA_BYTES] },
  { title: 'one of three members that is full alone', size: 3, quotas: [0, QUOTA_BYTES, 0] },
];

for (const { title, size, quotas } of cases) {
  test(`${title}: after deletes and a compaction writes go on without any command`, async (context) => {
    const memberFlags = quotas.map((quota) => [`--quota-backend-bytes=${quota}`]);
    const cluster = await Cluster.start(context, { size, memberFlags });
    const [first] = cluster.members;
    assert.ok(first !== undefined);
    const { client } = first;
    await fill(client);
    assert.equal(await canPut(client), false);
    const { header } = await client.call(KV.methods.deleteRange, {
      key: Buffer.from('large/'),
      rangeEnd: Buffer.from('large0'),
    });
    await client.call(KV.methods.compact, { revision: header?.revision ?? 0 });
    await waitForSpace(client);
    const { alarms } = await client.call(Maintenance.methods.alarm, { action: 0 });
    assert.deepEqual(alarms, []);
  });
}

test('a put is refused only if it was not applied, also when many reach the quota at once', async (context) => {
  const memberFlags = [[`--quota-backend-bytes=${QUOTA_BYTES}`]];
  const cluster = await Cluster.start(context, { size: 1, memberFlags });
  const [member] = cluster.members;
  assert.ok(member !== undefined);
  const { client } = member;
  const keys = Array.from({ length: 200 }, (_, number) => `large/${number}`);
  const outcomes = await Promise.allSettled(keys.map((key) => client.put(key, VALUE)));
  const accepted = keys.filter((_, index) => outcomes[index]?.status === 'fulfilled');
  const { kvs } = await client.range('large/');
  assert.deepEqual(kvs.map(({ key }) => key.toString()).sort(), accepted.sort());
  assert.equal(await canPut(client), false);
});

test('the alarm of a full member ends with its removal, also if it comes only then', async (context) => {
  const memberFlags = [0, 0, QUOTA_BYTES].map((quota) => [`--quota-backend-bytes=${quota}`]);
  const cluster = await Cluster.start(context, { size: 3, memberFlags });
  const [first, , full] = cluster.members;
  assert.ok(first !== undefined && full !== undefined);
  await fill(full.client);
  await cluster.remove(full);
  await waitForSpace(first.client);
  const late = { action: 1, memberId: full.id, alarm: 1 } as const;
  // The members check every two seconds, so one of them may end the alarm before the put arrives.
  for (let attempt = 1; ; attempt++) {
    await first.client.call(Maintenance.methods.alarm, late);
    if (!(await canPut(first.client))) break;
    assert.ok(attempt < 10, 'the late alarm does not stop writes');
  }
  await waitForSpace(first.client);
});

test('an alarm that a client has raised stays while the member checks its space', async (context) => {
  const cluster = await Cluster.start(context, { size: 1 });
  const [member] = cluster.members;
  assert.ok(member !== undefined);
  const { client } = member;
  const learner = { peerUrls: ['http://127.0.0.1:1'], isLearner: true };
  const removedId = (await client.call(Members.methods.memberAdd, learner)).member?.id ?? 0n;
  await client.call(Members.methods.memberRemove, { id: removedId });
  const alarmIds = async (): Promise<bigint[]> => {
    const { alarms } = await client.call(Maintenance.methods.alarm, { action: 0 });
    return alarms.map(({ memberId }) => memberId);
  };
  await client.call(Maintenance.methods.alarm, { action: 1, memberId: member.id, alarm: 1 });
  // Each check ends the alarm of a removed member, so the first one is over when that has happened twice.
  for (let checks = 0; checks < 2; checks++) {
    await client.call(Maintenance.methods.alarm, { action: 1, memberId: removedId, alarm: 1 });
    while ((await alarmIds()).includes(removedId)) await setTimeout(100);
  }
  assert.deepEqual(await alarmIds(), [member.id]);
});

test('the alarm is not raised by a write that would be refused anyway', async (context) => {
  const memberFlags = [[`--quota-backend-bytes=${QUOTA_BYTES}`, '--bcrypt-cost=4']];
  const cluster = await Cluster.start(context, { size: 1, memberFlags });
  const [member] = cluster.members;
  assert.ok(member !== undefined);
  const { client } = member;
  for (let number = 0; number < 50; number++) await client.put(`large/${number}`, VALUE);
  for (const name of ['root', 'stranger']) {
    await client.call(Auth.methods.userAdd, { name, password: name });
  }
  await client.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(Auth.methods.authEnable, {});
  const login = async (name: string) => {
    const { token } = await client.call(Auth.methods.authenticate, { name, password: name });
    return { metadata: { token } };
  };
  const tooLarge = { key: Buffer.from('k'), value: Buffer.alloc(1_400_000) };
  const stranger = await login('stranger');
  await assert.rejects(client.call(KV.methods.put, tooLarge, stranger), /permission denied/);
  const txn = { success: [{ requestPut: tooLarge }] };
  await assert.rejects(client.call(KV.methods.txn, txn, stranger), /permission denied/);
  await assert.rejects(client.call(KV.methods.put, tooLarge), /user name is empty/);
  await client.call(KV.methods.put, { key: Buffer.from('small') }, await login('root'));
});
