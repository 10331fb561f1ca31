/** The package as users get it: packed once in a fresh clone, and installed in every usual way. */
import assert from 'node:assert/strict';
import { existsSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { startDemo } from '../cli/demo-run.js';
import { requireProgram } from '../support/programs.js';
import { waitUntil } from '../support/wait.js';
import { Workshop } from './clone.js';
import { PREPARE_WARNING, tryAlone, tryOffline } from './installed.js';

const OTHER_MANAGERS = ['pnpm@10.34.10', 'yarn@1.22.22'];

test('a clone that was never built becomes a package', async (t) => {
  const shop = new Workshop(t);
  const clone = await shop.clone();
  const npm = (...args: string[]) => shop.run(clone, 'npm', ...args);

  await t.test('without development tools npm ci succeeds, and tells how to build', async () => {
    const { stderr } = await npm('ci', '--omit=dev');
    assert.match(stderr, /kvorum is not built, .*\nnpm ci && npm prune --omit=dev\n/);
    assert.ok(!existsSync(join(clone, 'node_modules', 'typescript')));
    await assert.rejects(npm('start'), /cannot be built without its development tools/);
    await assert.rejects(shop.run(clone, 'bin/kvorum'), /kvorum is not built yet/);
  });

  // It fetches the tools that are missing, and builds.
  const { stdout } = await npm('pack', '--silent');
  const archive = join(clone, stdout.trim());
  const changes = await shop.run(clone, 'git', 'status', '--short');
  assert.equal(changes.stdout, '');

  await t.test('a release packs the same files as npm', async () => {
    await npm('run', 'release', '--', 'packages', '--fast', `--directory=${shop.directory}`);
    // npm drops the changelogs of some dependencies.
    const filesOf = async (file: string) =>
      (await shop.entriesOf(file)).filter((name) => !/node_modules\/.*\/CHANGELOG\.md$/.test(name));
    assert.deepEqual(await filesOf(join(shop.directory, stdout.trim())), await filesOf(archive));
  });

  await t.test('what is built is not built again', async () => {
    const bundle = join(clone, 'dist', 'programs', 'kvorum.cjs');
    const builtMs = statSync(bundle).mtimeMs;
    await npm('ci');
    assert.match((await npm('start', '--', 'version')).stdout, /compatible with etcd/);
    assert.equal(statSync(bundle).mtimeMs, builtMs);
  });

  await t.test('npm installs it offline, and warns only of prepare', (t) =>
    tryOffline(t, shop, archive, PREPARE_WARNING),
  );

  await t.test('the advice of the demo works under npx', async (t) => {
    if (requireProgram(t, 'script') === undefined) return;
    const demo = await startDemo(t, join(shop.directory, 'local'), 'npx --offline kvorum');
    assert.match(demo.terminal.screen, /^ {2}npx kvorum put/m);
    await demo.followAdvice();
    // The exit code is npm's, and npm does not wait for the demo.
    demo.terminal.type('\x03');
    await waitUntil('the removal of the data', () => demo.left().length === 0);
  });

  await t.test('npm installs it globally', (t) => shop.tryGlobally(t, archive));

  await t.test('npx runs it', (t) => shop.tryNpx(t, `file:${archive}`));

  await t.test('kvorum-alone installs beside another etcdctl', async (t) => {
    const { stdout } = await npm('run', '--silent', 'pack:alone', archive);
    await tryAlone(t, shop, join(clone, stdout.trim()));
  });

  await tryOtherManagers(t, shop, archive);

  await t.test('the clone and its package name their commit', async () => {
    await shop.assertCommit(join(clone, 'bin', 'etcd'));
    await shop.assertCommit(join(shop.directory, 'local', 'node_modules', '.bin', 'etcd'));
  });

  await t.test('a new commit of the same sources is built again', async () => {
    await shop.commit(clone);
    await npm('run', 'build');
    await shop.assertCommit(join(clone, 'bin', 'etcd'));
  });

  await t.test('a changed source is built again', async () => {
    writeFileSync(join(clone, 'src', 'base', 'wrong.ts'), 'export const wrong: number = "";');
    await assert.rejects(npm('run', 'build'), /wrong\.ts/);
  });

  await t.test('a build that lacked a package succeeds once it is installed', async () => {
    rmSync(join(clone, 'src', 'base', 'wrong.ts'));
    rmSync(join(clone, 'dist'), { recursive: true });
    rmSync(join(clone, 'node_modules', '@aws-sdk'), { recursive: true });
    await assert.rejects(npm('run', 'build', '--', '--package'), /Cannot find module '@aws-sdk/);
    await npm('ci', '--ignore-scripts');
    await npm('run', 'build', '--', '--package');
  });
});

async function tryOtherManagers(t: TestContext, shop: Workshop, archive: string): Promise<void> {
  const tools = shop.project('tools');
  await shop.run(tools, 'npm', 'install', '--ignore-scripts', ...OTHER_MANAGERS);
  const registry = `--registry=${await shop.shareRegistry()}`;
  const store = join(shop.directory, 'store');
  const managers = {
    pnpm: [`--store-dir=${store}`, `--cache-dir=${store}`],
    yarn: [`--cache-directory=${store}`, '--non-interactive'],
  };
  for (const [name, flags] of Object.entries(managers)) {
    await t.test(`${name} installs it`, async (t) => {
      const directory = shop.project(`with-${name}`);
      const manager = join(tools, 'node_modules', '.bin', name);
      await shop.run(directory, manager, 'add', `file:${archive}`, registry, ...flags);
      await shop.tryProgram(t, join(directory, 'node_modules', '.bin', 'kvorum'));
      await shop.tryLibrary(directory);
    });
  }
}
