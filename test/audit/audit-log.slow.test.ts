import assert from 'node:assert/strict';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { AuditLog } from '../../src/audit/index.js';
import { inBatches } from '../../src/logging/audit-file.js';
import { Auth, KV, Lease, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import { makeTemporaryDirectory, removeDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { ManualClock } from '../support/manual-clock.js';
import { startMember } from '../support/member.js';

const bytes = (text: string): Buffer => Buffer.from(text);
/** All lines, without what is different each time. */
function linesIn(path: string): Record<string, unknown>[] {
  const lines = readFileSync(path, 'utf8').trim().split('\n');
  return lines.map((line) => {
    const { ts: _, client, ...rest } = JSON.parse(line) as Record<string, unknown>;
    assert.equal(client, '127.0.0.1');
    return rest;
  });
}

const put = (key: string, value = 'secret') => ({
  requestPut: { key: bytes(key), value: bytes(value) },
});

test('a user whose token reaches the member only after the request is named, too, and so is a certificate', () => {
  const lines: string[] = [];
  let isKnown = false;
  const callers = {
    of() {
      if (!isKnown) throw new Error('invalid auth token');
      return { userName: 'jim', authRevision: 1 };
    },
  };
  const log = new AuditLog({
    clock: { unixMs: () => 0 },
    callers,
    write: (line) => void lines.push(line),
  });
  const [method] = log.record([
    {
      kind: 'unary',
      path: KV.methods.put.path,
      accessLevel: 'byKey',
      handle(_request, _context, responder) {
        isKnown = true;
        responder.respond(null, KV.methods.put.response.encode({}));
      },
    },
  ]);
  assert.ok(method?.kind === 'unary');
  const request = KV.methods.put.request.encode({ key: bytes('a') });
  const client = { address: '10.0.0.7', commonName: 'apiserver' };
  method.handle(request, { metadata: () => undefined, client }, { respond() {} });
  assert.match(lines.join(), /"client":"10.0.0.7","certificate":"apiserver","user":"jim"/);
});

test('the audit log tells who changed what, and no values', async (context) => {
  const directory = makeTemporaryDirectory();
  context.after(() => removeDirectory(directory));
  const path = join(directory, 'audit.log');
  const member = await startMember(context, {
    flags: [`--audit-log=${path}`, '--bcrypt-cost=4'],
  });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());

  assert.equal(statSync(path).mode & 0o777, 0o600);
  await client.put('a', 'secret');
  await client.get('a');
  await client.call(KV.methods.txn, {
    compare: [{ result: 0, target: 0, key: bytes('a'), version: 1 }],
    success: [
      { requestRange: { key: bytes('a') } },
      put('b'),
      { requestDeleteRange: { key: bytes('x'), rangeEnd: bytes('y') } },
      { requestTxn: { success: [put('c')] } },
    ],
    failure: [put('never')],
  });
  await client.call(KV.methods.txn, { success: [{ requestRange: { key: bytes('a') } }] });
  await client.call(Lease.methods.leaseGrant, { ttl: 60, id: 255n });
  await client.call(KV.methods.put, { key: Buffer.from([0xff]), value: bytes('12'), lease: 255n });
  await client.call(Lock.methods.lock, { name: bytes('lock'), lease: 255n });
  await client.call(Auth.methods.userAdd, { name: 'root', password: 'secret' });
  await client.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(Auth.methods.authEnable, {});
  await assert.rejects(
    client.call(KV.methods.deleteRange, { key: bytes('a') }),
    /user name is empty/,
  );
  // What an API server sends: it writes or reads.
  await assert.rejects(
    client.call(KV.methods.txn, {
      success: [put('a')],
      failure: [{ requestRange: { key: bytes('a') } }],
    }),
    /user name is empty/,
  );
  const { token } = await client.call(Auth.methods.authenticate, {
    name: 'root',
    password: 'secret',
  });
  await client.call(KV.methods.deleteRange, { key: bytes('a') }, { metadata: { token } });
  await member.stop();

  assert.doesNotMatch(readFileSync(path, 'utf8'), /secret|never/);
  assert.deepEqual(linesIn(path), [
    { method: 'Put', revision: 2, changes: [{ put: 'a', size: 6 }] },
    {
      method: 'Txn',
      revision: 3,
      changes: [
        { put: 'b', size: 6 },
        { delete: 'x', rangeEnd: 'y' },
        { put: 'c', size: 6, conditional: true },
      ],
    },
    { method: 'LeaseGrant', revision: 3, request: { ttl: 60, id: 'ff' } },
    { method: 'Put', revision: 4, changes: [{ put: 'base64:/w==', size: 2, lease: 'ff' }] },
    { method: 'Lock', revision: 5, request: { name: 'lock', lease: 'ff' } },
    { method: 'UserAdd', revision: 5, request: { name: 'root' } },
    { method: 'UserGrantRole', revision: 5, request: { user: 'root', role: 'root' } },
    { method: 'AuthEnable', revision: 5, request: {} },
    {
      method: 'DeleteRange',
      error: 'etcdserver: user name is empty',
      changes: [{ delete: 'a' }],
    },
    {
      method: 'Txn',
      error: 'etcdserver: user name is empty',
      changes: [{ put: 'a', size: 6, conditional: true }],
    },
    { user: 'root', method: 'DeleteRange', revision: 6, changes: [{ delete: 'a' }] },
  ]);
});

test('the audit log tells who switched users off, who gave up waiting, and how much is left out', async (context) => {
  const directory = makeTemporaryDirectory();
  context.after(() => removeDirectory(directory));
  const path = join(directory, 'audit.log');
  const member = await startMember(context, {
    flags: [`--audit-log=${path}`, '--bcrypt-cost=4', '--max-txn-ops=2000'],
  });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());

  const success = Array.from({ length: 1200 }, (_, number) => put(`many/${number}`));
  await client.call(KV.methods.txn, { success });
  await client.call(Lock.methods.lock, { name: bytes('lock') });
  await assert.rejects(
    client.call(Lock.methods.lock, { name: bytes('lock') }, { timeoutMs: 500 }),
    /DEADLINE/i,
  );
  await client.call(Maintenance.methods.alarm, { action: 0 });
  await client.call(Maintenance.methods.alarm, { action: 2, memberId: 1n, alarm: 1 });
  await client.call(Auth.methods.userAdd, { name: 'root', password: 'secret' });
  await client.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(Auth.methods.authEnable, {});
  const { token } = await client.call(Auth.methods.authenticate, {
    name: 'root',
    password: 'secret',
  });
  await client.call(Auth.methods.authDisable, {}, { metadata: { token } });
  await member.stop();

  const [many, ...others] = linesIn(path);
  assert.ok(Array.isArray(many?.changes));
  assert.equal(many.changes.length, 1001);
  assert.deepEqual(many.changes.at(-1), { more: 200 });
  const told = others.map(({ method, user, error }) => [method, user, error]);
  assert.deepEqual(told.slice(0, 3), [
    ['Lock', undefined, undefined],
    ['Lock', undefined, 'etcdserver: request canceled'],
    ['Alarm', undefined, undefined],
  ]);
  assert.deepEqual(told.at(-1), ['AuthDisable', 'root', undefined]);
});

test('the log says that a full disk takes no audit log', async (context) => {
  const member = await startMember(context, { flags: ['--audit-log=/dev/full'] });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await client.put('a', '1');
  await client.put('b', '2');
  assert.deepEqual(await member.stop(), { code: null, signal: 'SIGTERM' });
  assert.match(member.output, /the audit log cannot be written.*ENOSPC/);
});

test('lines are written together: after 10 ms, when they are many, and at the end', async () => {
  const clock = new ManualClock();
  const writes: string[] = [];
  const output = inBatches(
    { write: (text) => void writes.push(text), close: async () => {} },
    clock,
  );
  output.write('a\n');
  clock.advance(9);
  output.write('b\n');
  clock.advance(1);
  const long = `${'c'.repeat(20_000)}\n`;
  output.write(long);
  output.write('d\n');
  await output.close();
  assert.deepEqual(writes, ['a\nb\n', long, 'd\n']);
});
