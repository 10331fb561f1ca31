/**
 * One user of a member tries to see, change or learn of what is another's. The names of advisories are those
 * of etcd's: https://github.com/etcd-io/etcd/security/advisories.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { Permission_Type as Type } from '../../src/proto/generated/authpb.js';
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
} from '../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../src/proto/wire.js';
import { CleanupList } from '../support/cleanup.js';
import { EtcdClient, type Method } from '../support/etcd-client.js';
import { type GrpcCallOptions, GrpcError } from '../support/grpc.js';
import { type Member, startMember } from '../support/member.js';

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');
const SECRET = 'the-other-tenant’s';
const { methods } = Auth;

let member: Member;
let client: EtcdClient;
const cleanup = new CleanupList();

async function login(name: string): Promise<GrpcCallOptions> {
  const { token } = await client.call(methods.authenticate, { name, password: name });
  return { metadata: { token } };
}

/** A user who may do something with some keys. */
async function addUser(
  name: string,
  permissions: readonly [type: Type, key: string, end: string][],
  options?: GrpcCallOptions,
): Promise<void> {
  await client.call(methods.userAdd, { name, password: name }, options);
  await client.call(methods.roleAdd, { name }, options);
  await client.call(methods.userGrantRole, { user: name, role: name }, options);
  for (const [permType, key, rangeEnd] of permissions) {
    const perm = { permType, key: bytes(key), rangeEnd: bytes(rangeEnd) };
    await client.call(methods.roleGrantPermission, { name, perm }, options);
  }
}

/** What a call gives, or why it gives nothing. */
async function outcome<Request, Response>(
  method: Method<Request, Response>,
  request: Init<NoInfer<Request>>,
  options?: GrpcCallOptions,
): Promise<string> {
  try {
    const response = await client.grpc.unary(method.path, method.request.encode(request), options);
    return response.toString('latin1');
  } catch (error) {
    assert.ok(error instanceof GrpcError);
    return error.details.replace('etcdserver: ', '');
  }
}

/** The reason why a watch is refused; empty if it is not. */
async function watchRefusal(range: Init<RangeRequest>, options: GrpcCallOptions): Promise<string> {
  const watch = client.watch({ ...range, startRevision: 1 }, options);
  await watch.waitFor('answer', ({ responses }) => responses.length > 0);
  const [created] = watch.responses;
  watch.cancel();
  return created?.cancelReason ?? '';
}

before(async () => {
  member = await startMember(cleanup, { flags: ['--bcrypt-cost=4'] });
  client = new EtcdClient(member.clientAddress);
  cleanup.after(() => client.close());
  await client.put('b/mine', 'mine');
  for (const key of ['a', 'b', 'b0', 'c/other']) await client.put(key, SECRET);
  await client.call(Lease.methods.leaseGrant, { ttl: 600, id: 7n });
  await client.call(KV.methods.put, { key: bytes('c/leased'), value: bytes(SECRET), lease: 7n });
  const many = Array.from({ length: 2000 }, (_, at) => ({ requestPut: { key: bytes(`z/${at}`) } }));
  for (let at = 0; at < many.length; at += 100) {
    await client.call(KV.methods.txn, { success: many.slice(at, at + 100) });
  }
  await addUser('root', []);
  await addUser('tenant', [[Type.READWRITE, 'b/', 'b0']]);
  await addUser('reader', [[Type.READ, 'k', '']]);
  await addUser('writer', [[Type.WRITE, 'c/', 'c0']]);
  await client.call(methods.authEnable, {});
});

after(() => cleanup.run());

describe('a tenant sees nothing of the keys beside its own', () => {
  /** All that touch a key outside of [b/, b0). */
  const shapes: readonly [key: string, end: string][] = [
    ...['a', 'b', 'b0', 'c/other', '\0'].map((key): [string, string] => [key, '']),
    ...['b/', 'b/mine', 'a', '\0', 'b'].flatMap((key): [string, string][] => [
      [key, '\0'],
      [key, 'b0\0'],
      [key, 'b1'],
      [key, '\xff'],
    ]),
    ['a', 'b0'],
    ['b', 'b/mine'],
    ['b', 'b/'],
  ];

  /** Everything that can be done with a range, alone and within transactions. */
  function requestsFor(range: Init<RangeRequest>): [string, () => Promise<string>][] {
    const { key = bytes(''), rangeEnd = bytes('') } = range;
    const isKey = rangeEnd.length === 0;
    const ops: Readonly<Record<string, Init<RequestOp>>> = {
      range: { requestRange: range },
      counted: { requestRange: { ...range, countOnly: true } },
      deleted: { requestDeleteRange: { key, rangeEnd, prevKv: true } },
      ...(isKey ? { put: { requestPut: { key, prevKv: true } } } : {}),
    };
    const txns: [string, Init<TxnRequest>][] = Object.entries(ops).flatMap(([name, op]) => [
      [`${name} on success`, { success: [op] }],
      // Of a branch that does not run, too.
      [`${name} on failure`, { failure: [op] }],
      [
        `${name} nested`,
        { success: [{ requestTxn: { success: [{ requestTxn: { failure: [op] } }] } }] },
      ],
    ]);
    const call = async <Request, Response>(
      method: Method<Request, Response>,
      request: Init<NoInfer<Request>>,
    ) => outcome(method, request, await tenant);
    return [
      ['Range', () => call(KV.methods.range, range)],
      ['serializable Range', () => call(KV.methods.range, { ...range, serializable: true })],
      ['count', () => call(KV.methods.range, { ...range, countOnly: true })],
      ['keys', () => call(KV.methods.range, { ...range, keysOnly: true })],
      ['old Range', () => call(KV.methods.range, { ...range, revision: 2 })],
      ['RangeStream', () => call(KV.methods.rangeStream, range)],
      ['DeleteRange', () => call(KV.methods.deleteRange, { key, rangeEnd, prevKv: true })],
      ...(isKey
        ? [
            ['Put', () => call(KV.methods.put, { key, prevKv: true })] as [
              string,
              () => Promise<string>,
            ],
          ]
        : []),
      [
        'Compare',
        () =>
          call(KV.methods.txn, { compare: [{ key, rangeEnd, target: 3, value: bytes(SECRET) }] }),
      ],
      ...txns.map(([name, txn]): [string, () => Promise<string>] => [
        `Txn: ${name}`,
        () => call(KV.methods.txn, txn),
      ]),
      [
        'Watch',
        async () => (await watchRefusal(range, await tenant)).replace(/^.*etcdserver: /, ''),
      ],
    ];
  }

  let tenant: Promise<GrpcCallOptions>;
  before(() => {
    tenant = login('tenant');
  });

  for (const [key, end] of shapes) {
    it(JSON.stringify(`[${key}, ${end})`), async () => {
      const range = { key: bytes(key), rangeEnd: bytes(end) };
      for (const [request, ask] of requestsFor(range)) {
        assert.equal(await ask(), 'permission denied', request);
      }
    });
  }

  it('and uses its own as it likes', async () => {
    const own = { key: bytes('b/'), rangeEnd: bytes('b0') };
    assert.match(await outcome(KV.methods.range, own, await tenant), /mine/);
    assert.equal(await watchRefusal(own, await tenant), '');
    const put = { key: bytes('b/mine'), value: bytes('more'), prevKv: true };
    assert.match(await outcome(KV.methods.put, put, await tenant), /mine/);
  });

  it('nor by the whole: hashes, backups, members, leases and users are not for it', async () => {
    const options = await tenant;
    const denied = 'permission denied';
    assert.equal(await outcome(Maintenance.methods.hash, {}, options), denied);
    assert.equal(await outcome(Maintenance.methods.hashKv, {}, options), denied);
    assert.equal(await outcome(Maintenance.methods.snapshot, {}, options), denied);
    assert.equal(await outcome(Lease.methods.leaseLeases, {}, options), denied);
    assert.equal(await outcome(methods.userList, {}, options), denied);
    assert.equal(await outcome(methods.roleGet, { role: 'writer' }, options), denied);
  });
});

describe('what etcd’s advisories tell of is refused', () => {
  it('GHSA-xg4h-6gfc-h4m8: who may read one key does not watch all from it on', async () => {
    const reader = await login('reader');
    const key = bytes('k');
    assert.equal(await watchRefusal({ key }, reader), '');
    assert.match(await watchRefusal({ key, rangeEnd: bytes('\0') }, reader), /permission denied/);
  });

  it('GHSA-x35m-3gp4-4fh5: a put within a transaction shows no value, and takes no lease', async () => {
    const writer = await login('writer');
    const key = bytes('c/other');
    const put = (request: Init<RequestOp>['requestPut']) =>
      outcome(KV.methods.txn, { success: [{ requestPut: request }] }, writer);
    assert.equal(await put({ key, prevKv: true }), 'permission denied');
    const tenant = await login('tenant');
    const bound = { requestPut: { key: bytes('b/mine'), lease: 7n } };
    assert.equal(await outcome(KV.methods.txn, { success: [bound] }, tenant), 'permission denied');
  });

  it('GHSA-q8m4-xhhv-38mg: nobody asks for members, alarms, leases or compactions', async () => {
    const empty = 'user name is empty';
    const alarm = { action: AlarmAction.ACTIVATE, alarm: AlarmType.NOSPACE };
    for (const ask of [
      outcome(Cluster.methods.memberList, {}),
      outcome(Maintenance.methods.alarm, {}),
      outcome(Maintenance.methods.alarm, alarm),
      outcome(Lease.methods.leaseGrant, { ttl: 60 }),
      outcome(Lease.methods.leaseRevoke, { id: 7n }),
      outcome(Lease.methods.leaseTimeToLive, { id: 7n }),
      outcome(Lease.methods.leaseLeases, {}),
      outcome(KV.methods.compact, { revision: 2 }),
      outcome(Maintenance.methods.status, {}),
      outcome(Maintenance.methods.defragment, {}),
      outcome(Maintenance.methods.snapshot, {}),
    ]) {
      assert.equal(await ask, empty);
    }
    assert.equal(
      await outcome(Maintenance.methods.alarm, alarm, await login('tenant')),
      'permission denied',
    );
  });

  it('GHSA-3p4g-rcw5-8298: the time left of a lease tells no names of keys', async () => {
    const tenant = await login('tenant');
    const { leaseTimeToLive } = Lease.methods;
    assert.equal(
      await outcome(leaseTimeToLive, { id: 7n, keys: true }, tenant),
      'permission denied',
    );
    assert.equal((await client.call(leaseTimeToLive, { id: 7n }, tenant)).grantedTtl, 600);
  });

  it('GHSA-vjg6-93fv-qv64: who has no password is told so', async () => {
    const root = await login('root');
    const request = { name: 'certified', options: { noPassword: true } };
    await client.call(methods.userAdd, request, root);
    const attempt = { name: 'certified', password: '' };
    assert.match(
      await outcome(methods.authenticate, attempt),
      /password was given for no password/,
    );
  });
});

it('a watch ends when its user loses the right to it, and only that one', async () => {
  const root = await login('root');
  await addUser(
    'guest',
    [
      [Type.READ, 'g', ''],
      [Type.READ, 'h', ''],
    ],
    root,
  );
  const guest = await login('guest');
  const watch = client.watch({ key: bytes('g'), watchId: 1n }, guest);
  watch.send({ createRequest: { key: bytes('h'), watchId: 2n } });
  await watch.waitFor('both', ({ responses }) => responses.length === 2);
  await client.put('g', 'before', root);
  await client.call(methods.roleRevokePermission, { role: 'guest', key: bytes('g') }, root);
  await client.put('g', SECRET, root);
  await client.put('h', 'after', root);
  const events = await watch.waitForEvents(2);
  assert.deepEqual(
    events.map(({ kv }) => kv?.value.toString()),
    ['before', 'after'],
  );
  const end = watch.responses.find(({ canceled }) => canceled);
  assert.equal(end?.watchId, 1n);
  assert.equal(
    end?.cancelReason,
    'rpc error: code = PermissionDenied desc = etcdserver: permission denied',
  );
  await client.call(methods.userDelete, { name: 'guest' }, root);
  await watch.waitFor('the end of the other', ({ responses }) =>
    responses.some(({ canceled, watchId }) => canceled && watchId === 2n),
  );
  watch.cancel();
});

it('what nobody asks for does not get into the log', async () => {
  const root = await login('root');
  const index = async () => (await client.call(Maintenance.methods.status, {}, root)).raftIndex;
  const before = await index();
  for (let attempt = 0; attempt < 20; attempt++) {
    assert.equal(await outcome(KV.methods.put, { key: bytes('a') }), 'user name is empty');
    assert.equal(await outcome(methods.userAdd, { name: 'x' }), 'user name is empty');
  }
  assert.equal(await index(), before);
});

it('wrong passwords are counted, and slow down only who sends them', async () => {
  const wrong = { name: 'writer', password: 'wrong' };
  const startMs = performance.now();
  for (let attempt = 0; attempt < 7; attempt++) {
    assert.match(await outcome(methods.authenticate, wrong), /authentication failed/);
  }
  // Pauses of 0.2 and 0.4 s have begun.
  assert.ok(performance.now() - startMs >= 500);
  await login('tenant');
  const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
  assert.match(metrics, /^kvorum_auth_failed_logins_total [7-9]$/m);
});

it('every method is refused to nobody, unless it is open to all', async () => {
  const asked = [KV, Lease, Cluster, Maintenance, Auth]
    .flatMap((service) => Object.values(service.methods).map(({ path }) => path))
    // A transaction without content concerns no keys; keep-alives come on a stream.
    .filter((path) => path !== KV.methods.txn.path && path !== Lease.methods.leaseKeepAlive.path)
    .filter((path) => path !== methods.authStatus.path && path !== methods.authenticate.path);
  assert.equal(asked.length, 37);
  for (const path of asked) {
    // A key, or something that no such request has.
    await assert.rejects(client.grpc.unary(path, bytes('\x0a\x01a')), /user name is empty/, path);
  }
});

it('limits that depend on what is stored say nothing to those who may not read it', async () => {
  const between = (key: string, rangeEnd: string) => ({
    key: bytes(key),
    rangeEnd: bytes(rangeEnd),
  });
  const compares = [
    ...Array.from({ length: 300 }, (_, at) => between(`\xff${at}`, `\xff${at}\0`)),
    ...Array.from({ length: 1500 }, () => between('\0', '\0')),
  ];
  const nested: Init<RequestOp>[] = [];
  for (let at = 0; at < compares.length; at += 30) {
    nested.push({ requestTxn: { compare: compares.slice(at, at + 30) } });
  }
  const request = { success: nested };
  assert.equal(await outcome(KV.methods.txn, request), 'user name is empty');
  assert.equal(await outcome(KV.methods.txn, request, await login('tenant')), 'permission denied');
  const refusal = 'too many operations in txn request';
  assert.equal(await outcome(KV.methods.txn, request, await login('root')), refusal);
});
