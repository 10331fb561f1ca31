import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import test from 'node:test';
import { errorText } from '../../src/base/errors.js';
import { reasonOf, wordSystemErrors } from '../../src/base/system-errors.js';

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
