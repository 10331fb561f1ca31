import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Connection } from '../../src/cli/etcdctl/connection.js';
import { Auth, KV, Watch } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { etcdctl } from './golden-replay.js';

test('who is not known any more logs in again, and repeats what he asked for', async (t) => {
  const member = await startMember(t, { flags: ['--bcrypt-cost=4'] });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const { methods } = Auth;
  const request = { name: 'root', password: 'root' };
  await client.call(methods.userAdd, request);
  await client.call(methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(methods.authEnable, {});
  const connection = new Connection({
    endpoints: [member.clientAddress],
    tls: undefined,
    dialTimeoutMs: 5000,
    keepaliveTimeMs: 0,
    keepaliveTimeoutMs: 0,
    maxRequestBytes: 0,
    maxReceiveBytes: 0,
  });
  t.after(() => connection.close());
  let logins = 0;
  const logIn = async (): Promise<string> => {
    logins++;
    return (await connection.unary(Auth.methods.authenticate, request)).token;
  };
  connection.authenticate('of before a restart.7', logIn);
  const key = Buffer.from('a');
  assert.deepEqual((await connection.unary(KV.methods.range, { key })).kvs, []);
  assert.equal(logins, 1);
  // A stream cannot be repeated by itself: it needs a token that is good from the start.
  connection.authenticate('of before a restart.7', logIn);
  const stream = await connection.duplexStream(Watch.methods.watch, true);
  stream.write({ createRequest: { key } });
  for await (const { created, canceled } of stream) {
    assert.deepEqual([created, canceled], [true, false]);
    break;
  }
  // Somebody who brings a token of his own has to see to it himself.
  connection.authenticate('another.7');
  await assert.rejects(connection.unary(KV.methods.range, { key }), /invalid auth token/);
});

test('without a password nobody logs in, which is enough where no authentication is needed', async (t) => {
  const member = await startMember(t);
  const args = ['get', 'a', '--user=root', `--endpoints=${member.clientAddress}`];
  assert.equal((await etcdctl(args, { stdin: '' })).code, 0);
});

test('commands of version 2 end without a server, too', async () => {
  const [port] = await freePorts(1);
  const args = ['ls', `--endpoints=127.0.0.1:${port}`, '--command-timeout=100ms'];
  const { code, stderr } = await etcdctl(args, { environment: { ETCDCTL_API: '2' } });
  assert.notEqual(code, 0);
  assert.match(stderr, /context deadline exceeded/);
});

test('a script passes a password with or without a line break, and an empty one only on purpose', async (t) => {
  const member = await startMember(t, { flags: ['--bcrypt-cost=4'] });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  const run = (args: string, stdin: string) =>
    etcdctl([...args.split(' '), `--endpoints=${member.clientAddress}`], { stdin });
  const { methods } = Auth;
  await client.call(methods.userAdd, { name: 'root', password: 'root' });
  await client.call(methods.userGrantRole, { user: 'root', role: 'root' });
  assert.equal((await run('user add a --interactive=false', 'first')).code, 0);
  assert.equal((await run('user add b', 'typed\ntyped')).code, 0);
  for (const command of ['user passwd a', 'user add c']) {
    const { code, stderr } = await run(`${command} --interactive=false`, '');
    assert.deepEqual([code, stderr], [128, 'Error: empty password\n']);
  }
  assert.equal((await run('user list', '')).stdout.toString(), 'a\nb\nroot\n');
  assert.equal((await run('user add c --interactive=false', '\n')).code, 0);
  assert.equal((await run('user add d:', '')).code, 0);
  // Spaces around a password that is asked for do not belong to it. With them, etcd's etcdctl could not log in.
  assert.equal((await run('user add e', 'typed \n\ttyped \r\n')).code, 0);
  await client.call(methods.authEnable, {});
  const logIn = (name: string, password: string) =>
    client.call(methods.authenticate, { name, password });
  await Promise.all([logIn('a', 'first'), logIn('b', 'typed'), logIn('e', 'typed')]);
  assert.equal(
    (await run(`user passwd a --interactive=false --user=root:root`, 'second word')).code,
    0,
  );
  await logIn('a', 'second word');
  // Who asks for something is asked for the password in the same way, and before anything else is read.
  assert.equal((await run('user get a --user=a', ' second word ')).code, 0);
  const put = await run('txn --user=root', 'root\n\nput k v\n\n\n');
  assert.equal(put.stdout.toString(), 'Password: \nSUCCESS\n\nOK\n');
  const watched = await run('watch -i --user=root', 'root\nunknown\n');
  assert.match(watched.stderr, /^Invalid command unknown /);
  const denied = await run('watch k --user=b:typed -w json', '');
  assert.match(denied.stderr, /^watch was canceled \(.*etcdserver: permission denied\)\n/);
  assert.match(denied.stdout.toString(), /^{"Header":{},.*"Canceled":true,.*"CancelReason":""}\n$/);
});
