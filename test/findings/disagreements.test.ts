import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sharedSettingsOf } from '../../src/embed/shared-settings.js';
import { CATALOG, isNotice } from '../../src/findings/catalog.js';
import { clockDifferences } from '../../src/findings/clocks.js';
import { settingDifferences } from '../../src/findings/settings.js';
import { loadForFirstStart } from '../config/first-start.js';

async function settingsOf(flags: string) {
  const request = await loadForFirstStart(flags.split(' ').filter(Boolean), {});
  assert.ok(request.action === 'start');
  return sharedSettingsOf(request.config);
}

/** What is found among members a, b, … with these flags. */
async function differences(...flags: string[]): Promise<string> {
  const all = await Promise.all(flags.map(settingsOf));
  const members = all.map((settings, at) => ({ name: 'abc'.charAt(at), settings }));
  const found = Object.entries(settingDifferences(members, Object.keys(all[0] ?? {})));
  return found.flatMap(([name, detail]) => (detail ? `${name}: ${detail}` : [])).join('\n');
}

test('a disagreement fails no check', () => {
  const { clocks_differ, backup_differs, settings_differ } = CATALOG;
  assert.ok([clocks_differ, backup_differs, settings_differ].every(isNotice));
});

test("the backup's other flags are compared only among the members that have one", async () => {
  const url = '--backup-url=s3://b/db';
  assert.equal(
    await differences('', `${url} --backup-retention=1d`, `${url}/`),
    'backup_differs: --backup-url is not set on a but s3://b/db on b, c; --backup-retention is 24h0m0s on b but 168h0m0s on c',
  );
});

test('each flag that should be equal is named', async () => {
  for (const flag of [
    '--witness-url=s3://b/w',
    '--quota-backend-bytes=9000',
    '--max-request-bytes=9000',
    '--max-txn-ops=9',
    '--auto-compaction-retention=1h',
    '--heartbeat-interval=50',
    '--election-timeout=2000',
    '--pre-vote=false',
    '--max-learners=2',
    '--auto-replace',
    '--audit-log=stdout',
    '--auth-token=jwt,priv-key=/k,sign-method=RS256',
  ]) {
    const pattern = `^settings_differ: ${flag.split('=')[0]} is [^;]+ on a, c but [^;]+ on b$`;
    assert.match(await differences('', flag, ''), RegExp(pattern));
  }
});

test('another spelling or local path is no difference', async () => {
  const jwt = '--auth-token=jwt,sign-method=RS256,priv-key=';
  const backup = '--backup-url=file:///b --backup-encryption-key-file=';
  for (const pair of [
    ['--auto-compaction-retention=1', '--auto-compaction-retention=60m'],
    ['', '--auto-compaction-mode=revision'],
    ['', '--quota-backend-bytes=2147483648'],
    ['--audit-log=/a', '--audit-log=/b'],
    [`${jwt}/a`, `${jwt}/b`],
    [`${backup}/a`, `${backup}/b`],
  ]) {
    assert.equal(await differences(...pair), '', pair.join(' | '));
  }
});

test('no password or signature leaves the member', async () => {
  for (const url of ['me:secret@b/db', 'b/db?key=secret#secret', 'me:1/secret@b', 'me:se/cret@b']) {
    const settings = await settingsOf(`--backup-url=s3://${url} --witness-url=s3://${url}/w`);
    assert.doesNotMatch(JSON.stringify(settings), /cret|me:/);
  }
});

const clocks = (...bounds: [minMs: number, maxMs: number][]) =>
  clockDifferences(bounds.map(([minMs, maxMs], at) => ({ name: 'abc'.charAt(at), minMs, maxMs })));

test('all members name the same clock, also the one that is wrong', () => {
  const text = 'c is about 5 min ahead of a, b';
  assert.equal(clocks([0, 0], [-2, 3], [299_990, 300_010]), text);
  assert.equal(clocks([-300_020, -299_980], [-300_001, -299_999], [0, 0]), text);
  assert.equal(clocks([0, 0], [-3100, -3000], [-1, 1]), 'b is about 3 s behind a, c');
  assert.equal(clocks([0, 0], [-3100, -3000]), 'a is about 3 s ahead of b');
});

test('a small difference, or one that a slow answer may explain, is none', () => {
  assert.equal(clocks([0, 0], [900, 910], [-910, -900]), false);
  assert.equal(clocks([0, 0], [-9000, 1], [-1, 9000]), false);
  assert.equal(clocks(), false);
});
