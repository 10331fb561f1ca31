import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { GrpcCode } from '../../src/base/errors.js';
import { Contender } from '../../src/cli/etcdctl/concurrency.js';
import { CallError, Connection } from '../../src/cli/etcdctl/connection.js';
import { renew } from '../../src/cli/etcdctl/lease-renewal.js';
import { Auth, KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { runCommand } from '../support/command.js';
import { startMember } from '../support/member.js';
import { ownProgram } from './member.js';

const NEVER = new AbortController().signal;

function connect(t: TestContext, endpoint: string): Connection {
  const connection = new Connection({
    endpoints: [endpoint],
    tls: undefined,
    dialTimeoutMs: 5000,
    keepaliveTimeMs: 0,
    keepaliveTimeoutMs: 0,
    maxRequestBytes: 0,
    maxReceiveBytes: 0,
  });
  t.after(() => connection.close());
  return connection;
}

test('a lease counts as gone when its time is over and no server answers', async (t) => {
  const ttl = 0.05;
  await renew(connect(t, '127.0.0.1:1'), 1n, ttl, () => {});
  const silent = createServer(() => {}).listen(0, '127.0.0.1');
  t.after(() => silent.close());
  await once(silent, 'listening');
  const address = silent.address();
  assert.ok(typeof address === 'object' && address !== null);
  await renew(connect(t, `127.0.0.1:${address.port}`), 1n, ttl, () => {});
});

test('a lease is renewed again after any error', async (t) => {
  const answers = [
    new CallError(GrpcCode.unauthenticated, 'etcdserver: invalid auth token'),
    { ttl: 0 },
  ];
  const connection = connect(t, '127.0.0.1:1');
  t.mock.method(connection, 'duplexStream', async () => ({
    write() {},
    cancel() {},
    async *[Symbol.asyncIterator]() {
      const answer = answers.shift();
      if (answer instanceof Error) throw answer;
      yield answer;
    },
  }));
  await renew(connection, 1n, 60, () => {});
  assert.deepEqual(answers, []);
});

test('against a member', async (t) => {
  const member = await startMember(t, { flags: ['--bcrypt-cost=4'] });
  const { clientAddress } = member;
  const connection = connect(t, clientAddress);

  await t.test('who lost his place in the queue does not get the lock', async () => {
    const holder = await connection.unary(Lease.methods.leaseGrant, { ttl: 60 });
    const waiter = await connection.unary(Lease.methods.leaseGrant, { ttl: 60 });
    const held = new Contender(connection, 'L', holder.id);
    await held.win('', NEVER);
    const waiting = new Contender(connection, 'L', waiter.id);
    const turn = assert.rejects(waiting.win('', NEVER), /session expired/);
    const isQueued = async (): Promise<boolean> =>
      (await connection.unary(KV.methods.range, { key: waiting.key })).kvs.length > 0;
    while (!(await isQueued()));
    await connection.unary(Lease.methods.leaseRevoke, { id: waiter.id });
    await held.leave();
    await turn;
  });

  await t.test('a long wait goes on after a compaction and a restart of the member', async () => {
    const holder = await connection.unary(Lease.methods.leaseGrant, { ttl: 60 });
    const waiter = await connection.unary(Lease.methods.leaseGrant, { ttl: 60 });
    const held = new Contender(connection, 'L', holder.id);
    await held.win('', NEVER);
    const waiting = new Contender(connection, 'L', waiter.id);
    const turn = waiting.win('', NEVER);
    const isQueued = async (): Promise<boolean> =>
      (await connection.unary(KV.methods.range, { key: waiting.key })).kvs.length > 0;
    while (!(await isQueued()));
    const { header } = await connection.unary(KV.methods.put, { key: Buffer.from('other') });
    await connection.unary(KV.methods.compact, { revision: header?.revision ?? 0 });
    await member.kill();
    await member.start();
    await held.leave();
    await turn;
    await waiting.leave();
  });

  await t.test('an interrupt before the lock is held gives the place back', async () => {
    const { id } = await connection.unary(Lease.methods.leaseGrant, { ttl: 60 });
    const contender = new Contender(connection, 'L', id);
    await assert.rejects(contender.win('', AbortSignal.abort()), /context canceled/);
    assert.deepEqual((await connection.unary(KV.methods.range, { key: contender.key })).kvs, []);
  });

  await t.test('a command that a signal has ended is told as etcd’s etcdctl tells it', async () => {
    const { file, arguments: leading } = ownProgram('etcdctl');
    const environment = { ETCDCTL_ENDPOINTS: clientAddress };
    for (const [signal, name] of [
      ['KILL', 'killed'],
      ['TERM', 'terminated'],
    ]) {
      const held = ['lock', 'L', '--', 'sh', '-c', `kill -${signal} $$`];
      const { exitCode, stderr } = await runCommand(file, [...leading, ...held], { environment });
      assert.deepEqual([exitCode, stderr], [255, `Error: signal: ${name}\n`]);
    }
  });

  await t.test('the exit code is the command’s, also if the lock cannot be released', async () => {
    const user = { name: 'root', password: 'root', options: { noPassword: false } };
    await connection.unary(Auth.methods.userAdd, user);
    const { file, arguments: leading } = ownProgram('etcdctl');
    // Who has no token may not delete the key of the lock any more.
    const enable = [file, ...leading, 'auth', 'enable'];
    const held = ['lock', 'L', '--', 'sh', '-c', '"$@"; exit 7', 'sh', ...enable];
    const environment = { ETCDCTL_ENDPOINTS: clientAddress };
    const { exitCode, stdout, stderr } = await runCommand(file, [...leading, ...held], {
      environment,
    });
    assert.deepEqual(
      [exitCode, stdout, stderr],
      [7, 'Authentication Enabled\n', 'Error: exit status 7\n'],
    );
  });
});
