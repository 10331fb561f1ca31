/** The package as users get it: packed, installed into an empty folder, started there, and used by programs. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { examplesOf } from '../docs/examples.js';
import { runCommand } from '../support/command.js';
import { temporaryFolder } from '../support/folders.js';
import { startMember } from '../support/member.js';
import { programAt } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

/** For a machine that has a lot else to do: four thousand small files are packed, then written. */
const TIMEOUT_MS = 400_000;

/** Of settings that this machine has for its own npm. */
const FOREIGN_WARNING = /^npm warn Unknown (?:env|user|global|builtin) config .*\n/gm;

async function npm(folder: string, ...args: string[]): Promise<string> {
  const quiet = ['--loglevel=warn', '--no-update-notifier', '--offline', `--prefix=${folder}`];
  const { exitCode, stdout, stderr } = await runCommand('npm', [...args, ...quiet], {
    timeoutMs: TIMEOUT_MS,
  });
  assert.equal(stderr.replace(FOREIGN_WARNING, ''), '', 'npm warns');
  assert.equal(exitCode, 0);
  return stdout;
}

/** Packs this repository, and installs it in the folder. */
async function install(folder: string): Promise<void> {
  await npm(folder, 'pack', '--ignore-scripts', `--pack-destination=${folder}`, repositoryRoot);
  const [archive = ''] = readdirSync(folder).filter((name) => name.endsWith('.tgz'));
  writeFileSync(join(folder, 'package.json'), '{}');
  await npm(folder, 'install', '--no-audit', '--no-fund', join(folder, archive));
}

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

test('the package installs offline and without a warning', async (t) => {
  const folder = temporaryFolder(t);
  await install(folder);

  await t.test('it serves, and has the client', async (t) => {
    const installed = (name: string): string => join(folder, 'node_modules', '.bin', name);
    const member = await startMember(t, { program: programAt(installed('kvorum')) });
    const { stdout, stderr } = await runCommand(installed('etcdctl'), [
      `--endpoints=${member.clientUrl}`,
      ...['put', 'greeting', 'hello'],
    ]);
    assert.deepEqual({ stdout, stderr }, { stdout: 'OK\n', stderr: '' });
  });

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
});
