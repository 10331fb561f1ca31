/** `--initial-root-password-file`, a lost password and snapshot files, with the real programs. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import { s3Error, startRelay } from '../backup/s3-relay.js';
import { sdkAt, startS3Server } from '../backup/s3-server.js';
import type { Cleanup } from '../support/cleanup.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { type Member, startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { PATIENCE_MS, waitUntil } from '../support/wait.js';

const DATA = join(repositoryRoot, 'test/data/etcd-data');
const saved = (path: string): Buffer => gunzipSync(readFileSync(join(DATA, `${path}.gz`)));

function fileWith(t: Cleanup, content: string | Buffer): string {
  const path = join(temporaryDirectory(t), 'file');
  writeFileSync(path, content, { mode: 0o400 });
  return path;
}

async function kvorum(words: readonly string[], stdin = ''): Promise<string> {
  const argv = [join(repositoryRoot, 'bin/kvorum'), ...words];
  const { stdout, stderr } = await runCommand(process.execPath, argv, { stdin });
  return stdout + stderr;
}

/** The login counts as part of dialling, and a busy machine needs seconds to check a password. */
const PATIENT = [`--dial-timeout=${PATIENCE_MS}ms`, `--command-timeout=${PATIENCE_MS}ms`];
const ask = (member: Member, line: string) =>
  kvorum([`--endpoints=${member.clientUrl}`, ...PATIENT, ...line.split(' ')]);
const closing = (t: Cleanup) => `--initial-root-password-file=${fileWith(t, 'sesame\r\n')}`;

async function assertKeysOf(version: string, member: Member, flags = ''): Promise<void> {
  const { keys } = JSON.parse(readFileSync(join(DATA, version, 'expected.json'), 'utf8'));
  const { count } = JSON.parse(await ask(member, `get  --prefix -w json${flags}`));
  assert.equal(count, keys.length);
}

test('a closed member with JWT has probes and a backup, and its password can be reset', async (t) => {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const key = fileWith(t, privateKey.export({ type: 'pkcs1', format: 'pem' }));
  const url = `file://${temporaryDirectory(t)}`;
  const jwt = `--auth-token=jwt,priv-key=${key},sign-method=RS256,ttl=10m`;
  const member = await startMember(t, {
    flags: [closing(t), jwt, `--backup-url=${url}`, '--log-level=debug'],
  });
  assert.match(await ask(member, 'put a b'), /user name is empty/);
  const range = { method: 'POST', body: '{"key":"YQ=="}' };
  assert.match(
    await (await fetch(`${member.clientUrl}/v3/kv/range`, range)).text(),
    /user name is empty/,
  );
  assert.equal(await ask(member, '--user=root:sesame put a b'), 'OK\n');
  for (const path of ['health', 'livez', 'readyz', 'metrics'])
    assert.equal((await fetch(`${member.clientUrl}/${path}`)).status, 200, path);
  const reset = ['reset-root-password', `--data-dir=${member.dataDirectory}`, '--password-file=-'];
  assert.match(await kvorum(reset, '\n'), /the password is empty/);
  assert.match(await kvorum([...reset, 'barley']), /takes no arguments/);
  assert.equal(await kvorum(reset, 'barley\n'), 'Password updated\n');
  assert.match(await ask(member, '--user=root:sesame get a'), /authentication failed/);
  await waitUntil('the backup', async () =>
    /is whole/.test(await kvorum(['backup', 'verify', url])),
  );
  assert.doesNotMatch(await kvorum(['backup', 'verify', '--restore', url]), /Error/);
  assert.doesNotMatch(member.output, /sesame|barley|\$2a\$/);

  const file = join(temporaryDirectory(t), 'saved.db');
  await ask(member, `--user=root:barley snapshot save ${file}`);
  const copy = await startMember(t, {
    flags: [closing(t), `--initial-restore-url=file://${file}`],
  });
  rmSync(file);
  await copy.kill();
  await copy.start();
  assert.equal(await ask(copy, '--user=root:barley get a'), 'a\nb\n');
});

test('a password file that cannot be used bootstraps nothing', async (t) => {
  const dataDirectory = temporaryDirectory(t);
  const start = (flag: string) => startMember(t, { dataDirectory, flags: [flag] });
  await assert.rejects(
    start('--initial-root-password-file=/no/such/file'),
    /password-file: ENOENT/,
  );
  assert.equal(await ask(await start(closing(t)), '--user=root:sesame put a b'), 'OK\n');
});

test("a cluster begins closed with etcd's snapshot or database", async (t) => {
  const copied = ['3.5.33', '3.6.14'].map((version) => `${version}/data-dir/member/snap/db`);
  for (const path of ['3.4.23/snapshot.db', '3.7.1/snapshot.db', ...copied]) {
    const flags = [closing(t), `--initial-restore-url=file://${fileWith(t, saved(path))}`];
    const member = await startMember(t, { flags });
    await assertKeysOf(path.split('/')[0] ?? '', member, ' --user=root:sesame');
    assert.equal(member.output.includes('has no checksum'), copied.includes(path));
    await member.kill();
  }
});

test('a file that is not a whole snapshot is refused, even if it is optional', async (t) => {
  const whole = saved('3.7.1/snapshot.db');
  const dataDirectory = temporaryDirectory(t);
  const start = (path: string, flag = '--initial-restore-optional') =>
    startMember(t, { dataDirectory, flags: [`--initial-restore-url=file://${path}`, flag] });
  for (const end of [0, 16_384, -1])
    await assert.rejects(start(fileWith(t, whole.subarray(0, end))), /not a whole|cut off/);
  await assert.rejects(
    start(fileWith(t, Buffer.from(whole).fill(0, whole.length - 8))),
    /expected sha256/,
  );
  await assert.rejects(start('/no/such/etcd.db'), /no such file/);
  await assertKeysOf('3.7.1', await start(fileWith(t, whole)));
});

test('settings that are left over from a backup do not block the restore of a snapshot', async (t) => {
  const flags = [
    `--initial-restore-url=file://${fileWith(t, saved('3.7.1/snapshot.db'))}`,
    '--initial-restore-cluster=5a',
    '--initial-restore-at=2026-12-17T09:30:00Z',
    '--backup-encryption-key-file=/no/such/key',
  ];
  const member = await startMember(t, { flags });
  await assertKeysOf('3.7.1', member);
  assert.match(member.output, /only one state/);
});

test('a snapshot can be an object in S3', async (t) => {
  const environment = await startS3Server(t);
  if (environment === undefined) return;
  const object = { Bucket: 'backups', Key: 'old/my etcd.db', Body: saved('3.7.1/snapshot.db') };
  await sdkAt(environment.AWS_ENDPOINT_URL ?? '').putObject(object);
  const start = (key: string, ...more: string[]) =>
    startMember(t, { environment, flags: [`--initial-restore-url=s3://backups/${key}`, ...more] });
  await assertKeysOf('3.7.1', await start(object.Key));
  await assert.rejects(start('none.db'), /none.db is missing/);
  assert.match((await start('none.db', '--initial-restore-optional')).output, /begins empty/);
});

test('an object of any name is restored, and none is taken for nothing', async (t) => {
  const variables = await startS3Server(t);
  if (variables === undefined) return;
  const sdk = sdkAt(variables.AWS_ENDPOINT_URL ?? '');
  const Body = saved('3.7.1/snapshot.db');
  await sdk.putObject({ Bucket: 'backups', Key: 'k3s/on-demand-1', Body });
  await sdk.putObject({ Bucket: 'backups', Key: 'etcd.db.gz', Body: gzipSync(Body) });
  const relay = await startRelay(t, variables);
  const start = (key: string) => {
    const flags = [`--initial-restore-url=s3://backups/${key}`, '--initial-restore-optional'];
    return startMember(t, { environment: relay.variables, flags });
  };
  await assertKeysOf('3.7.1', await start('k3s/on-demand-1'));
  await assertKeysOf('3.7.1', await start('etcd.db.gz'));
  await assert.rejects(start('k3s'), /other files, such as on-demand-1/);

  const denied = s3Error(403, 'AccessDenied');
  relay.misbehave = ({ url }) => (url.searchParams.has('prefix') ? denied : undefined);
  await assertKeysOf('3.7.1', await start('k3s/on-demand-1'));
  relay.misbehave = ({ url }) => (url.searchParams.has('prefix') ? undefined : denied);
  await assert.rejects(start('k3s/on-demand-1'), /AccessDenied/);
  // These credentials allow only what is below the prefix.
  relay.misbehave = ({ url }) => (url.searchParams.get('prefix') === 'new/' ? undefined : denied);
  assert.match((await start('new')).output, /begins empty/);
});
