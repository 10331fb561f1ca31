import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse, parseAllDocuments } from 'yaml';
import { loadConfig } from '../../src/config/index.js';
import { repositoryRoot } from '../support/repository.js';
import { CHART, EVERYTHING, helm, IMAGE, render } from './chart.js';

test('helm lint finds nothing', async (t) => {
  for (const values of [undefined, { ...IMAGE, members: 1 }, EVERYTHING]) {
    const { exitCode, stdout, stderr } = await helm(t, ['lint', '--strict', CHART], values);
    assert.equal(exitCode, 0, stdout + stderr);
  }
});

test('the default tag of the image is the version of the package', () => {
  const { appVersion } = parse(readFileSync(join(CHART, 'Chart.yaml'), 'utf8'));
  const { version } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'));
  assert.equal(appVersion, version);
});

test('three members have a disruption budget, and one has none', async (t) => {
  const common = ['Service', 'Service', 'StatefulSet'];
  const [three, one] = [await render(t, {}), await render(t, { members: 1 })];
  assert.deepEqual(three.kinds, ['NetworkPolicy', 'PodDisruptionBudget', ...common]);
  assert.deepEqual(one.kinds, ['NetworkPolicy', ...common]);
});

test('the server takes every flag that the chart can set', async (t) => {
  const [{ args }] = (await render(t, EVERYTHING)).statefulSet.spec.template.spec.containers;
  const argv = args.map((arg) => arg.replaceAll('$(POD_NAME)', 'db-kvorum-0'));
  const request = await loadConfig(argv, {});
  assert.ok(request.action === 'start');
  assert.deepEqual(request.config.initialRestore, {
    ...{ url: 'file:///backup/db', cluster: '536f0188ef2075ac' },
    ...{ unixMs: Date.parse('2026-12-17T09:30:00Z'), isOptional: true },
  });
});

test('pods with a role need no Secret for a bucket', async (t) => {
  const values = { backup: { url: 's3://backups/db' }, serviceAccountName: 'backup-writer' };
  const { spec } = (await render(t, values)).statefulSet.spec.template;
  assert.equal(spec.serviceAccountName, 'backup-writer');
  assert.ok(spec.containers[0].args.includes('--backup-url=s3://backups/db'));
  assert.equal(spec.containers[0].envFrom, undefined);
});

test('a name that YAML reads as a boolean stays a text', async (t) => {
  const values = { ...EVERYTHING, fullnameOverride: 'on' };
  const { stdout } = await helm(t, ['template', 'db', CHART], values);
  const documents = parseAllDocuments(stdout, { version: '1.1' });
  const names = new Set(documents.map((document) => document.getIn(['metadata', 'name'])));
  assert.deepEqual([...names].sort(), ['on', 'on-members']);
});

test('a registry may have a port, and a tag a digest', async (t) => {
  const image = { repository: 'registry.example.com:5000/etcd', tag: `1@sha256:${'a'.repeat(64)}` };
  const { stdout } = await helm(t, ['template', 'db', CHART], { image });
  assert.ok(stdout.includes(`image: "${image.repository}:${image.tag}"`));
});

const REFUSED: readonly (readonly [values: object, error: RegExp])[] = [
  [{ image: { repository: '' } }, /set image.repository/],
  [{ image: { repository: 'registry.example.com/kvorum:1.0' } }, /set image.tag/],
  [{ image: { repository: 'registry.example.com/kvorum@sha256:12ab' } }, /set image.tag/],
  [{ image: { repository: 'https://registry.example.com/kvorum' } }, /without a scheme/],
  [{ members: 2 }, /members.* 1, 3/],
  [{ replicas: 3 }, /replicas.* not allowed/],
  [{ storage: { size: 'much' } }, /storage.size/],
  [{ storage: { size: '0Gi' } }, /storage.size/],
  [{ fullnameOverride: 'x'.repeat(53) }, /at most 52/],
  [{ backup: { url: 'gs://bucket' } }, /backup.url/],
  [{ backup: { url: 'file:///backup' } }, /is on no volume/],
  [{ backup: { url: 'file:///backups', claimName: 'b' } }, /is on no volume/],
  [{ backup: { url: 'file:///backup/../tmp', claimName: 'b' } }, /is on no volume/],
  [{ backup: { baseInterval: '0h0s' } }, /backup.baseInterval/],
  [{ backup: { claimName: 'b' } }, /nothing is backed up without backup.url/],
  [{ restore: { enabled: true } }, /needs restore.url or backup.url/],
  [{ restore: { url: 's3://bucket' } }, /no effect without restore.enabled/],
  [{ restore: { at: 'yesterday' } }, /restore.at/],
  [{ restore: { at: '2026-12-17T9Z' } }, /restore.at/],
  [
    {
      backup: { url: 'file:///backup', claimName: 'b' },
      restore: { enabled: true, at: '2026-02-30T09:30:00Z' },
    },
    /no such day/,
  ],
  [{ extraArgs: ['--quota-backend-bytes 8Gi'] }, /write --quota-backend-bytes=/],
  [{ extraEnv: [{ name: 'ETCD_DATA_DIR', value: '/tmp' }] }, /the chart sets --data-dir itself/],
  [{ extraEnv: [{ name: 'ETCD_CONFIG_FILE', value: '/a' }] }, /--config-file does not work/],
  [{ extraEnv: [{ name: 'POD_NAME', value: 'a' }] }, /the chart sets POD_NAME itself/],
  [{ extraEnv: [{ name: 'ETCD_UI', value: true }] }, /extraEnv.0.value/],
  [{ extraArgs: ['--ui'], extraEnv: [{ name: 'ETCD_UI', value: 'true' }] }, /also in extraArgs/],
  [{ extraArgs: ['--data-dir=/tmp'] }, /the chart sets --data-dir itself/],
  [{ extraArgs: ['--wal-dir=/tmp'] }, /--wal-dir does not work with this chart/],
  [{ podLabels: { 'app.kubernetes.io/name': 'x' } }, /podLabels: the chart sets/],
];

for (const [values, error] of REFUSED) {
  test(`${JSON.stringify(values)} is refused`, async (t) => {
    const { exitCode, stderr } = await helm(t, ['template', 'db', CHART], { ...IMAGE, ...values });
    assert.equal(exitCode, 1);
    assert.match(stderr, error);
  });
}
