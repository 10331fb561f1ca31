import assert from 'node:assert/strict';
import test from 'node:test';
import { parsePasswordFile } from '../../src/auth/index.js';
import { loadConfig } from '../../src/config/index.js';

test('a password file may be saved by any editor', () => {
  const wide = () => Buffer.from('\ufeffsé same\r\n', 'utf16le');
  const texts = ['sé same', 'sé same\n \n', '\ufeffsé same\r\n'].map((text) => Buffer.from(text));
  for (const bytes of [...texts, wide(), wide().swap16()])
    assert.equal(parsePasswordFile(bytes), 'sé same');
});

test('a password file that leaves a doubt is refused without its content', () => {
  for (const text of ['', '\n', 'xyz\nxyz', 'xyz \n', 'xyz\0', 'xyz\xe9', 'xyz'.repeat(25)])
    assert.throws(() => parsePasswordFile(Buffer.from(text, 'latin1')), /the password (?!.*xyz)/);
});

test("the variables of Bitnami's image get a warning that names the flag, and no value", async () => {
  for (const environment of [
    { ETCD_ROOT_PASSWORD: 'sesame' },
    { ETCD_ROOT_PASSWORD_FILE: 'sesame' },
    { ALLOW_NONE_AUTHENTICATION: 'no' },
  ]) {
    const request = await loadConfig([], environment);
    const notices = JSON.stringify(request.action === 'start' && request.notices);
    assert.match(notices, /--initial-root-password-file/);
    assert.doesNotMatch(notices, /sesame/);
  }
});

test('a closed founding cannot have its log elsewhere', async () => {
  await assert.rejects(
    loadConfig(['--initial-root-password-file=/a', '--wal-dir=/b'], {}),
    /cannot be combined/,
  );
});
