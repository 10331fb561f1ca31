/** The Inspect service of a member, with and without users. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { Permission_Type as Type } from '../../src/proto/generated/authpb.js';
import { Auth, KV } from '../../src/proto/generated/etcdserverpb.js';
import { Inspect, type UsageResponse } from '../../src/proto/generated/kvorumpb.js';
import { CleanupList } from '../support/cleanup.js';
import { EtcdClient, prefixEnd } from '../support/etcd-client.js';
import type { GrpcCallOptions } from '../support/grpc.js';
import { type Member, startMember } from '../support/member.js';

const bytes = (text: string): Buffer => Buffer.from(text);
const { usage, history, revisions, browse, search } = Inspect.methods;

const cleanup = new CleanupList();
let member: Member;
let client: EtcdClient;

before(async () => {
  member = await startMember(cleanup, { flags: ['--bcrypt-cost=4'] });
  client = new EtcdClient(member.clientAddress);
  cleanup.after(() => client.close());
});

after(() => cleanup.run());

const namesOf = ({ folders }: UsageResponse): string[] => folders.map(({ name }) => `${name}`);

it('a key tells its versions, deletions and what is compacted', async () => {
  const key = bytes('/config/limits');
  for (const value of ['1', '2', '3']) await client.put('/config/limits', value);
  await client.call(KV.methods.deleteRange, { key });
  const revision = await client.put('/config/limits', '5');
  const whole = await client.call(history, { key });
  assert.deepEqual(
    whole.versions.map(({ deleted, version, value }) =>
      deleted ? 'deleted' : `${version}: ${value}`,
    ),
    ['1: 5', 'deleted', '3: 3', '2: 2', '1: 1'],
  );
  assert.equal(whole.complete, true);
  await client.call(KV.methods.compact, { revision: revision - 2 });
  const rest = await client.call(history, { key, keysOnly: true });
  assert.equal(rest.versions.length, 3);
  const { complete, missingVersions, compactRevision } = rest;
  assert.deepEqual([complete, missingVersions, compactRevision], [false, 2, revision - 2]);
  await assert.rejects(client.call(history, {}), /key is not provided/);
});

it('is there as JSON, too', async () => {
  const ask = async (path: string, request: object): Promise<unknown> => {
    const options = { method: 'POST', body: JSON.stringify(request) };
    return (await fetch(`${member.clientUrl}/v3/kvorum/${path}`, options)).json();
  };
  const prefix = bytes('/config/').toString('base64');
  const { total } = (await ask('usage', { prefix })) as { total: { keys: string } };
  assert.equal(total.keys, '1');
  const found = (await ask('search', {
    text: bytes('LIMIT').toString('base64'),
    ignore_case: true,
  })) as {
    keys: { key: string }[];
  };
  assert.deepEqual(
    found.keys.map(({ key }) => `${Buffer.from(key, 'base64')}`),
    ['/config/limits'],
  );
});

it('what makes no sense is refused', async () => {
  await assert.rejects(client.call(usage, { order: 9 as 0 }), /unknown sort order 9/);
  await assert.rejects(client.call(search, { text: Buffer.alloc(1025) }), /longer than 1024 bytes/);
  const { folders } = await client.call(usage, { limit: -5, prefix: bytes('nothing') });
  assert.deepEqual(folders, []);
});

describe('with users', () => {
  let root: GrpcCallOptions;
  let tenant: GrpcCallOptions;
  const { methods } = Auth;

  async function login(name: string): Promise<GrpcCallOptions> {
    const { token } = await client.call(methods.authenticate, { name, password: name });
    return { metadata: { token } };
  }

  before(async () => {
    for (const name of ['one', 'two']) {
      await client.put(`/tenants/${name}/a/1`, 'x'.repeat(100));
      await client.put(`/tenants/${name}/b`, 'x');
    }
    for (const name of ['root', 'one', 'nobody']) {
      await client.call(methods.userAdd, { name, password: name });
      await client.call(methods.roleAdd, { name });
      await client.call(methods.userGrantRole, { user: name, role: name });
    }
    const prefix = '/tenants/one/';
    const perm = { permType: Type.READ, key: bytes(prefix), rangeEnd: prefixEnd(prefix) };
    await client.call(methods.roleGrantPermission, { name: 'one', perm });
    await client.call(methods.authEnable, {});
    [root, tenant] = [await login('root'), await login('one')];
  });

  it('a tenant is told of his own keys, as if there were no others', async () => {
    const all = await client.call(usage, {}, root);
    assert.deepEqual([all.total?.keys, all.restricted], [5, false]);
    const own = await client.call(usage, {}, tenant);
    assert.deepEqual(namesOf(own), ['/tenants/']);
    assert.deepEqual([own.total?.keys, own.rest?.keys, own.restricted], [2, 0, true]);
    const inside = await client.call(usage, { descend: true }, tenant);
    assert.deepEqual(namesOf(inside), ['/tenants/one/a/', '/tenants/one/b']);
    const beside = await client.call(usage, { prefix: bytes('/tenants/two/') }, tenant);
    assert.deepEqual([beside.folders, beside.total?.oldBytes], [[], 0]);
    const page = await client.call(browse, { prefix: bytes('/tenants/'), limit: 1 }, tenant);
    assert.deepEqual([page.entries.length, page.keys, `${page.next}`], [1, 2, '']);
    const found = await client.call(search, { text: bytes('tenants') }, tenant);
    assert.deepEqual(
      found.keys.map(({ key }) => `${key}`),
      ['/tenants/one/a/1', '/tenants/one/b'],
    );
    assert.equal(found.examined, 2);
    const everything = { key: bytes('\0'), rangeEnd: bytes('\0') };
    await assert.rejects(client.call(revisions, everything, tenant), /permission denied/);
    const range = { key: bytes('/tenants/one/'), rangeEnd: prefixEnd('/tenants/one/') };
    const changed = await client.call(revisions, range, tenant);
    assert.deepEqual(
      changed.revisions.map(({ firstKey }) => `${firstKey}`),
      ['/tenants/one/b', '/tenants/one/a/1'],
    );
  });

  it('he does not learn of the others’ history, nor somebody without rights of anything', async () => {
    const key = bytes('/tenants/two/b');
    await assert.rejects(client.call(history, { key }, tenant), /permission denied/);
    assert.equal((await client.call(history, { key }, root)).versions.length, 1);
    const nobody = await login('nobody');
    assert.equal((await client.call(usage, {}, nobody)).total?.keys, 0);
    for (const method of [usage, browse, search, history, revisions] as const) {
      await assert.rejects(
        client.grpc.unary(method.path, bytes('\x0a\x01a')),
        /user name is empty/,
      );
    }
  });
});
