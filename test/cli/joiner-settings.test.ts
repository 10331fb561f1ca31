/** The settings of a member that joins are those of the running one: never more open, and never guessed. */
import assert from 'node:assert/strict';
import test from 'node:test';
import type { Variables } from '../../src/cli/certs/settings.js';
import { JoinerSettings } from '../../src/cli/etcdctl/commands/joiner-settings.js';
import { variableName } from '../../src/config/environment.js';
import { FLAG_TABLE } from '../../src/config/flags.js';
import { FLAG_NAMES, StartError } from '../../src/config/index.js';
import { Member } from '../../src/proto/generated/etcdserverpb.js';
import { loadForRestart } from '../config/first-start.js';
import { Certs } from './certs/run.js';

const M1: Variables = {
  ETCD_NAME: 'm1',
  ETCD_DATA_DIR: '/ssd/etcd',
  ETCD_LISTEN_PEER_URLS: 'http://10.0.0.1:2380',
  ETCD_INITIAL_ADVERTISE_PEER_URLS: 'http://10.0.0.1:2380',
  ETCD_LISTEN_CLIENT_URLS: 'http://10.0.0.1:2379',
  ETCD_ADVERTISE_CLIENT_URLS: 'http://10.0.0.1:2379',
};

/** The settings of m2, if m1 runs with `running`. `isOld`: it names some settings without their values. */
async function joinerOf(
  running: Variables,
  { url = 'http://10.0.0.2:2380', path = 'm2.env', given = {}, isOld = false } = {},
): Promise<JoinerSettings> {
  const request = await loadForRestart([], { ...M1, ...running });
  assert.ok(request.action === 'start' && request.config.variables);
  const { name, initialAdvertisePeerUrls, variables } = request.config;
  const listOf = (record: Variables = {}) =>
    Object.entries(record).map(([name, value]) => ({ name, value }));
  const source = {
    name,
    variables: listOf(variables.shared),
    withheld: [...variables.withheld],
    own: isOld ? [] : listOf(variables.own),
  };
  const other = Member.decode(Member.encode({ name, peerUrls: [...initialAdvertisePeerUrls] }));
  return new JoinerSettings({ name: 'm2', urls: [url], others: [other] }, source, path, given);
}

const asked = async (...args: Parameters<typeof joinerOf>): Promise<string[]> =>
  Object.keys((await joinerOf(...args)).unknown).sort();

test('every flag is copied, asked for, or named as left out', async () => {
  const samples = ['true', 'false', '7', '2000', '3s', 'http://10.0.0.1:7', 'TLS1.3', 'debug'];
  samples.push('console', 'revision', 'grpc-js', 'gone', 'AllAlpha=true', 'TLS_AES_128_GCM_SHA256');
  samples.push('jwt,sign-method=ES256', 'm1@1.2');
  const base = {
    ETCD_BACKUP_URL: 's3://b',

    ETCD_LOG_OUTPUTS: '/log',
  };
  const plain = JSON.stringify(await joinerOf(base));
  const untried: string[] = [];
  for (const flag of FLAG_NAMES.filter((name) => !/^(?:config-file|version)$/.test(name))) {
    const variable = variableName(flag);
    const results: string[] = [];
    for (const text of samples.filter((sample) => sample !== FLAG_TABLE[flag].defaultText)) {
      const settings = await joinerOf({ ...base, [variable]: text }).catch((error: unknown) => {
        if (!(error instanceof StartError)) throw error;
      });
      if (settings !== undefined && JSON.stringify(settings) !== plain) {
        results.push(JSON.stringify(settings));
        break;
      }
    }
    if (results.length === 0) untried.push(flag);
    else assert.ok(results[0]?.includes(variable), flag);
  }
  // The joiner has its own, there is no other value, or they are valid only together with another flag.
  assert.deepEqual(untried, [
    'listen-peer-urls',
    'initial-cluster',
    'initial-cluster-state',
    'discovery-token',
    'discovery-endpoints',
    'discovery-fallback',
    'cluster-size',
    'logger',
    'initial-restore-optional',
    'initial-restore-at',
    'initial-restore-cluster',
  ]);
});

test('each listener keeps its scheme, and is reached from no farther than before', async () => {
  const { variables, unknown } = await joinerOf({
    ETCD_LISTEN_CLIENT_URLS: 'http://127.0.0.1:2379,https://10.0.0.1:2379',
    ETCD_ADVERTISE_CLIENT_URLS: 'http://127.0.0.1:2379,https://10.0.0.1:2379',
    ETCD_LISTEN_CLIENT_HTTP_URLS: 'unix:///run/etcd.sock',
    ETCD_LISTEN_METRICS_URLS: 'http://0.0.0.0:2381',
    ETCD_LISTEN_UI_URLS: 'http://localhost:9000',
    ETCD_CERT_FILE: '/c',
  });
  assert.deepEqual(unknown, {});
  assert.deepEqual(
    Object.entries(variables).filter(([name]) => /_(?:LISTEN|ADVERTISE_CLIENT)_/.test(name)),
    Object.entries({
      ETCD_LISTEN_PEER_URLS: 'http://10.0.0.2:2380',
      ETCD_LISTEN_CLIENT_URLS: 'http://127.0.0.1:2379,https://10.0.0.2:2379',
      ETCD_ADVERTISE_CLIENT_URLS: 'http://127.0.0.1:2379,https://10.0.0.2:2379',
      ETCD_LISTEN_CLIENT_HTTP_URLS: 'unix:///run/etcd.sock',
      ETCD_LISTEN_METRICS_URLS: 'http://0.0.0.0:2381',
      ETCD_LISTEN_UI_URLS: 'http://localhost:9000',
    }),
  );
  assert.equal((await joinerOf({})).variables.ETCD_LISTEN_CLIENT_URLS, 'http://10.0.0.2:2379');
});

test('a DNS name listens everywhere only if the running member does', async () => {
  const url = 'http://m2.example:2380';
  assert.deepEqual(await asked({}, { url }), ['ETCD_LISTEN_CLIENT_URLS', 'ETCD_LISTEN_PEER_URLS']);
  const everywhere = {
    ETCD_LISTEN_PEER_URLS: 'http://0.0.0.0:2380',
    ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
  };
  const { variables } = await joinerOf(everywhere, { url });
  assert.deepEqual(variables, {
    ...variables,
    ...everywhere,
    ETCD_ADVERTISE_CLIENT_URLS: 'http://m2.example:2379',
  });
});

test('another interface, and a value with a secret, are asked for', async () => {
  const running = {
    ETCD_LISTEN_CLIENT_URLS: 'http://10.9.0.1:2379',
    ETCD_BACKUP_URL: 's3://u:p@b',
  };
  assert.deepEqual((await joinerOf(running)).unknown, {
    ETCD_LISTEN_CLIENT_URLS: 'http://10.9.0.1:2379',
    ETCD_BACKUP_URL: undefined,
  });
  const given = { ETCD_LISTEN_CLIENT_URLS: 'http://10.9.0.2:2379', ETCD_BACKUP_URL: '' };
  const { variables, unknown } = await joinerOf(running, { given });
  assert.deepEqual([variables.ETCD_LISTEN_CLIENT_URLS, unknown], ['http://10.9.0.2:2379', {}]);
});

test('the data and the WAL are on the same disks', async () => {
  const { variables } = await joinerOf({ ETCD_WAL_DIR: '/nvme/m1' });
  assert.deepEqual([variables.ETCD_DATA_DIR, variables.ETCD_WAL_DIR], ['/ssd/etcd', '/nvme/m2']);
  const named = await joinerOf({ ETCD_NAME: 'etcd' });
  assert.equal(named.variables.ETCD_DATA_DIR, '/ssd/etcd');
});

test('what two members on one machine cannot share is asked for', async () => {
  const running = {
    ETCD_WAL_DIR: '/wal',
    ETCD_AUDIT_LOG: '/audit.log',
    ETCD_LOG_OUTPUTS: 'stdout',
    ETCD_UI: 'true',
    ETCD_LISTEN_METRICS_URLS: 'http://127.0.0.1:2381',
  };
  assert.deepEqual(await asked(running, { url: 'http://10.0.0.1:2390' }), [
    'ETCD_AUDIT_LOG',
    'ETCD_DATA_DIR',
    'ETCD_LISTEN_METRICS_URLS',
    'ETCD_LISTEN_UI_URLS',
    'ETCD_WAL_DIR',
  ]);
});

test('one CA does not take the place of two', async (t) => {
  const certs = new Certs(t);
  await certs.run('create m2=10.0.0.2');
  const joiner = { url: 'https://10.0.0.2:2380', path: certs.path('m2/etcd.env') };
  const running = {
    ETCD_LISTEN_CLIENT_URLS: 'https://10.0.0.1:2379',
    ETCD_TRUSTED_CA_FILE: '/clients.crt',
    ETCD_PEER_TRUSTED_CA_FILE: '/peers.crt',
  };
  assert.deepEqual(await asked(running, joiner), [
    'ETCD_PEER_TRUSTED_CA_FILE',
    'ETCD_TRUSTED_CA_FILE',
  ]);
  const { variables } = await joinerOf({ ...running, ETCD_TRUSTED_CA_FILE: '/peers.crt' }, joiner);
  assert.equal(variables.ETCD_TRUSTED_CA_FILE, '/etc/etcd/tls/ca.crt');
});

test('the values of settings that a member only names are asked for', async () => {
  const running = { ETCD_LEADER_PRIORITY: '1', ETCD_LISTEN_METRICS_URLS: 'http://127.0.0.1:2381' };
  assert.deepEqual(await asked(running, { isOld: true }), [
    'ETCD_ADVERTISE_CLIENT_URLS',
    'ETCD_DATA_DIR',
    'ETCD_LISTEN_CLIENT_URLS',
    'ETCD_LISTEN_METRICS_URLS',
  ]);
});
