/** The file of a member's settings, as `certs create` writes it, and what a member reports for one that joins. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'node:test';
import { parseEnv } from 'node:util';
import { filesOf } from '../../../src/cli/certs/files.js';
import { settingsText } from '../../../src/cli/certs/settings.js';
import { variableName } from '../../../src/config/environment.js';
import { type Config, FLAG_NAMES, loadConfig, verifyBootstrap } from '../../../src/config/index.js';
import { temporaryDirectory } from '../../support/directories.js';
import { needsPosix, withSlashes } from '../../support/platforms.js';
import { repositoryRoot } from '../../support/repository.js';
import { Certs, printedCommands, variablesIn } from './run.js';

const THREE = 'create m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3';

async function configOf(variables: Record<string, string>, ...flags: string[]): Promise<Config> {
  const request = await loadConfig(flags, variables);
  assert.ok(request.action === 'start');
  const unknown = request.notices.filter(({ message }) => /^(?:flag|unrecognized)/.test(message));
  assert.deepEqual(unknown, []);
  return request.config;
}

test("a member's file is a configuration that starts, closed on both ports, in the unit's directory", async (t) => {
  const certs = new Certs(t);
  await certs.run(THREE);
  const config = await configOf(variablesIn(certs.path('m2/etcd.env')));
  assert.deepEqual([...verifyBootstrap(config).keys()], ['m1', 'm2', 'm3']);
  assert.deepEqual(
    [...config.listenClientUrls, ...config.listenPeerUrls].map(({ text }) => text),
    ['https://10.0.0.2:2379', 'https://127.0.0.1:2379', 'https://10.0.0.2:2380'],
  );
  for (const { clientCertAuth, certFile, keyFile, trustedCaFile } of [
    config.clientTls,
    config.peerTls,
  ]) {
    const expected = Object.values(filesOf('/etc/etcd', 'tls')).map(withSlashes);
    assert.deepEqual([clientCertAuth, trustedCaFile, certFile, keyFile], [true, ...expected]);
  }
  assert.deepEqual(config.peerTls.allowedCommonNames, ['kvorum-member']);
  assert.deepEqual(config.autoCompaction, { mode: 'periodic', retentionMs: 24 * 3600_000 });
  const unit = readFileSync(join(repositoryRoot, 'deploy/etcd.service'), 'utf8');
  assert.ok(unit.includes(`\nEnvironment=ETCD_DATA_DIR=${config.dataDir}\n`));
});

test('members that share a machine get their own ports, certificates and data', async (t) => {
  const certs = new Certs(t);
  await certs.run('create a=10.0.0.1 b=10.0.0.1 c=localhost');
  for (const [name, port] of Object.entries({ a: 2380, b: 2390, c: 2400 })) {
    const variables = variablesIn(certs.path(`${name}/etcd.env`));
    assert.ok(variables.ETCD_LISTEN_PEER_URLS?.endsWith(`:${port}`));
    assert.deepEqual(
      [variables.ETCD_KEY_FILE, variables.ETCD_DATA_DIR],
      [certs.path(`${name}/tls.key`), join(dirname(certs.directory), `${name}.etcd`)].map(
        withSlashes,
      ),
    );
  }
});

test("a client port that is its scheme's default is also served on loopback", async (t) => {
  const certs = new Certs(t);
  await certs.run('create m1=[fd00::1]:444');
  const { listenClientUrls } = await configOf(variablesIn(certs.path('m1/etcd.env')));
  assert.deepEqual(listenClientUrls.map(({ text }) => text).sort(), [
    'https://127.0.0.1:443',
    'https://[fd00::1]:443',
  ]);
});

test('an edited file stays, and the others follow a corrected line', async (t) => {
  const certs = new Certs(t);
  await certs.run('create m1=10.0.0.1 m2=10.0.0.22');
  appendFileSync(certs.path('m1/etcd.env'), 'ETCD_UI=true\n');
  const edited = certs.contents(/m1\/etcd.env/);
  const unchanged = await certs.attempt('create', 'm1=10.0.0.1', 'm2=10.0.0.22');
  assert.match(unchanged.stdout, /m1.etcd.env, which has been edited\nKept .*m2.etcd.env\n/);
  assert.equal(unchanged.stderr, '');

  assert.match(await certs.run('create m1=10.0.0.1 m2=10.0.0.2'), /run this command again/);
  const { stdout, stderr } = await certs.attempt('create', 'm1=10.0.0.1', 'm2=10.0.0.2');
  const cluster = 'm1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380';
  assert.match(stdout, /^Rewrote .*m2.etcd.env$/m);
  assert.match(stderr, new RegExp(`m1.etcd.env lists other members.*=${cluster} `));
  assert.equal(variablesIn(certs.path('m2/etcd.env')).ETCD_INITIAL_CLUSTER, cluster);
  await certs.run('renew');
  assert.deepEqual(certs.contents(/m1\/etcd.env/), edited);
});

test('once a member has joined, no line writes the settings of a new cluster', async (t) => {
  const certs = new Certs(t);
  await certs.run(THREE);
  await certs.run('create m4=10.0.0.4');
  assert.deepEqual(certs.contents(/m4\/etcd.env/), {});
  const joined = settingsText({ ETCD_NAME: 'm4', ETCD_INITIAL_CLUSTER_STATE: 'existing' });
  writeFileSync(certs.path('m4/etcd.env'), joined);
  const before = certs.contents();
  const output = await certs.run(`${THREE} m4=10.0.0.4`);
  assert.match(printedCommands(output)[0] ?? '', /^kvorum member add /);
  assert.deepEqual(certs.contents(), before);
});

test('a shell and Node.js read every value as it is', needsPosix('a shell'), (t) => {
  const file = join(temporaryDirectory(t), 'etcd.env');
  for (const value of [
    ' a b ',
    "it's",
    '"$(x)" `y` \\n\\',
    'https://[::1]:1',
    '*',
    '~/a',
    '#',
    'ü;&',
  ]) {
    const text = settingsText({ ETCD_NAME: value }, ["it's ETCD_NAME=b"]);
    assert.deepEqual({ ...parseEnv(text) }, { ETCD_NAME: value });
    writeFileSync(file, text);
    const read = execFileSync('sh', ['-c', '. "$0"; printf %s "$ETCD_NAME"', file]);
    assert.equal(String(read), value);
  }
});

test('a value that its readers would not read alike is refused before anything is written', async (t) => {
  for (const value of [`it's $x`, 'a\nETCD_UI=true', 'a\uffff'])
    assert.throws(() => settingsText({ ETCD_NAME: value }), /read ETCD_NAME differently/);
  await new Certs(t, "it's $5/certs").refuses('create m1=127.0.0.1', /ETCD_DATA_DIR differently/);
});

test('a file that others could read is closed when it is kept', needsPosix('modes'), async (t) => {
  const certs = new Certs(t);
  await certs.run(THREE);
  chmodSync(certs.path('m1/etcd.env'), 0o644);
  await certs.run(THREE);
  assert.equal(statSync(certs.path('m1/etcd.env')).mode & 0o777, 0o600);
});

test('a member reports what it was given, in any form, so that another gets the same', async (t) => {
  const flags = [
    '--quota-backend-bytes=8Gi',
    '--max-watches=18446744073709551615',
    '--election-timeout=5s',
    '--watch-progress-notify-interval=1.5s',
    '--pre-vote=false',
    '--cors=https://a.example:1,https://b.example:2',
    '--host-whitelist=a,b',
    '--feature-gates=InitialCorruptCheck=true',
    '--auth-token=jwt,sign-method=ES256,priv-key=/etc/token.pem',
    '--initial-cluster-token=shop',
    '--experimental-compaction-batch-limit=77',
  ];
  const { variables, clientLimits, ...given } = await configOf({}, ...flags.slice(0, -1));
  const { variables: again, clientLimits: _, ...copied } = await configOf({ ...variables?.shared });
  assert.deepEqual([copied, again], [given, variables]);

  const file = join(temporaryDirectory(t), 'etcd.yaml');
  writeFileSync(
    file,
    'backup-base-interval: 3600000000000\nexperimental-compaction-batch-limit: 77',
  );
  for (const argv of [
    [`--config-file=${file}`],
    ['--backup-base-interval=1h', ...flags.slice(-1)],
  ]) {
    const request = await loadConfig(argv, {});
    assert.deepEqual(request.action === 'start' && request.config.variables?.shared, {
      ETCD_BACKUP_BASE_INTERVAL: '1h0m0s',
      ETCD_COMPACTION_BATCH_LIMIT: '77',
    });
  }
});

test('it shares no secret, nothing of its own, and nothing that acts at a start', async () => {
  const { variables } = await configOf({
    ETCD_BACKUP_URL: 's3://bucket/etcd',
    ETCD_WAL_DIR: '/wal',
    ETCD_FORCE_NEW_CLUSTER: 'true',
    ETCD_DISCOVERY_USER: 'root:secret',
    ETCD_DISTRIBUTED_TRACING_ADDRESS: 'https://user:secret@collector:4317',
    AWS_REGION: 'eu-west-1',
    AWS_ENDPOINT_URL_S3: 'https://s3.example/?token=secret',
    AWS_ACCESS_KEY_ID: 'secret',
    AWS_SECRET_ACCESS_KEY: 'secret',
    https_proxy: 'user:secret@proxy',
    DATABASE_PASSWORD: 'secret',
  });
  const { own, ...rest } = variables ?? {};
  assert.deepEqual([own?.ETCD_WAL_DIR, own?.ETCD_DISCOVERY_USER], ['/wal', '']);
  assert.doesNotMatch(JSON.stringify(own), /secret/);
  assert.deepEqual(rest, {
    shared: { ETCD_BACKUP_URL: 's3://bucket/etcd', AWS_REGION: 'eu-west-1' },
    withheld: [
      'ETCD_WAL_DIR',
      'ETCD_DISTRIBUTED_TRACING_ADDRESS',
      'AWS_ENDPOINT_URL_S3',
      'AWS_ACCESS_KEY_ID',
      'AWS_SECRET_ACCESS_KEY',
      'https_proxy',
    ],
  });
});

test('nor a key that was given in place of its path', async () => {
  const keys = {
    ETCD_PEER_KEY_FILE: '-----BEGIN PRIVATE KEY-----\nsecret',
    ETCD_BACKUP_ENCRYPTION_KEY_FILE: 'a1'.repeat(32),
  };
  const { variables } = await configOf(keys, '--backup-url=s3://b');
  assert.deepEqual(variables?.withheld, Object.keys(keys));
  assert.doesNotMatch(JSON.stringify(variables), /secret|a1a1/);
});

test('a new flag whose name suggests a secret or an address must be judged in config/variables.ts', () => {
  const suspects = FLAG_NAMES.map(variableName).filter(
    (name) =>
      /PASSWORD$|SECRET|USER$|TOKEN$|URLS$/.test(name) && !/^ETCD_(?:DISCOVERY|LISTEN)_/.test(name),
  );
  assert.deepEqual(suspects, [
    'ETCD_INITIAL_ADVERTISE_PEER_URLS',
    'ETCD_INITIAL_CLUSTER_TOKEN',
    'ETCD_ADVERTISE_CLIENT_URLS',
    'ETCD_AUTH_TOKEN',
  ]);
});
