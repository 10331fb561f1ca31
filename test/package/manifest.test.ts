import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { needsPosix } from '../support/platforms.js';
import { repositoryRoot } from '../support/repository.js';

const manifest = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'));

test('every dependency is bundled, for servers without network, in a list, for yarn', () => {
  assert.deepEqual(manifest.bundleDependencies, Object.keys(manifest.dependencies));
});

test('a suite that does not exist is answered with those that do', needsPosix('sh'), async () => {
  const script = join(repositoryRoot, 'scripts', 'suite.sh');
  const { exitCode, stderr } = await runCommand('sh', [script, 'kubadm']);
  assert.equal(exitCode, 2);
  assert.match(stderr, /NAME is one of: chart image .* upgrade\n$/);
});

test('the package exports the paths that the manual shows, and its manifest', () => {
  const manual = readFileSync(join(repositoryRoot, 'docs', 'library.md'), 'utf8');
  const shown =
    manual.match(/^\| `kvorum.*? \|/gm)?.flatMap((cell) => cell.match(/kvorum[^`]*/g) ?? []) ?? [];
  const paths = shown.map((path) => path.replace('kvorum', '.').replace('…', '*'));
  assert.deepEqual(Object.keys(manifest.exports).sort(), [...paths, './package.json'].sort());
});

test('packages whose files or internals we rely on are pinned', () => {
  for (const name of ['level', 'classic-level', 'prom-client']) {
    assert.match(manifest.dependencies[name], /^\d+\.\d+\.\d+$/, name);
  }
});

// As under Yarn's Plug'n'Play, where an ES module that is required cannot import other packages.
test('the packages that the bundles leave out load where require takes no ES modules', async (t) => {
  const node = (...args: string[]) =>
    runCommand(process.execPath, ['--no-experimental-require-module', ...args], {
      cwd: temporaryDirectory(t),
    });
  const kvorum = join(repositoryRoot, 'bin', 'kvorum');
  // This refusal comes after the packages for S3 are loaded, without a call.
  const { stderr } = await node(kvorum, 'backup', 'list', 's3://bucket?key');
  assert.match(stderr, /credentials belong in AWS_ACCESS_KEY_ID/);
  assert.equal((await node(kvorum, 'certs', 'create', 'm1=127.0.0.1')).exitCode, 0);
  const table = new URL('../../src/cli/etcdctl/output/table.js', import.meta.url);
  const drawing = `import(${JSON.stringify(table)}).then(({ draw }) => console.log(draw({ header: ['a'], rows: [['\\u6771']] })))`;
  assert.match((await node('-e', drawing)).stdout, /^┌────┐\n/);
});

test('the package and the image have proto/, which the users of grpc-js load', () => {
  assert.ok(manifest.files.includes('proto'));
  const dockerfile = readFileSync(join(repositoryRoot, 'Dockerfile'), 'utf8');
  assert.match(dockerfile, /^COPY --from=build \S+\/proto \S+\/kvorum\/proto$/m);
});
