/** `bin/etcdctl` as one file, made by scripts/bundle-programs.mjs. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import test from 'node:test';
import type { Script } from 'node:vm';
import type { Cleanup } from '../support/cleanup.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';
import { etcdctl } from './golden-replay.js';

const { compile } = createRequire(import.meta.url)(join(repositoryRoot, 'bin', 'bundled.cjs')) as {
  compile(name: string): Script;
};

test('what was compiled when the program was built is taken', () => {
  assert.equal(compile('etcdctl').cachedDataRejected, false);
  assert.equal(compile('kvorum').cachedDataRejected, false);
});

test('another release of Node.js is not given it, although its V8 might accept it', async () => {
  const script = `
    Object.defineProperty(process, 'version', { value: process.version.replace(/\\d$/, 'x') });
    require(process.argv[1]).compile('etcdctl').cachedDataRejected === undefined;
  `;
  const args = ['--print', script, join(repositoryRoot, 'bin', 'bundled.cjs')];
  assert.equal((await runCommand(process.execPath, args)).stdout, 'true\n');
});

/** The programs in a directory of their own, for a test to do harm there. */
function copiedPrograms(cleanup: Cleanup): string {
  const directory = temporaryDirectory(cleanup);
  for (const part of ['package.json', 'bin', 'dist/programs']) {
    cpSync(join(repositoryRoot, part), join(directory, part), { recursive: true });
  }
  return directory;
}

test('a disk that has changed it does no harm', async (t) => {
  const directory = copiedPrograms(t);
  const file = join(directory, 'dist/programs/etcdctl.cjs.cache');
  const compiled = readFileSync(file);
  for (let at = 1000; at < compiled.length; at += 1000) compiled[at] = ~(compiled[at] ?? 0);
  writeFileSync(file, compiled);
  const { exitCode, stdout } = await runCommand(join(directory, 'bin', 'etcdctl'), ['version']);
  assert.equal(exitCode, 0);
  assert.match(stdout, /^etcdctl version: /);
});

test('without it the program does the same', async (t) => {
  const directory = copiedPrograms(t);
  rmSync(join(directory, 'dist/programs/etcdctl.cjs.cache'));
  for (const args of [['version'], ['help', 'get'], ['nosuch'], ['check', 'perf', '--load=bad']]) {
    const expected = await etcdctl(args);
    for (const root of [directory, repositoryRoot]) {
      const actual = await runCommand(join(root, 'bin', 'etcdctl'), args);
      assert.equal(actual.stdout, expected.stdout.toString());
      assert.equal(actual.stderr, expected.stderr);
      assert.equal(actual.exitCode, expected.code);
    }
  }
});
