/** Which skips the fast tier allows. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from './command.js';
import { temporaryDirectory } from './directories.js';
import { isExcused } from './platforms.js';
import { repositoryRoot } from './repository.js';

const NOTICES = ['needs Linux: /proc', 'needs POSIX: sh', 'needs openssl'];

test('a platform may skip only what it lacks, and Linux nothing', () => {
  const excused = (notice: string) =>
    (['linux', 'darwin', 'win32'] as const).filter((platform) => isExcused(notice, platform));
  assert.deepEqual(NOTICES.map(excused), [['darwin', 'win32'], ['win32'], []]);
});

test('the runner lists those skips, and fails for the others', async (t) => {
  const file = join(temporaryDirectory(t), 'one.test.cjs');
  const program = `for (const skip of ${JSON.stringify(NOTICES)})
    require('node:test').test('lazy', { skip }, () => {});`;
  writeFileSync(file, program);
  const runner = join(repositoryRoot, 'scripts', 'run-tests.mjs');
  const { exitCode, stdout } = await runCommand(process.execPath, [runner, file]);
  for (const notice of NOTICES) {
    const line = isExcused(notice) ? `lazy: ${notice}` : `It may not be skipped: ${notice}`;
    assert.ok(stdout.includes(line), stdout);
  }
  assert.equal(exitCode, 1);
});
