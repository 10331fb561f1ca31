/** A protection that was asked for is applied, or a new member does not start. One with data always starts. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import {
  type Environment,
  loadConfig,
  StartError,
  systemDependencies,
} from '../../src/config/index.js';
import { temporaryDirectory } from '../support/directories.js';
import { needsPosix } from '../support/platforms.js';

interface Given {
  readonly line?: string;
  readonly variables?: Environment;
  readonly file?: string;
}

/** Without `hasData`, the real disk decides. */
async function load({ line, variables = {}, file }: Given, hasData?: boolean) {
  const argv = [...(line?.split(' ') ?? []), ...(file === undefined ? [] : ['--config-file=c'])];
  const request = await loadConfig(argv, variables, {
    ...systemDependencies,
    readTextFile: async () => file ?? '',
    ...(hasData === undefined ? {} : { hasLog: () => hasData }),
  });
  assert.ok(request.action === 'start');
  const warnings = request.notices.filter(({ level }) => level === 'warn');
  return { ...request.config, warnings: JSON.stringify(warnings) };
}

async function assertUnmet(given: Given, text: RegExp): Promise<void> {
  const error = await load(given, false).catch((error: unknown) => error);
  assert.ok(error instanceof StartError, JSON.stringify(given));
  assert.match(`${error.message} ${error.advice}`, text);
  assert.doesNotMatch(JSON.stringify([error.report, error.notices]), /sesame/);
  const { warnings } = await load(given, true);
  assert.match(warnings, text);
  assert.doesNotMatch(warnings, /sesame/);
}

test("another image's variable for root's password does not leave a new cluster open", async () => {
  for (const variables of [
    { ETCD_ROOT_PASSWORD: 'sesame' },
    { ETCD_ROOT_PASSWORD_FILE: 'sesame' },
    { ETCD_INITIAL_ROOT_PASSWORD: 'sesame' },
    { ETCD_ROOT_PASS: 'sesame' },
    { KVORUM_ROOT_PASSWORD: 'sesame' },
    { ALLOW_NONE_AUTHENTICATION: 'no' },
  ]) {
    await assertUnmet({ variables }, /--initial-root-password-file/);
    await assertUnmet({ variables, file: 'name: a' }, /--initial-root-password-file/);
    await load({ variables, line: '--initial-root-password-file=/p' }, false);
    await load({ variables, line: '--initial-cluster-state=existing' }, false);
  }
});

test('a mistyped variable of a protection names the right one', async () => {
  for (const [variable, meant] of Object.entries({
    ETCD_BACKUP_URI: 'ETCD_BACKUP_URL',
    KVORUM_BACKUP_URL: 'ETCD_BACKUP_URL',
    ETCD_BACKUP_ENCRYPTION_KEY: 'ETCD_BACKUP_ENCRYPTION_KEY_FILE',
    ETCD_BACKUP_KEY_FILE: 'ETCD_BACKUP_ENCRYPTION_KEY_FILE',
    ETCD_RESTORE_URL: 'ETCD_INITIAL_RESTORE_URL',
    ETCD_AUDIT_LOG_PATH: 'ETCD_AUDIT_LOG',
    ETCD_WITNES_URL: 'ETCD_WITNESS_URL',
    ETCD_DATADIR: 'ETCD_DATA_DIR',
    ETCD_CLIENT_CERTS_AUTH: 'ETCD_CLIENT_CERT_AUTH',
  })) {
    const value = variable.endsWith('KEY') ? 'sesame' : 'true';
    await assertUnmet({ variables: { [variable]: value } }, new RegExp(`mean ${meant}\\?`));
  }
});

test('so does a mistyped or misplaced key of the configuration file', async () => {
  for (const [file, advice] of Object.entries({
    'backup_url: s3://b': /mean backup-url/,
    'backup:\n  url: s3://b': /mean backup-url/,
    'initial-root-password: sesame': /mean initial-root-password-file/,
    'client-cert-auth: true': /mean client-transport-security.client-cert-auth/,
    'peer-transport-security: { allowed-cns: a }': /mean peer-transport-security.allowed-cn/,
    'peer-transport-secuirty: { client-cert-auth: true }': /mean peer-transport-security.client-/,
    'peer-transport-security: { crl-file: a }': /--peer-crl-file. Give it beside/,
    'client-transport-security: { audit-log: a }': /mean audit-log/,
    'name: a\n---\naudit-log: a': /Remove the --- above line 3/,
  })) {
    await assertUnmet({ file }, advice);
  }
});

test("a deployment's own names, and names that ask for nothing, stop no member", async () => {
  const cases: Given[] = [
    {
      variables: { ETCD_BACKUP_DIR: '/b', ETCD_CERT: 'c', ETCD_PEER_CA_FILE: 'c', ETCD_CORE: '1' },
    },
    { variables: { ETCD_DATADIR: '/d' }, line: '--data-dir=/d' },
    { variables: { ETCD_BACKUP_RETENTION: '5', ETCD_AUTH_TOKEN: 'simple' }, file: 'name: a' },
    { variables: { ETCD_DATA_DIR: '/unit', ETCD_CLIENT_CERT_AUTH: 'false' }, file: 'data-dir: /d' },
    { file: 'peer-transport-security: { peer-client-cert-auth: false, cert-files: "" }' },
    { file: 'peer-transport-security: { peer-client-cert-auth: true, trusted-ca-file: c }' },
  ];
  for (const given of cases) await load(given, false);
});

test("kvorum's own protections apply beside a configuration file", async (t) => {
  const key = join(temporaryDirectory(t), 'key');
  writeFileSync(key, '');
  const variables = {
    ETCD_BACKUP_URL: 's3://b',
    ETCD_BACKUP_RETENTION: '1h',
    ETCD_BACKUP_ENCRYPTION_KEY_FILE: key,
    ETCD_WITNESS_URL: 's3://w',
    ETCD_PEER_CRL_FILE: key,
    ETCD_INITIAL_ROOT_PASSWORD_FILE: '/p',
    ETCD_INITIAL_RESTORE_URL: 's3://r',
  };
  const given = { variables, line: '--audit-log=stdout', file: 'name: a' };
  for (const hasData of [false, true]) {
    const { backup, witnessUrl, auditLog, peerTls } = await load(given, hasData);
    assert.deepEqual(
      [backup.url, backup.retentionMs, backup.encryptionKeyFile, witnessUrl, auditLog],
      ['s3://b', 3_600_000, key, 's3://w', 'stdout'],
    );
    assert.equal(peerTls.revocationListFile, key);
  }
  const { initialRootPasswordFile, initialRestore } = await load(given, false);
  assert.deepEqual([initialRootPasswordFile, initialRestore?.url], ['/p', 's3://r']);
  assert.equal((await load({ variables, file: 'backup-url: s3://f' }, false)).backup.url, 's3://f');
});

test('one that cannot be used there does not stop a member with data', async () => {
  const variables = {
    ETCD_BACKUP_URL: 'gs://of-a-script',
    ETCD_BACKUP_RETENTION: '5',
    ETCD_BACKUP_ENCRYPTION_KEY_FILE: '/nowhere/key',
    ETCD_AUDIT_LOG: '/nowhere/audit.log',
    ETCD_INITIAL_ROOT_PASSWORD_FILE: '/p',
  };
  const config = await load({ variables, file: 'wal-dir: /w' }, true);
  assert.deepEqual(
    [config.backup.url, config.backup.encryptionKeyFile, config.auditLog],
    ['', '', ''],
  );
  assert.match(config.warnings, /ETCD_AUDIT_LOG is ignored.*ETCD_BACKUP_URL is ignored/);
});

test('a backup beside a configuration file does not begin without its key', async (t) => {
  const key = join(temporaryDirectory(t), 'key');
  writeFileSync(key, '');
  for (const text of ['/nowhere/key', `${key} # new`]) {
    const variables = { ETCD_BACKUP_URL: 's3://b', ETCD_BACKUP_ENCRYPTION_KEY_FILE: text };
    const { backup, warnings } = await load({ variables, file: 'name: a' }, true);
    assert.deepEqual([backup.url, backup.encryptionKeyFile], ['', '']);
    assert.match(warnings, /ETCD_BACKUP_URL is ignored/);
  }
});

test("etcd's protections beside a configuration file that lacks them are not dropped", async () => {
  const file = 'name: a';
  await assertUnmet({ file, variables: { ETCD_DATA_DIR: '/d' } }, /ETCD_DATA_DIR is ignored/);
  await assertUnmet(
    { file, line: '--peer-client-cert-auth' },
    /--peer-client-cert-auth is ignored/,
  );
  await assertUnmet({ file, variables: { ETCD_TLS_MIN_VERSION: 'TLS1.3' } }, /into that file/);
});

test('a setting that lacks its other half is not dropped', async () => {
  await assertUnmet({ line: '--backup-encryption-key-file=k' }, /Set --backup-url/);
  await assertUnmet(
    { variables: { ETCD_INITIAL_RESTORE_AT: '1h ago' } },
    /needs --initial-restore-url/,
  );
  await assertUnmet({ variables: { ETCD_MAX_LEASES: 'few' } }, /ETCD_MAX_LEASES is ignored/);
  await assertUnmet({ variables: { ETCD_AUTO_REPLACE: 'true # heals' } }, /REPLACE is ignored/);
  await load({ line: '--backup-encryption-key-file=k --initial-restore-url=/b' }, false);
});

test('a comment behind a URL or the audit log sends nothing to another place', async () => {
  const places = {
    BACKUP_URL: 's3://b/a',
    WITNESS_URL: 's3://w/a',
    INITIAL_RESTORE_URL: '/a',
    AUDIT_LOG: '/a',
  };
  for (const [name, place] of Object.entries(places)) {
    for (const text of [`${place} # nightly`, `${place} ; old`, `"${place}"`]) {
      const variables = { [`ETCD_${name}`]: text };
      await assertUnmet({ variables }, new RegExp(`Write ETCD_${name}=${place} alone`));
    }
  }
  const url = 's3://b/etcd # nightly';
  const variables = { ETCD_BACKUP_URL: url, ETCD_WITNESS_URL: url, ETCD_AUDIT_LOG: 'stdout\r' };
  const { backup, witnessUrl, auditLog, warnings } = await load({ variables }, true);
  assert.deepEqual([backup.url, witnessUrl, auditLog], ['s3://b/etcd', url, 'stdout']);
  assert.match(warnings, /is at s3:\/\/b\/etcd%20"/);
  await load({ variables: { ETCD_BACKUP_URL: 's3://b/etcd\r' } }, false);
});

test('a comment behind a directory makes no empty store', needsPosix('such names'), async (t) => {
  const fill = (directory: string): void => {
    for (const name of ['wal', 'snap'])
      mkdirSync(join(directory, 'member', name), { recursive: true });
    writeFileSync(join(directory, 'member/wal/0.wal'), '');
  };
  for (const tail of [' # ssd', '# ssd', '\r', ' ']) {
    const meant = join(temporaryDirectory(t), 'data');
    const given = { variables: { ETCD_DATA_DIR: meant + tail } };
    await assert.rejects(load(given), { advice: /^Write ETCD_DATA_DIR=\S+ alone/ });
    fill(meant);
    assert.equal((await load(given)).dataDir, meant);
    const wal = join(meant, 'member/wal');
    assert.equal((await load({ variables: { ETCD_WAL_DIR: wal + tail } })).walDir, wal);
    await assert.rejects(load({ variables: { ETCD_WAL_DIR: meant + tail } }), /ETCD_WAL_DIR/);
    fill(meant + tail);
    assert.equal((await load(given)).dataDir, meant + tail);
  }
  await assert.rejects(load({ variables: { ETCD_NAME: 'a # first' } }), /ETCD_NAME/);
  const disk = join(temporaryDirectory(t), 'disk #2');
  mkdirSync(disk);
  assert.equal((await load({ variables: { ETCD_DATA_DIR: `${disk}/a` } })).dataDir, `${disk}/a`);
});
