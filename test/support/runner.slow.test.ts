/** No fault of a test file may leave the run green. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from './command.js';
import { temporaryDirectory } from './directories.js';
import { repositoryRoot } from './repository.js';

const PASS = "test('good', () => {});";
const CASES = [
  ['passes', PASS, 0, /^1 passed, 0 failed, 0 skipped$/m],
  ['fails', "test('bad', () => { throw new Error('why'); });", 1, /: bad\n +Error: why/],
  [
    'fails with a long log',
    "test('bad', () => { throw new Error('first' + '\\nmore'.repeat(200) + '\\nlast'); });",
    1,
    /: bad\n +Error: first\n( +more\n)+ +…\n( +more\n)+ +last\n/,
  ],
  ['skips', "test('lazy', { skip: 'later' }, () => {});", 1, /may not be skipped: later/],
  ['has no test', '', 1, /the whole file/],
  [
    'is killed',
    `${PASS} test('end', () => process.kill(process.pid, 9));`,
    1,
    /ended with SIGKILL/,
  ],
  [
    'exits between two tests',
    `${PASS} test('end', () => new Promise(() => setTimeout(process.exit, 100, 0)));`,
    1,
    /ended before its tests/,
  ],
] as const;

for (const [what, program, expectedCode, expectedText] of CASES) {
  test(`the runner ends with ${expectedCode} after a file that ${what}`, async (t) => {
    const file = join(temporaryDirectory(t), 'one.test.js');
    writeFileSync(file, `const { test } = require('node:test'); ${program}`);
    const runner = join(repositoryRoot, 'scripts', 'run-tests.mjs');
    const { exitCode, stdout } = await runCommand(process.execPath, [runner, file]);
    assert.match(stdout, expectedText);
    assert.equal(exitCode, expectedCode);
  });
}

test('the directories of a runner that was killed are removed by the next one', async (t) => {
  const file = join(temporaryDirectory(t), 'one.test.js');
  const runner = join(repositoryRoot, 'scripts', 'run-tests.mjs');
  const environment = { TMPDIR: temporaryDirectory(t), NOTE: `${file}.directory` };
  const program = `require('node:fs').writeFileSync(process.env.NOTE, process.env.TMPDIR);
    process.kill(process.ppid, 9);`;
  writeFileSync(file, program);
  await runCommand(process.execPath, [runner, file], { environment });
  await runCommand(process.execPath, [runner, '--list', file]);
  const directory = readFileSync(environment.NOTE, 'utf8');
  // Only memory is reclaimed. Without it, the directory is below this test's own.
  assert.equal(existsSync(directory), directory.startsWith(environment.TMPDIR));
});

test('a file has a TMPDIR of its own, which is removed even if the file is killed', async (t) => {
  const file = join(temporaryDirectory(t), 'one.test.js');
  const program = `require('node:fs').writeFileSync(process.env.TMPDIR + '/data', '');
    console.log('TMPDIR=' + process.env.TMPDIR);
    process.kill(process.pid, 9);`;
  writeFileSync(file, program);
  const runner = join(repositoryRoot, 'scripts', 'run-tests.mjs');
  const { stdout } = await runCommand(process.execPath, [runner, file]);
  const [, directory = assert.fail(stdout)] = /^TMPDIR=(.*)/m.exec(stdout) ?? [];
  if (!stdout.includes('All test directories are on disk'))
    assert.match(directory, /^\/dev\/shm\//);
  assert.equal(existsSync(directory), false);
});

test("a file gets the tests' variables, but not the caller's settings for etcd", async (t) => {
  const file = join(temporaryDirectory(t), 'one.test.js');
  writeFileSync(
    file,
    "console.log(Object.keys(process.env).filter((name) => process.env[name] === 'mine').join())",
  );
  const environment = {
    ETCDCTL_API: 'mine',
    ETCD_NAME: 'mine',
    KVORUM_ROOT_PASSWORD: 'mine',
    KVORUM_ETCD_ORACLE: 'mine',
  };
  const runner = join(repositoryRoot, 'scripts', 'run-tests.mjs');
  const { stdout } = await runCommand(process.execPath, [runner, file], { environment });
  assert.match(stdout, /^KVORUM_ETCD_ORACLE$/m);
});
