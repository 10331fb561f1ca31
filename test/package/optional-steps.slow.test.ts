/** scripts/build.mjs, in a project whose steps only fail or succeed. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';

async function buildWith(t: TestContext, steps: Readonly<Record<string, string>>) {
  const root = temporaryDirectory(t);
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  write('node_modules/typescript/package.json', '{}');
  write('node_modules/typescript/bin/tsc', '');
  write('dist/src/base/version.js', '');
  for (const name of [
    'generate-proto',
    'remove-stale-output',
    'copy-crc-library',
    'bundle-programs',
    'warm-client',
    'warm-server',
    'bundle-page',
  ]) {
    write(`scripts/${name}.mjs`, steps[name] ?? '');
  }
  for (const path of ['scripts/build.mjs', 'scripts/commit.mjs'])
    cpSync(join(repositoryRoot, path), join(root, path));
  const result = await runCommand(process.execPath, [join(root, 'scripts/build.mjs')]);
  return { ...result, isBuilt: existsSync(join(root, 'dist/.built')) };
}

test('steps that only make the programs faster may fail, and the build says what that costs', async (t) => {
  const { exitCode, stdout, stderr, isBuilt } = await buildWith(t, {
    'copy-crc-library': 'process.exit(3);',
    'warm-client': "import { readFileSync } from 'node:fs'; readFileSync('no socket');",
    'warm-server': "process.kill(process.pid, 'SIGKILL');",
  });
  assert.deepEqual({ exitCode, stdout, isBuilt }, { exitCode: 0, stdout: '', isBuilt: true });
  assert.match(stderr, /checksums are computed more slowly/);
  assert.match(stderr, /commands start more slowly.*\n {2}Error: ENOENT/);
  assert.match(stderr, /the server starts more slowly/);
});

test('a step that the programs need fails the build', async (t) => {
  const { exitCode, isBuilt } = await buildWith(t, { 'bundle-programs': 'process.exit(3);' });
  assert.deepEqual({ exitCode, isBuilt }, { exitCode: 3, isBuilt: false });
});
