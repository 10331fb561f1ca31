/** Which files the runner chooses for a change, tried in a small repository of its own. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import type { Cleanup } from './cleanup.js';
import { runCommand } from './command.js';
import { temporaryDirectory } from './directories.js';
import { repositoryRoot } from './repository.js';

const cost = (seconds: number) => ({ seconds, cpuSeconds: seconds, members: 0 });
const COSTS = {
  'backup/kill.slow': cost(20),
  'base/clock': cost(1),
  'config/short.slow': cost(1),
  'helm/pods.slow': cost(20),
  'mvcc/endless.slow': cost(1e6),
  'mvcc/sweep.slow': cost(20),
  'package/install.full': cost(20),
  'ui/importer.slow': cost(20),
};
const ALWAYS = ['backup/kill.slow', 'config/short.slow'];
const MVCC = ['mvcc/sweep.slow', 'mvcc/endless.slow'];

function repository(t: Cleanup, { hasHistory = true } = {}) {
  const root = temporaryDirectory(t);
  const write = (path: string, text = '\n') => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    appendFileSync(join(root, path), text);
  };
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=t', '-c', 'user.email=t@example.com', ...args], {
      cwd: root,
      stdio: 'pipe',
    });
  const commit = (...paths: string[]) => {
    for (const path of paths) write(path);
    git('add', '.');
    git('commit', '--no-gpg-sign', '-m', 'Change');
  };
  const addTest = (name: string, body = '') => {
    write(`test/${name}.test.ts`);
    write(`dist/test/${name}.test.js`, `require('node:test')('it', () => { ${body} });`);
  };
  const run = (...args: string[]) =>
    runCommand(process.execPath, ['scripts/run-tests.mjs', '--quick', ...args], { cwd: root });
  const chosen = async (...args: string[]) => {
    const { stdout, stderr, exitCode } = await run('--list', ...args);
    assert.equal(exitCode, 0, stderr);
    return [...stdout.matchAll(/of CPU {2}(\S+)/g)].map(([, name]) => name);
  };
  for (const path of ['scripts/run-tests.mjs', 'scripts/tests', 'test/allowed-skips.json'])
    cpSync(join(repositoryRoot, path), join(root, path), { recursive: true });
  write('dist/test/support/clear-variables.js', '');
  write('dist/test/support/platforms.js', 'export const isExcused = () => false;');
  write('.gitignore', 'dist');
  write('test/data/file-costs.json', JSON.stringify(COSTS));
  for (const name of Object.keys(COSTS)) addTest(name);
  write('test/ui/importer.slow.test.ts', "import '../../src/mvcc/keys.js';");
  git('init', '--initial-branch=main');
  commit('src/mvcc/store.ts');
  if (hasHistory) commit('LICENSE');
  return { write, git, commit, addTest, run, chosen };
}

test('a change gets the core, the short files and the tests of its module, as far as they fit', async (t) => {
  const { write, run, chosen } = repository(t);
  write('src/mvcc/store.ts');
  assert.deepEqual(await chosen(), [...ALWAYS, ...MVCC]);
  const { stdout, exitCode } = await run();
  assert.match(stdout, /^Touched, but left to .ci\/run for lack of time: mvcc\/endless.slow$/m);
  assert.match(stdout, /^3 passed, 0 failed/m);
  assert.equal(exitCode, 0);
});

test('when the time is over, the core, the short files and the repeats still run', async (t) => {
  const { write, run } = repository(t);
  write('src/mvcc/store.ts');
  write('test/base/clock.test.ts');
  const { stdout } = await run('--seconds=-1');
  assert.match(stdout, /lack of time: mvcc\/sweep.slow mvcc\/endless.slow\n\n7 passed, 0 failed/);
});

test('a test that imports a changed file comes before those of the module', async (t) => {
  const { write, chosen } = repository(t);
  write('src/mvcc/keys.ts');
  assert.deepEqual(await chosen(), [...ALWAYS, 'ui/importer.slow', ...MVCC]);
});

test('a changed test runs five times, however long it is, unless it is for the full size', async (t) => {
  const { write, run, chosen } = repository(t);
  for (const name of ['base/clock', 'mvcc/endless.slow', 'package/install.full'])
    write(`test/${name}.test.ts`);
  const fiveTimes = (name: string) => Array(5).fill(name);
  const repeats = [...fiveTimes('base/clock'), ...fiveTimes('mvcc/endless.slow')];
  assert.deepEqual(await chosen(), [...ALWAYS, ...repeats]);
  const { stdout } = await run('--list');
  assert.match(stdout, /left to .ci\/run --all: package\/install.full$/m);
});

test('a new test that fails once in five fails the run', async (t) => {
  const { addTest, run } = repository(t);
  addTest(
    'lease/flaky.slow',
    `const fs = require('node:fs');
     fs.appendFileSync('dist/runs', '.');
     if (fs.statSync('dist/runs').size === 4) throw new Error('now and then');`,
  );
  const { stdout, exitCode } = await run();
  assert.match(stdout, /✖ lease\/flaky.slow \(4 of 5\): it\n.*now and then.*6 passed, 1 failed/s);
  assert.equal(exitCode, 1);
});

test('the change is the last commit, or all that a branch has, or all since a named commit', async (t) => {
  const { write, git, commit, chosen } = repository(t);
  commit('deploy/helm/values.yaml');
  write('notes.txt');
  assert.deepEqual(await chosen(), [...ALWAYS, 'helm/pods.slow']);
  git('switch', '--create', 'work');
  commit('src/mvcc/store.ts');
  commit('LICENSE');
  assert.deepEqual(await chosen(), [...ALWAYS, ...MVCC]);
  assert.deepEqual(await chosen('--since=HEAD^'), ALWAYS);
});

test('a change of the transports repeats a test over grpc-js', async (t) => {
  const { write, run } = repository(t);
  write('src/transport/listener.ts');
  assert.match((await run('--list')).stdout, /compat\/apiserver-trace.slow over grpc-js$/m);
});

test('a moved file touches the module that it has left', async (t) => {
  const { git, chosen } = repository(t);
  git('mv', 'src/mvcc/store.ts', 'src/store.ts');
  assert.deepEqual(await chosen(), [...ALWAYS, ...MVCC]);
});

test('without a commit to compare with, nothing runs', async (t) => {
  const { run } = repository(t, { hasHistory: false });
  const [unknown, none] = [await run('--since=mian'), await run()];
  assert.match(unknown.stderr, /no commit that mian and HEAD have in common/);
  assert.match(none.stderr, /needs a git clone that has the commit before HEAD/);
  assert.deepEqual([unknown.exitCode, none.exitCode, unknown.stdout + none.stdout], [1, 1, '']);
});
