/** What is written below a prefix has limits of its own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { MAX_RULES } from '../../src/base/quota-rule.js';
import { parseBytes } from '../../src/cli/etcdctl/commands/quota.js';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { etcdctl } from './golden-replay.js';

test('sizes are read as people write them', () => {
  assert.deepEqual(['500', '20M', '1.5GB', '2Gi', '1 kB', 'x', '-1', '1G/s'].map(parseBytes), [
    500,
    20e6,
    1.5e9,
    2 ** 31,
    1000,
    undefined,
    undefined,
    undefined,
  ]);
});

test('who has filled his prefix is refused, may change and delete, and disturbs nobody', async (t) => {
  const member = await startMember(t);
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const run = async (...args: string[]): Promise<string> => {
    const { stdout, stderr } = await etcdctl([...args, `--endpoints=${member.clientAddress}`]);
    return stdout.toString() + stderr;
  };
  const value = 'x'.repeat(10_000);
  await client.put('/tenants/a/before', value);
  assert.equal(
    await run('quota', 'set', '/tenants/a/', '--bytes=50k'),
    'Quota for /tenants/a/ set\n',
  );

  let written = 0;
  const fill = async (): Promise<boolean> => {
    try {
      await client.put(`/tenants/a/${written}`, value);
      written++;
      return false;
    } catch (error) {
      assert.match(String(error), /mvcc: database space exceeded/);
      return true;
    }
  };
  // The rule is taken up within a second; what is written until then counts as well.
  while (!(await fill())) await pause(50);
  await client.put('/tenants/b/1', value);
  await client.put('/tenants/a/before', 'y'.repeat(10_000));
  const { alarms } = await client.call(Maintenance.methods.alarm, {});
  assert.deepEqual(alarms, []);
  assert.match(
    await run('quota', 'list'),
    /^ *SIZE +LIMIT +WRITES\/S +LIMIT +PREFIX\n.* 50 kB .* - +\/tenants\/a\/\n$/,
  );

  await run('del', '/tenants/a/', '--prefix');
  assert.equal(await fill(), false);
  await run('quota', 'remove', '/tenants/a/');
  assert.match(await run('quota', 'remove', '/tenants/a/'), /has no quota/);
});

test('an invalid quota is shown as such, and so many fit that members apply all', async (t) => {
  const member = await startMember(t);
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const run = async (...args: string[]): Promise<string> => {
    const { stdout, stderr } = await etcdctl([...args, `--endpoints=${member.clientAddress}`]);
    return stdout.toString() + stderr;
  };
  await client.put('kvorum/quotas//a/', 'nonsense');
  await client.put('kvorum/quotas//b/', '{"bytes":1000}');
  assert.match(await run('quota', 'list'), /invalid +0 +invalid +\/a\/\n.* 1.0 kB .*\/b\/\n$/);
  const others = Array.from({ length: MAX_RULES - 2 }, (_, tenant) => {
    return client.put(`kvorum/quotas/${tenant}/`, '{"bytes":1000}');
  });
  await Promise.all(others);
  assert.match(await run('quota', 'set', '/c/', '--bytes=1M'), /already 1000 quotas/);
  assert.match(await run('quota', 'set', '/b/', '--bytes=1M'), /Quota for \/b\/ set/);
});

test('a role is given a quota, listed with what its prefixes hold, and freed again', async (t) => {
  const member = await startMember(t, { flags: ['--bcrypt-cost=4'] });
  const run = async (line: string): Promise<string> => {
    const { stdout, stderr } = await etcdctl([
      ...line.split(' '),
      `--endpoints=${member.clientAddress}`,
    ]);
    return stdout.toString() + stderr;
  };
  assert.match(await run('quota set --role=shop --bytes=1M'), /role name not found/);
  assert.match(await run('quota set --role=root --bytes=1M'), /root cannot have a quota/);
  assert.match(
    await run('quota set /a/ --role=shop --bytes=1M'),
    /a prefix as its argument, or --role/,
  );
  await run('role add shop');
  assert.match(
    await run('quota set --role=shop --bytes=1M'),
    /^Quota for role shop set\n.*no effect until/,
  );
  for (const prefix of ['/a/', '/a/inner/', '/b/']) {
    await run(`role grant-permission shop write ${prefix} --prefix`);
    await run(`put ${prefix}1 ${'x'.repeat(10_000)}`);
  }
  assert.match(await run('quota list'), /\n *30 kB +1.0 MB .* \(role shop\)\n$/);
  await run('role grant-permission shop write /c /e');
  assert.match(await run('quota list'), /\n +\? +1.0 MB .* \(role shop\)\n$/);
  assert.equal(await run('quota remove --role=shop'), 'Quota for role shop removed\n');

  for (const user of ['root', 'ann']) await run(`user add ${user}:word`);
  await run('role grant-permission shop read kvorum/quotas/ --prefix');
  await run('user grant-role ann shop');
  await run('auth enable');
  const asAnn = '--user=ann:word --command-timeout=60s --dial-timeout=60s';
  assert.match(await run(`quota list ${asAnn}`), /^SIZE .* PREFIX\n$/);
});
