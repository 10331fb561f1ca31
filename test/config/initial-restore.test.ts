import assert from 'node:assert/strict';
import test from 'node:test';
import { loadForFirstStart } from './first-start.js';

const URL = '--initial-restore-url=file:///backups';

async function configOf(...argv: readonly string[]) {
  const request = await loadForFirstStart(argv, {});
  return request.action === 'start' ? request.config : assert.fail('no configuration');
}

test('by default, a member neither replaces itself nor restores', async () => {
  const { autoReplace, initialRestore } = await configOf();
  assert.deepEqual([autoReplace, initialRestore], [false, undefined]);
});

test('a restore at the first start takes a time and a cluster', async () => {
  const flags = ['--initial-restore-at=1970-01-01T01:00:01+01:00', '--initial-restore-cluster=5a'];
  const { initialRestore } = await configOf(URL, ...flags);
  const expected = { url: 'file:///backups', cluster: '5a', unixMs: 1000, isOptional: false };
  assert.deepEqual(initialRestore, expected);
});

test('settings of a restore that cannot work are refused', async () => {
  await assert.rejects(configOf('--initial-restore-optional'), /need --initial-restore-url/);
  await assert.rejects(configOf(URL, '--wal-dir=/wal'), /cannot be combined with --wal-dir/);
  await assert.rejects(configOf(URL, '--initial-restore-cluster=prod'), /is an id from/);
  for (const time of ['yesterday', '2026-12-17T09:30:00', '2026-02-30T09:30:00Z']) {
    await assert.rejects(configOf(URL, `--initial-restore-at=${time}`), /is a time like/);
  }
});
