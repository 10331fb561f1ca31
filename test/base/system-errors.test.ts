import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import test from 'node:test';
import { errorText } from '../../src/base/errors.js';
import { reasonOf, wordSystemErrors } from '../../src/base/system-errors.js';
import { NODE_QUOTA_ERRORS } from '../support/quota-errors.js';

for (const [message, worded] of Object.entries({
  "EROFS: read-only file system, mkdir '/a'": 'mkdir /a: read-only file system',
  "EPERM: operation not permitted, link '/a' -> '/b'":
    'link /a /b: the file system does not allow hard links',
  "failed (EACCES: permission denied, open '/it's/$&'): see 'x'":
    "failed (open /it's/$&: permission denied): see 'x'",
  'ESPIPE: invalid seek, read': 'read: a pipe or terminal cannot be used here, only a regular file',
  'ENOENT: no such file or directory, uv_cwd':
    'the working directory has been removed: change to another one',
}))
  test(`${message} is put into words`, () => assert.equal(errorText(new Error(message)), worded));

test('a fault of the disk keeps its code in logs', () => {
  const message = 'ENOSPC: no space left on device, write';
  assert.equal(errorText(new Error(message)), message);
  assert.equal(wordSystemErrors(message, true), 'write: no space left on device');
});

test('an exceeded quota is named as in etcd, although Node.js has no name for it', () => {
  for (const error of NODE_QUOTA_ERRORS) {
    assert.equal(errorText(error), 'EDQUOT: disk quota exceeded, write');
    assert.equal(wordSystemErrors(errorText(error), true), 'write: disk quota exceeded');
    assert.equal(reasonOf(error), 'disk quota exceeded');
  }
  const wrapped = `cannot save (${NODE_QUOTA_ERRORS[0]?.message} '/a')`;
  assert.equal(wordSystemErrors(wrapped, true), 'cannot save (write /a: disk quota exceeded)');
});

test('a text that only has the form of such an error stays as it is', () => {
  for (const message of ['EOF: conditions, success requests', 'key EROFS: one, two'])
    assert.equal(wordSystemErrors(message, true), message);
});

test('the errors of this Node.js have the form that is rewritten', () => {
  assert.throws(
    () => readdirSync(import.meta.filename),
    (error) => {
      assert.equal(errorText(error), `scandir ${import.meta.filename}: not a directory`);
      return reasonOf(error) === 'not a directory';
    },
  );
});
