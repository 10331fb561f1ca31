/** What the two packages must do once they are installed, however they were packed. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { examplesOf } from '../docs/examples.js';
import { runCommand } from '../support/command.js';
import { repositoryRoot } from '../support/repository.js';
import type { Workshop } from './clone.js';

/** For a machine that has a lot else to do. */
const TIMEOUT_MS = 800_000;

/** Of settings that this machine has for its own npm. */
const FOREIGN_WARNING = /^npm warn Unknown (?:env|user|global|builtin) config .*\n/gm;

/** `npm pack` leaves `prepare` in the manifest. npm does not run it for a package, but warns of it. */
export const PREPARE_WARNING =
  /^npm warn install-scripts 1 package .*\n.* kvorum@\S+ \(prepare: .*\n(?:npm warn install-scripts.*\n){2}$/;

const USE = `
  (async () => {
    const etcd = await startServer();
    const cluster = await startCluster({ members: 1 });
    for (const url of [etcd.url, ...cluster.urls]) {
      console.log(await (await fetch(url + '/health')).text());
    }
  })();
`;

/** Uses each path of `exports`, and both forms of a configuration. */
const PATHS = `
  import { createRequire } from 'node:module';
  import { type Config, defaultConfig } from 'kvorum';
  import { type Clock, systemClock } from 'kvorum/clock';
  import { loadConfig, StartError } from 'kvorum/config';
  import { type Resolver, systemResolver } from 'kvorum/discovery';
  import * as embed from 'kvorum/embed';
  import { type Logger, silentLogger } from 'kvorum/logger';
  import { type Random, systemRandom } from 'kvorum/random';

  const { resolve } = createRequire(import.meta.url);
  resolve('kvorum/bin/kvorum');
  resolve('kvorum/deploy/etcd.service');
  resolve('kvorum/proto/kvorumpb/inspect.proto');
  resolve('kvorum/package.json');

  const refusal = await loadConfig(['--max-txn-ops=many'], {}).catch((error) => error);
  if (!(refusal instanceof StartError)) throw new Error('not refused');
  const request = await loadConfig(['--data-dir', import.meta.dirname + '/paths.etcd'], {});
  if (request.action !== 'start') throw new Error(request.action);
  const free = { kind: 'tcp', text: 'http://127.0.0.1:0', secure: false, address: '127.0.0.1', port: 0 } as const;
  const parsed: embed.Config = embed.defaultConfig({ ...request.config, listenClientUrls: [free], listenPeerUrls: [free] });
  const config: Config = defaultConfig(parsed);
  const tools: { clock: Clock; logger: Logger; random: Random; resolver: Resolver } =
    { clock: systemClock, logger: silentLogger, random: systemRandom, resolver: systemResolver };
  const member = await embed.startServer(config, tools);
  console.log(await (await fetch(member.clientUrls[0] + '/health')).text());
  await member.stop();
`;

/** Programs by the names of their files, which tell Node.js what they are. */
const PROGRAMS = {
  'modern.mjs': `import { startCluster, startServer } from 'kvorum'; ${USE}`,
  'common.cjs': `const { startCluster, startServer } = require('kvorum'); ${USE}`,
  'paths.mts': PATHS,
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
async function checkTypes(
  directory: string,
  files: Readonly<Record<string, string>>,
): Promise<void> {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const packages = join(repositoryRoot, 'node_modules');
  mkdirSync(join(directory, 'node_modules/@types'), { recursive: true });
  for (const name of ['@types/node', 'etcd3']) {
    symlinkSync(join(packages, name), join(directory, 'node_modules', name));
  }
  const compilerOptions = { strict: true, noEmit: true, module: 'nodenext', types: ['node'] };
  const config = { compilerOptions, files: Object.keys(files) };
  writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(config));
  const { exitCode, stdout } = await runCommand(
    process.execPath,
    [join(packages, 'typescript/bin/tsc'), '--project', directory],
    { timeoutMs: TIMEOUT_MS },
  );
  assert.deepEqual({ exitCode, stdout }, { exitCode: 0, stdout: '' });
}

async function tryPrograms(t: TestContext, directory: string): Promise<void> {
  await t.test('a program names every path that it exports', () => {
    const manifest = readFileSync(join(directory, 'node_modules/kvorum/package.json'), 'utf8');
    for (const path of Object.keys(JSON.parse(manifest).exports))
      assert.match(PATHS, RegExp(`'kvorum${path.slice(1).replace('*', '.+')}'`));
  });

  await t.test('programs use it, as ES modules and as CommonJS', async () => {
    const outputs: Record<string, string> = {};
    for (const [name, text] of Object.entries(PROGRAMS)) {
      writeFileSync(join(directory, name), text);
      const { stdout, stderr } = await runCommand(process.execPath, [join(directory, name)]);
      outputs[name] = stdout + stderr;
    }
    const healthy = '{"health":"true","reason":""}\n';
    assert.deepEqual(outputs, {
      'modern.mjs': healthy.repeat(2),
      'common.cjs': healthy.repeat(2),
      'paths.mts': healthy,
    });
  });

  await t.test('its types fit programs in TypeScript, that of the guide among them', async () => {
    const guide = readFileSync(join(repositoryRoot, 'docs/library.md'), 'utf8');
    const examples = examplesOf(guide).flatMap(({ file }) => file ?? []);
    const typed = examples.filter(({ name }) => name.endsWith('.ts'));
    assert.equal(typed.length, 1);
    await checkTypes(directory, {
      ...Object.fromEntries(typed.map(({ name, text }) => [name, text])),
      'vitest.d.ts': VITEST,
      'modern.mts': TYPED,
      'common.cts': TYPED,
      'paths.mts': PATHS,
    });
  });
}

/** Installs `kvorum` into the project `local`, and uses its programs, library and types. */
export async function tryOffline(
  t: TestContext,
  shop: Workshop,
  archive: string,
  warning = /^$/,
): Promise<void> {
  const offline = ['--offline', `--cache=${join(shop.directory, 'empty')}`, '--loglevel=warn'];
  const { program, stderr } = await shop.installLocally(archive, ...offline);
  assert.match(stderr.replace(FOREIGN_WARNING, ''), warning);
  const directory = join(shop.directory, 'local');
  const programs = readdirSync(join(directory, 'node_modules', '.bin'));
  assert.deepEqual(programs, ['etcd', 'etcdctl', 'etcdutl', 'kvorum']);
  const version = await shop.run(directory, 'node_modules/.bin/etcdctl', 'version');
  assert.match(version.stdout, /^etcdctl version/);
  await shop.tryProgram(t, program);
  await shop.tryLibrary(directory);
  await tryPrograms(t, directory);
}

/** Installs `kvorum-alone` globally, where another etcdctl is. */
export async function tryAlone(t: TestContext, shop: Workshop, archive: string): Promise<void> {
  const bin = join(shop.directory, 'shared', 'bin');
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, 'etcdctl'), 'the real one');
  await shop.tryGlobally(t, archive, { prefix: 'shared', name: 'kvorum-alone' });
  assert.deepEqual(readdirSync(bin), ['etcdctl', 'kvorum']);
  assert.equal(readFileSync(join(bin, 'etcdctl'), 'utf8'), 'the real one');
}
