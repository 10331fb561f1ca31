import assert from 'node:assert/strict';
import test from 'node:test';
import { namingVariables, variableName } from '../../src/config/environment.js';
import { type Environment, FLAG_NAMES, StartError } from '../../src/config/index.js';
import { LEGACY_NAMES } from '../../src/config/legacy-flags.js';
import { isUnknownToEtcd } from '../../src/config/own-variables.js';
import { loadForFirstStart } from './first-start.js';

/** The configuration and the warnings, or else the fields of the last line. */
async function load(variables: Environment, ...argv: string[]) {
  try {
    const request = await loadForFirstStart(argv, variables);
    assert.ok(request.action === 'start');
    return {
      config: request.config,
      text: request.notices.map(({ message }) => message).join('\n'),
    };
  } catch (error) {
    assert.ok(error instanceof StartError && 'line' in error.report, String(error));
    return { text: JSON.stringify(namingVariables(error.report.line.fields, error.notices)) };
  }
}

test('of the variables that etcd ignores, only those that switch a feature on or protect are refused', async () => {
  const refused = new Set<string>();
  for (const variable of [...FLAG_NAMES, ...LEGACY_NAMES]
    .filter(isUnknownToEtcd)
    .map(variableName)) {
    for (const value of ['5', 'yes', 'true', '/some/path']) {
      const { config, text } = await load({ [variable]: value });
      if (config !== undefined) continue;
      refused.add(variable);
      assert.ok(text.includes(variable), `${variable}: ${text}`);
    }
  }
  const limits = FLAG_NAMES.filter((name) => isUnknownToEtcd(name) && /^max-/.test(name));
  assert.deepEqual([...refused].sort(), [
    'ETCD_BACKUP_ENCRYPTION_KEY_FILE',
    'ETCD_DISCOVERY',
    'ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT_PERSIST',
    'ETCD_FORCE_NEW_CLUSTER_ONCE',
    'ETCD_INITIAL_RESTORE_AT',
    'ETCD_INITIAL_RESTORE_CLUSTER',
    ...limits.map(variableName).sort(),
    'ETCD_QUOTA_MEMORY_BYTES',
  ]);
});

test('a variable that cannot be used changes nothing, and gets a warning', async () => {
  for (const [variable, value, ...argv] of [
    ['ETCD_BACKUP_RETENTION', '5'],
    ['ETCD_BACKUP_RETENTION', '5', '--backup-url=/b', '--backup-retention=5d'],
    ['ETCD_CLUSTER_SIZE', '3', '--name=infra1'],
    ['ETCD_INITIAL_RESTORE_OPTIONAL', 'true'],
    ['ETCD_UI', 'dashboard'],
    ['ETCD_DEBUG', 'yes'],
  ] as const) {
    const { config, text } = await load({ [variable]: value }, ...argv);
    assert.deepEqual(config, (await load({}, ...argv)).config);
    assert.ok(text.includes(`${variable} is ignored: `), text);
  }
});

test('with its feature in use, a variable counts, and an error names it', async () => {
  for (const argv of [
    ['--initial-cluster=db-0=http://db-0.example:2380'],
    ['--name=db-0', '--initial-advertise-peer-urls=http://db-0.example:2380'],
  ]) {
    assert.equal((await load({ ETCD_CLUSTER_SIZE: '3' }, ...argv)).config?.clusterSize, 3);
    assert.match((await load({ ETCD_CLUSTER_SIZE: 'x' }, ...argv)).text, /for ETCD_CLUSTER_SIZE/);
  }
  const { text } = await load({ ETCD_BACKUP_URL: '/b', ETCD_BACKUP_RETENTION: '5' });
  assert.match(text, /"ETCD_BACKUP_RETENTION is a time like/);
});

test("an error about one of etcd's flags keeps its text, and has the variable beside it", async () => {
  const { text } = await load({ ETCD_ELECTION_TIMEOUT: '0' });
  assert.match(text, /"--election-timeout must be.*"set-by":"ETCD_ELECTION_TIMEOUT"/);
});
