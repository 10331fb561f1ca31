import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';
import { Auth, KV, Lease, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import type { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { connect, etcdutl, untilSaved } from './saved.js';

const bytes = (text: string): Buffer => Buffer.from(text);

/** Everything that a store has in it at a revision. */
async function contentOf(client: EtcdClient, revision: number) {
  const { hash, compactRevision } = await client.call(Maintenance.methods.hashKv, {
    revision: BigInt(revision),
  });
  const { leases } = await client.call(Lease.methods.leaseLeases, {});
  const { users } = await client.call(Auth.methods.userList, {});
  return { hash, compactRevision, leases: leases.map(({ id }) => id), users };
}

test('a store is restored as it was at a revision and at a time, with the key of its backup', async (context) => {
  const directory = temporaryDirectory(context);
  mkdirSync(join(directory, 'backup'));
  const url = pathToFileURL(join(directory, 'backup')).href;
  const key = randomBytes(32);
  const keyFlag = `--backup-encryption-key-file=${join(directory, 'key')}`;
  writeFileSync(join(directory, 'key'), `${key.toString('hex')}\n`);
  const member = await startMember(context, {
    flags: [`--backup-url=${url}`, keyFlag, '--bcrypt-cost=4'],
  });
  const client = connect(context, member);
  for (let key = 0; key < 50; key++) await client.put(`key ${key % 10}`, String(key));
  await client.call(Lease.methods.leaseGrant, { ttl: 600, id: 7n });
  await client.call(Lease.methods.leaseGrant, { ttl: 600, id: 8n });
  await client.call(KV.methods.put, { key: bytes('leased'), value: bytes('x'), lease: 7n });
  await client.call(KV.methods.put, { key: bytes('gone'), value: bytes('x'), lease: 8n });
  await client.call(Lease.methods.leaseRevoke, { id: 8n });
  await client.call(KV.methods.compact, { revision: 20, physical: true });
  await client.call(Auth.methods.userAdd, { name: 'somebody', password: 'secret' });
  const revision = await client.put('last', 'word');
  const content = await contentOf(client, revision);
  await untilSaved(url, revision, key);
  const at = new Date().toISOString();
  // Moments are told apart by tenths of a second.
  await new Promise((resolve) => setTimeout(resolve, 500));
  await client.delete('last');
  await client.call(Lease.methods.leaseRevoke, { id: 7n });
  await client.call(Auth.methods.userDelete, { name: 'somebody' });
  await untilSaved(url, await client.put('later', 'word'), key);
  await member.kill();

  const restore = async (name: string, ...moment: string[]): Promise<EtcdClient> => {
    const dataDirectory = join(directory, name);
    const result = await etcdutl(
      'backup',
      'restore',
      url,
      keyFlag,
      `--data-dir=${dataDirectory}`,
      ...moment,
    );
    assert.equal(result.exitCode, 0, result.stderr);
    return connect(context, await startMember(context, { dataDirectory }));
  };
  const byRevision = await restore('a', `--revision=${revision}`, '--bump-revision=0');
  // Users and leases have no revision: those of the next write's moment are there.
  assert.deepEqual(await contentOf(byRevision, revision), content);
  const byTime = await restore('b', `--at=${at}`, '--bump-revision=0');
  assert.deepEqual(await contentOf(byTime, revision), content);

  assert.match((await etcdutl('backup', 'verify', url)).stderr, /is encrypted: set its key with/);
  const newest = await restore('c');
  assert.equal(await newest.get('last'), undefined);
  assert.ok((await newest.put('later', 'on')) > 1_000_000_000);
  await assert.rejects(
    newest.call(KV.methods.range, { key: bytes('later'), revision: revision + 1 }),
    /compacted/,
  );
});

test('what is damaged or missing is found and named', async (context) => {
  const directory = temporaryDirectory(context);
  const root = join(directory, 'backup');
  mkdirSync(root);
  const url = pathToFileURL(root).href;
  const member = await startMember(context, { flags: [`--backup-url=${url}`] });
  const client = connect(context, member);
  for (let part = 0; part < 4; part++) {
    await untilSaved(url, await client.put('part', String(part)));
  }
  await member.kill();
  assert.match((await etcdutl('backup', 'verify', url)).stdout, /^the backup is whole/);
  const { stdout } = await etcdutl('backup', 'list', url, '-w', 'json');
  const [range] = JSON.parse(stdout) as { firstRevision: number; lastRevision: number }[];
  assert.ok(range !== undefined && range.firstRevision < 3);
  assert.equal(range.lastRevision, 5);

  const names = readdirSync(root, { recursive: true, encoding: 'utf8' }).sort();
  const segments = names.filter((name) => name.endsWith('.gz'));
  const [full = ''] = names.filter((name) => name.endsWith('.db'));
  const [damaged = '', missing = ''] = segments.slice(-3);
  for (const name of [damaged, full]) {
    const content = readFileSync(join(root, name));
    content.writeUInt8(content.readUInt8(content.length >> 1) ^ 1, content.length >> 1);
    writeFileSync(join(root, name), content);
  }
  rmSync(join(root, missing));
  const { stdout: found, exitCode } = await etcdutl('backup', 'verify', url);
  assert.equal(exitCode, 1);
  const lines = found.trim().split('\n');
  assert.equal(lines.length, 3);
  assert.ok(lines[0]?.startsWith(`${full} is damaged`));
  assert.ok(lines[1]?.startsWith(`${damaged} is damaged`));
  assert.match(lines[2] ?? '', /^entries \d+ to \d+ are missing/);

  const dataDir = join(directory, 'data');
  const refused = await etcdutl('backup', 'restore', url, `--data-dir=${dataDir}`);
  assert.equal(refused.exitCode, 1);
  const [, at = ''] =
    /files that lead to them are missing.* add (--at=\S+)/.exec(refused.stderr) ?? [];
  const restored = await etcdutl('backup', 'restore', url, `--data-dir=${dataDir}`, at);
  assert.equal(restored.exitCode, 1);
  assert.match(restored.stderr, /is damaged: its SHA-256/);
  assert.deepEqual(readdirSync(directory), ['backup']);
});
