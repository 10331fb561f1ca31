/** What programs and tests do with `startServer` of the package. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { Etcd3 } from 'etcd3';
import { startServer } from 'kvorum';
import { Auth, Cluster, Lease } from '../../src/proto/generated/etcdserverpb.js';
import type { Cleanup } from '../support/cleanup.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';

function connect(cleanup: Cleanup, url: string): EtcdClient {
  const client = new EtcdClient(new URL(url).host);
  cleanup.after(() => client.close());
  return client;
}

test('without options it serves at a free port, and tells others that port', async (t) => {
  await using etcd = await startServer();
  const client = new Etcd3({ hosts: etcd.url });
  t.after(() => client.close());
  await client.put('greeting').value('hello');
  assert.equal(await client.get('greeting').string(), 'hello');
  const { members } = await connect(t, etcd.url).call(Cluster.methods.memberList, {});
  assert.deepEqual(members[0]?.clientUrls, [etcd.url]);
  assert.match(members[0]?.peerUrls[0] ?? '', /^http:\/\/127\.0\.0\.1:[1-9]/);
});

test('reset leaves an empty store to clients that stay connected', async (t) => {
  await using etcd = await startServer();
  const client = connect(t, etcd.url);
  const { id } = await client.call(Lease.methods.leaseGrant, { ttl: 60 });
  const revision = await client.put('a', '1');
  const watch = client.watch({ key: Buffer.from('a') });
  await watch.waitFor('answer', ({ responses }) => responses.length === 1);

  await etcd.reset();
  assert.deepEqual((await client.range('')).kvs, []);
  const { leases } = await client.call(Lease.methods.leaseLeases, {});
  assert.deepEqual(leases, [], `lease ${id} is gone`);
  const [deletion] = await watch.waitForEvents(1);
  assert.equal(deletion?.kv?.modRevision, revision + 1);
  assert.equal(await client.put('a', '2'), revision + 2);
  assert.equal((await watch.waitForEvents(2)).length, 2);
});

test('reset needs no password, and removes users and roles', async (t) => {
  await using etcd = await startServer();
  const client = connect(t, etcd.url);
  await client.call(Auth.methods.userAdd, { name: 'root', password: 'secret' });
  await client.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(Auth.methods.roleAdd, { name: 'reader' });
  await client.call(Auth.methods.authEnable, {});
  await assert.rejects(async () => await client.put('a', '1'), /user name is empty/);

  await etcd.reset();
  await client.put('a', '1');
  assert.deepEqual((await client.call(Auth.methods.userList, {})).users, []);
  assert.deepEqual((await client.call(Auth.methods.roleList, {})).roles, []);
});

test('what a test left behind does not come up in the history either', async (t) => {
  await using etcd = await startServer();
  const client = connect(t, etcd.url);
  await client.put('a', '1');
  await etcd.reset();
  await etcd.reset();
  const watch = client.watch({ key: Buffer.from('a'), startRevision: 1 });
  await watch.waitFor('refusal', ({ responses }) => responses.some(({ canceled }) => canceled));
  assert.deepEqual(watch.events, []);
});

test('a server with a directory of its own keeps its data and its port', async (t) => {
  const dataDir = temporaryDirectory(t);
  const [port = 0] = await freePorts(1);
  const first = await startServer({ dataDir, port });
  await connect(t, first.url).put('a', '1');
  await first.stop();
  await first.stop();
  await using second = await startServer({ dataDir, port });
  assert.equal(second.url, first.url);
  assert.equal((await connect(t, second.url).get('a'))?.value.toString(), '1');
});

test('a second server on the same data is refused, and other programs still are', async (t) => {
  const directory = temporaryDirectory(t);
  const dataDir = join(directory, 'data');
  await using etcd = await startServer({ dataDir });
  const client = connect(t, etcd.url);
  await client.put('a', '1');
  await assert.rejects(startServer({ dataDir }), /is in use/);
  const command = ['defrag', '--timeout=10ms', '--data-dir', dataDir];
  const { exitCode, stderr } = await runCommand(join(repositoryRoot, 'bin', 'etcdutl'), command);
  assert.notEqual(exitCode, 0);
  assert.match(stderr, /is in use by another process/);
  const otherName = join(directory, 'link');
  symlinkSync(dataDir, otherName);
  await assert.rejects(startServer({ dataDir: otherName }), /is in use by this process/);
  await client.put('a', '2');
});

test('a directory that one thread uses is refused to another', async (t) => {
  const dataDir = join(temporaryDirectory(t), 'data');
  await using etcd = await startServer({ dataDir });
  const code = `
    const { parentPort, workerData: { path, dataDir } } = require('node:worker_threads');
    require(path).startServer({ dataDir }).then(() => 'started', (error) => error.message).then((text) => parentPort.postMessage(text));`;
  const path = createRequire(import.meta.url).resolve('kvorum');
  const worker = new Worker(code, { eval: true, workerData: { path, dataDir } });
  const [text] = await once(worker, 'message').finally(() => worker.terminate());
  assert.match(text, /in use|already held/);
  await connect(t, etcd.url).put('a', '1');
});

test('flags are checked, and refused in the words of the command line', async () => {
  const start = (flags: object): Promise<unknown> => startServer({ flags });
  await assert.rejects(start({ 'max-txn-ops': 'many' }), {
    message: 'invalid value "many" for flag -max-txn-ops: parse error',
  });
  await assert.rejects(start({ 'no-such-flag': true }), {
    message: 'flag provided but not defined: -no-such-flag',
  });
  await assert.rejects(start({ 'election-timeout': 100 }), {
    message:
      '--election-timeout[100ms] should be at least as 5 times as --heartbeat-interval[100ms]',
  });
  await assert.rejects(start({ version: true }), {
    message: '--version is only available on the command line',
  });
});

test('a start that fails says why, and leaves nothing behind', async (t) => {
  // Other tests have directories in the usual place.
  const { TMPDIR } = process.env;
  const directory = temporaryDirectory(t);
  process.env.TMPDIR = directory;
  t.after(() => {
    if (TMPDIR === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = TMPDIR;
  });
  const other = createServer().listen(0, '127.0.0.1');
  t.after(() => other.close());
  await new Promise((resolve) => other.once('listening', resolve));
  const { port } = other.address() as { port: number };
  await assert.rejects(startServer({ port }), { code: 'EADDRINUSE' });
  assert.deepEqual(readdirSync(directory), []);
});

test('timers that a test puts in the place of the real ones do not stop it', async (t) => {
  await using etcd = await startServer();
  const client = connect(t, etcd.url);
  await client.put('a', '1');
  t.mock.timers.enable();
  for (let value = 0; value < 10; value++) await client.put('a', String(value));
  await etcd.reset();
  assert.equal(await client.get('a'), undefined);
});
