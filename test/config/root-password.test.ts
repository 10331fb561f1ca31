import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { parsePasswordFile } from '../../src/auth/index.js';
import { readKey } from '../../src/backup/index.js';
import { checkEnvironment } from '../../src/cli/etcdctl/environment.js';
import { temporaryDirectory } from '../support/directories.js';
import { loadForFirstStart, loadForRestart } from './first-start.js';

const KEY = 'c0ffee00'.repeat(8);

test('a password file may be saved by any editor', () => {
  const wide = () => Buffer.from('\ufeffsé same\r\n', 'utf16le');
  const texts = ['sé same', 'sé same\n \n', '\ufeffsé same\r\n'].map((text) => Buffer.from(text));
  for (const bytes of [...texts, wide(), wide().swap16()])
    assert.equal(parsePasswordFile(bytes), 'sé same');
  assert.equal(parsePasswordFile(Buffer.from('a\ufffd')), 'a\ufffd');
});

test('a password file with bytes that are not text is refused', () => {
  for (const bytes of ['xyz\xe9', '\xff\xfex\0y', '\xff\xfex\0\0\xd8'])
    assert.throws(() => parsePasswordFile(Buffer.from(bytes, 'latin1')), /is not text in UTF-8/);
});

test('a password file that leaves a doubt is refused without its content', () => {
  for (const text of ['', '\n', 'xyz\nxyz', 'xyz \n', 'xyz\0', 'xyz\xe9', 'xyz'.repeat(25)])
    assert.throws(() => parsePasswordFile(Buffer.from(text, 'latin1')), /the password (?!.*xyz)/);
});

test('a bootstrap with authentication enabled cannot have its log elsewhere', async () => {
  await assert.rejects(
    loadForFirstStart(['--initial-root-password-file=/a', '--wal-dir=/b'], {}),
    /cannot be combined/,
  );
});

test('a secret in the wrong variable is not logged, and the right one is named', async () => {
  const request = await loadForRestart([], {
    ETCD_BACKUP_ENCRYPTION_KEY: KEY,
    ETCD_DISCOVERY_PASSWORD_FILE: '/p',
    ETCD_PEER_KEY_FILE: `-----BEGIN PRIVATE KEY-----${KEY}`,
  });
  const notices = JSON.stringify(request.action === 'start' && request.notices);
  assert.match(notices, /Did you mean ETCD_BACKUP_ENCRYPTION_KEY_FILE\?/);
  assert.match(notices, /Did you mean ETCD_DISCOVERY_PASSWORD\?/);
  assert.doesNotMatch(notices, /c0ffee/);
  const shown: string[] = [];
  checkEnvironment(
    { ETCDCTL_PASS: 'sesame' },
    [],
    () => false,
    (_level, _message, fields) => shown.push(fields['environment-variable']),
  );
  assert.deepEqual(shown, ['ETCDCTL_PASS=***']);
});

test("a backup's key may be saved by any editor, and is not shown if given in place of its file", async (t) => {
  const path = join(temporaryDirectory(t), 'key');
  for (const encoding of ['utf8', 'utf16le'] as const) {
    writeFileSync(path, `\ufeff${KEY}\r\n`, encoding);
    assert.equal((await readKey(path)).toString('hex'), KEY);
  }
  await assert.rejects(readKey(KEY), { message: /^the key of the backup must be in a file[\D]*$/ });
});
