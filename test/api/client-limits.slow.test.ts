/** What clients can pile up, at each limit and beyond it. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { WATCH_BYTES } from '../../src/base/client-limits.js';
import { Auth, KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { Election } from '../../src/proto/generated/v3electionpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import { EtcdClient, prefixEnd, type WatchStream } from '../support/etcd-client.js';
import { type MemberOptions, preloading, startMember } from '../support/member.js';
import { isLong } from '../support/size.js';
import { waitUntil } from '../support/wait.js';

/** The defaults of the limits by number take minutes to reach. */

/** Starts a member as in a container of 256 MiB. Each call of the result opens a connection. */
async function start(t: TestContext, options: MemberOptions): Promise<() => EtcdClient> {
  const { NODE_OPTIONS } = preloading('process.constrainedMemory = () => 256 << 20');
  const environment = { NODE_OPTIONS: `${NODE_OPTIONS} --max-old-space-size=128` };
  const member = await startMember(t, { ...options, environment });
  return () => {
    const client = new EtcdClient(member.clientAddress);
    t.after(() => client.close());
    return client;
  };
}

/** Asks for watches, and returns the reasons of those that are refused. */
async function create(watch: WatchStream, count: number, keyBytes = 1): Promise<string[]> {
  const before = watch.responses.length;
  const createRequest = { key: Buffer.alloc(keyBytes, 'k') };
  for (let sent = 0; sent < count; sent++) watch.send({ createRequest });
  await watch.waitFor('answers', ({ responses }) => responses.length === before + count, 60_000);
  const refused = watch.responses.slice(before).filter(({ canceled }) => canceled);
  return refused.map(({ cancelReason }) => cancelReason);
}

test('watches are limited for a connection and for the member, until some end', async (t) => {
  const connect = await start(t, { flags: ['--max-watches=4'] });
  const client = connect();
  const [first, second, third] = [client.watch(), connect().watch(), connect().watch()];
  assert.deepEqual(await create(first, 2), []);
  assert.match(String(await create(client.watch(), 1)), /one client .*--max-watches/);
  const observed = client.collect(Election.methods.observe, { name: Buffer.from('e') });
  await assert.rejects(observed, /one client .*--max-watches/);
  assert.deepEqual(await create(second, 2), []);
  assert.match(String(await create(third, 1)), /this member .*--max-watches/);

  first.send({ cancelRequest: { watchId: 0n } });
  await first.waitFor('the cancel', ({ responses }) => responses.length === 3);
  first.send({ createRequest: { key: Buffer.from('k'), watchId: 1n } });
  await first.waitFor('the duplicate', ({ responses }) => responses[3]?.canceled === true);
  assert.deepEqual(await create(first, 1), []);
  second.cancel();
  while ((await create(third, 1)).length > 0);
  assert.deepEqual(await create(third, 1), []);
  await client.put('k', 'v');
  await third.waitForEvents(2);
});

for (const keyBytes of [isLong ? 20 : 5000, 500_000]) {
  test(`watches with keys of ${keyBytes} bytes fit into a small container`, async (t) => {
    const connect = await start(t, {});
    const fitting = Math.floor((16 << 20) / (WATCH_BYTES + keyBytes));
    for (const watch of [connect().watch(), connect().watch()]) {
      assert.deepEqual(await create(watch, fitting, keyBytes), []);
      assert.match(String(await create(watch, 1, keyBytes)), /--max-watch-bytes/);
    }
    const late = connect();
    assert.match(String(await create(late.watch(), 3, keyBytes)), /this member/);
    await late.put('a', 'v');
  });
}

test('leases are limited, also those asked for at once and those of locks', async (t) => {
  const client = (await start(t, { flags: ['--max-leases=3'] }))();
  const grant = (id: bigint) => client.call(Lease.methods.leaseGrant, { id, ttl: 600 });
  const results = await Promise.allSettled([1n, 2n, 3n, 4n, 5n].map(grant));
  assert.equal(results.filter(({ status }) => status === 'fulfilled').length, 3);
  await assert.rejects(grant(0n), { code: 8, message: /too many leases.*--max-leases/ });
  await assert.rejects(grant(1n), /lease already exists/);
  await assert.rejects(client.call(Lock.methods.lock, { name: Buffer.from('l') }), /--max-leases/);
  const leader = { name: Buffer.from('e'), key: Buffer.from('e/1'), rev: 1 };
  await assert.rejects(client.call(Election.methods.proclaim, { leader }), /--max-leases/);
  await client.call(Lease.methods.leaseRevoke, { id: 1n });
  await grant(6n);
});

test('calls that wait for a lock are limited by number and by size', async (t) => {
  const flags = ['--max-waiting-locks=2', '--max-waiting-lock-bytes=2000'];
  const client = (await start(t, { flags }))();
  const lock = (name: string) => client.call(Lock.methods.lock, { name: Buffer.from(name) });
  await assert.rejects(lock('n'.repeat(1001)), /--max-waiting-lock-bytes/);
  await lock('n'.repeat(1000));
  const { key } = await lock('l');
  const watch = client.watch({ key: Buffer.from('l/'), rangeEnd: Buffer.from('l0') });
  await watch.waitFor('the watch', ({ responses }) => responses.length === 1);
  const waiting = lock('l');
  await watch.waitForEvents(1);
  await assert.rejects(lock('l'), /too many requests.*--max-waiting-locks/);
  await client.call(Lock.methods.unlock, { key });
  await waiting;
  await lock('other');
});

test('users and roles are limited by number and by size', async (t) => {
  const flags = ['--max-users=2', '--max-roles=1', '--max-auth-bytes=1000', '--bcrypt-cost=4'];
  const client = (await start(t, { flags }))();
  const { methods } = Auth;
  const addUser = (name: string) => client.call(methods.userAdd, { name, password: 'p' });
  const results = await Promise.allSettled(['a', 'b', 'c'].map(addUser));
  assert.equal(results.filter(({ status }) => status === 'fulfilled').length, 2);
  await assert.rejects(addUser('c'), { code: 8, message: /too many users.*--max-users/ });
  await assert.rejects(addUser('a'), /user name already exists/);
  await client.call(methods.userDelete, { name: 'b' });
  await addUser('c');

  await client.call(methods.roleAdd, { name: 'r' });
  await assert.rejects(client.call(methods.roleAdd, { name: 's' }), /too many roles.*--max-roles/);
  const permit = (key: string) =>
    client.call(methods.roleGrantPermission, { name: 'r', perm: { key: Buffer.from(key) } });
  await permit('x'.repeat(500));
  await assert.rejects(permit('y'.repeat(500)), /--max-auth-bytes/);
  const hashed = { name: 'a', hashedPassword: 'aaaa'.repeat(200) };
  await assert.rejects(client.call(methods.userChangePassword, hashed), /--max-auth-bytes/);
  await client.call(methods.userChangePassword, { name: 'a', password: 'new' });
  await client.call(methods.roleRevokePermission, { role: 'r', key: Buffer.alloc(500, 'x') });
  await permit('y'.repeat(500));
});

/** Calls with 0, 1, … until one is refused for `reason`, and returns how many succeeded. */
async function fill(reason: RegExp, call: (index: number) => Promise<unknown>, atOnce = 100) {
  let next = 0;
  let accepted = 0;
  const goOn = async (): Promise<void> => {
    for (; ; accepted++) await call(next++);
  };
  await Promise.all(Array.from({ length: atOnce }, () => assert.rejects(goOn, reason)));
  return accepted;
}

test('a small container holds leases, users, roles and locks at their limits', async (t) => {
  const [leases, names, locks] = isLong ? [65_536, 20_000, 5000] : [500, 200, 50];
  const smaller = { leases, users: names, roles: names, 'waiting-locks': 2 * locks };
  const flags = isLong ? [] : Object.entries(smaller).map(([of, most]) => `--max-${of}=${most}`);
  const client = (await start(t, { flags }))();
  const { userAdd, roleAdd, roleGrantPermission } = Auth.methods;
  const grant = (index: number) =>
    client.call(Lease.methods.leaseGrant, { id: BigInt(index + 1), ttl: 600 });
  assert.equal(await fill(/--max-leases/, grant), leases);
  const options = { noPassword: true };
  const addUser = (index: number) => client.call(userAdd, { name: `u${index}`, options });
  assert.equal(await fill(/--max-users/, addUser), names);
  const addRole = (index: number) => client.call(roleAdd, { name: `r${index}` });
  assert.equal(await fill(/--max-roles/, addRole), names);
  const perm = { key: Buffer.alloc(1 << 20, 'k') };
  const permit = (index: number) => client.call(roleGrantPermission, { name: `r${index}`, perm });
  assert.equal(await fill(/--max-auth-bytes=8388608/, permit, 1), 7);

  // The first call for a name gets the lock, the others wait, and the last is refused.
  const overfill = async (name: Buffer, waiting: number, reason: RegExp): Promise<void> => {
    const lock = (lease: number) =>
      client.call(Lock.methods.lock, { name, lease: BigInt(lease) }, { timeoutMs: 300_000 });
    await lock(1);
    const key = name.subarray(0, 1);
    const range = { key, rangeEnd: prefixEnd(key), countOnly: true };
    const calls: Promise<unknown>[] = [];
    while (calls.length < waiting) {
      const batch = Math.min(100, waiting - calls.length);
      for (let sent = 0; sent < batch; sent++) calls.push(lock(calls.length + 2).catch(String));
      await waitUntil('the candidates', async () => {
        return (await client.call(KV.methods.range, range)).count === calls.length + 1;
      });
    }
    await assert.rejects(lock(waiting + 2), reason);
    await client.put('a', 'v');
  };
  await overfill(Buffer.alloc(200_000, 'n'), 10, /--max-waiting-lock-bytes=4194304/);
  await overfill(Buffer.from('l'), locks - 10, /--max-waiting-locks/);
});
