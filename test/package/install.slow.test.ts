/** The package as users get it: packed once in a fresh clone, and installed in every usual way. */
import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { examplesOf } from '../docs/examples.js';
import { runCommand } from '../support/command.js';
import { repositoryRoot } from '../support/repository.js';
import { Workshop } from './clone.js';

/** For a machine that has a lot else to do. */
const TIMEOUT_MS = 800_000;

/** Of settings that this machine has for its own npm. */
const FOREIGN_WARNING = /^npm warn Unknown (?:env|user|global|builtin) config .*\n/gm;

const OTHER_MANAGERS = ['pnpm@10.34.10', 'yarn@1.22.22'];

const USE = `
  (async () => {
    const etcd = await startServer();
    const cluster = await startCluster({ members: 1 });
    for (const url of [etcd.url, ...cluster.urls]) {
      console.log(await (await fetch(url + '/health')).text());
    }
  })();
`;

/** Programs by the names of their files, which tell Node.js what they are. */
const PROGRAMS = {
  'modern.mjs': `import { startCluster, startServer } from 'kvorum'; ${USE}`,
  'common.cjs': `const { startCluster, startServer } = require('kvorum'); ${USE}`,
  'embed.mjs': `
    import { defaultConfig, startServer } from 'kvorum/embed';
    console.log(typeof startServer, defaultConfig().name);
  `,
};

/** What the types say, and what they refuse. */
const TYPED = `
  import { type Cluster, type Server, startCluster, startServer } from 'kvorum';
  // @ts-expect-error This is for those who build a server by themselves.
  import type { Clock } from 'kvorum';
  export async function use(): Promise<[Server, Cluster]> {
    const flags = { 'auto-compaction-retention': '1h', 'max-txn-ops': 5, 'enable-pprof': true };
    const etcd = await startServer({ port: 2379, log: 'warn', flags });
    // @ts-expect-error There is no such flag.
    await startServer({ flags: { 'auto-compaction': '1h' } });
    // @ts-expect-error A duration has a unit.
    await startServer({ flags: { 'auto-compaction-retention': 1 } });
    await startServer({ flags: { 'quota-backend-bytes': '8Gi' } });
    // @ts-expect-error There is no such option.
    await startServer({ datadir: 'data' });
    const cluster = await startCluster({ members: 3 });
    await cluster.members[0]?.pause();
    return [etcd, cluster];
  }
`;

/** As much of it as the guide uses: its types are not installed here. */
const VITEST = `
  declare module 'vitest' {
    export function test(name: string, options: { timeout: number }, run: () => Promise<void>): void;
    export function expect(value: unknown): { not: { toBe(other: unknown): void } };
  }
`;

/** Checks TypeScript as its strictest users do, types of packages included. */
async function checkTypes(folder: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const packages = join(repositoryRoot, 'node_modules');
  mkdirSync(join(folder, 'node_modules/@types'), { recursive: true });
  for (const name of ['@types/node', 'etcd3']) {
    symlinkSync(join(packages, name), join(folder, 'node_modules', name));
  }
  const compilerOptions = { strict: true, noEmit: true, module: 'nodenext', types: ['node'] };
  const config = { compilerOptions, files: Object.keys(files) };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config));
  const { exitCode, stdout } = await runCommand(
    process.execPath,
    [join(packages, 'typescript/bin/tsc'), '--project', folder],
    { timeoutMs: TIMEOUT_MS },
  );
  assert.deepEqual({ exitCode, stdout }, { exitCode: 0, stdout: '' });
}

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

  await t.test('what is built is not built again', async () => {
    const bundle = join(clone, 'dist', 'programs', 'kvorum.cjs');
    const builtMs = statSync(bundle).mtimeMs;
    await npm('ci');
    assert.match((await npm('start', '--', 'version')).stdout, /compatible with etcd/);
    assert.equal(statSync(bundle).mtimeMs, builtMs);
  });

  await t.test('npm installs it offline and without a warning', async (t) => {
    const offline = ['--offline', `--cache=${join(shop.folder, 'empty')}`, '--loglevel=warn'];
    const { program, stderr } = await shop.installLocally(archive, ...offline);
    assert.equal(stderr.replace(FOREIGN_WARNING, ''), '');
    const folder = join(shop.folder, 'local');
    const programs = readdirSync(join(folder, 'node_modules', '.bin'));
    assert.deepEqual(programs, ['etcd', 'etcdctl', 'etcdutl', 'kvorum']);
    const version = await shop.run(folder, 'node_modules/.bin/etcdctl', 'version');
    assert.match(version.stdout, /^etcdctl version/);
    await shop.tryProgram(t, program);
    await shop.tryLibrary(folder);
    await tryPrograms(t, folder);
  });

  await t.test('npm installs it globally', (t) => shop.tryGlobally(t, archive));

  await t.test('npx runs it', (t) => shop.tryNpx(t, `file:${archive}`));

  await t.test('kvorum-alone installs beside another etcdctl', async (t) => {
    const bin = join(shop.folder, 'shared', 'bin');
    mkdirSync(bin, { recursive: true });
    writeFileSync(join(bin, 'etcdctl'), 'the real one');
    const { stdout } = await npm('run', '--silent', 'pack:alone', archive);
    await shop.tryGlobally(t, join(clone, stdout.trim()), 'shared', 'kvorum-alone');
    assert.deepEqual(readdirSync(bin), ['etcdctl', 'kvorum']);
    assert.equal(readFileSync(join(bin, 'etcdctl'), 'utf8'), 'the real one');
  });

  await tryOtherManagers(t, shop, archive);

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
  // They use the registry that npm uses, and trust what it trusts.
  const setting = async (name: string) =>
    (await shop.run(tools, 'npm', 'config', 'get', name)).stdout.trim();
  const registry = `--registry=${await setting('registry')}`;
  const authorities = await setting('cafile');
  if (existsSync(authorities)) shop.environment.NODE_EXTRA_CA_CERTS = authorities;
  const store = join(shop.folder, 'store');
  const managers = {
    pnpm: [`--store-dir=${store}`, `--cache-dir=${store}`],
    yarn: [`--cache-folder=${store}`, '--non-interactive'],
  };
  for (const [name, flags] of Object.entries(managers)) {
    await t.test(`${name} installs it`, async (t) => {
      const folder = shop.project(`with-${name}`);
      const manager = join(tools, 'node_modules', '.bin', name);
      await shop.run(folder, manager, 'add', `file:${archive}`, registry, ...flags);
      await shop.tryProgram(t, join(folder, 'node_modules', '.bin', 'kvorum'));
      await shop.tryLibrary(folder);
    });
  }
}

async function tryPrograms(t: TestContext, folder: string): Promise<void> {
  await t.test('programs use it, as ES modules and as CommonJS', async () => {
    const outputs: Record<string, string> = {};
    for (const [name, text] of Object.entries(PROGRAMS)) {
      writeFileSync(join(folder, name), text);
      const { stdout, stderr } = await runCommand(process.execPath, [join(folder, name)]);
      outputs[name] = stdout + stderr;
    }
    const healthy = '{"health":"true","reason":""}\n'.repeat(2);
    assert.deepEqual(outputs, {
      'modern.mjs': healthy,
      'common.cjs': healthy,
      'embed.mjs': 'function default\n',
    });
  });

  await t.test('its types fit programs in TypeScript, that of the guide among them', async () => {
    const guide = readFileSync(join(repositoryRoot, 'docs/library.md'), 'utf8');
    const examples = examplesOf(guide).flatMap(({ file }) => file ?? []);
    const typed = examples.filter(({ name }) => name.endsWith('.ts'));
    assert.equal(typed.length, 1);
    await checkTypes(folder, {
      ...Object.fromEntries(typed.map(({ name, text }) => [name, text])),
      'vitest.d.ts': VITEST,
      'modern.mts': TYPED,
      'common.cts': TYPED,
    });
  });
}
