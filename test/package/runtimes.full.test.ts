/** The packed library under the usual package managers, test runners and runtimes. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { repositoryRoot } from '../support/repository.js';
import { Workshop } from './clone.js';
import { EXAMPLES, UserProject } from './user-project.js';

const TOOLS = ['pnpm@10.34.10', '@yarnpkg/cli-dist@4.19.0', 'bun@1.5.0', 'deno@2.9.10'];
const PACKAGES = ['etcd3@1.1.2', 'jest@30.5.2', 'vitest@5.1.2', 'vite@8.4.6', 'sinon@22.1.0'];

/** The runners' own five seconds would measure the machine. No other setting is changed. */
const TEST_TIMEOUT_MS = 120_000;
const TIMEOUT = `--testTimeout=${TEST_TIMEOUT_MS}`;

const FOR_NODE = ['./visitors.test.mjs', './node.test.mjs'];
const FOR_JEST = ['./greeting.test.js', './required.test.js', './sandbox.test.js'];
const FOR_VITEST = ['./failover.test.ts', './vitest.test.mjs'];
const JEST = 'node_modules/jest/bin/jest.js';

test('every example of the manual is run here', () => {
  const run = [...FOR_NODE, ...FOR_JEST, ...FOR_VITEST, './shop.mjs', './member.mjs'];
  assert.deepEqual(
    EXAMPLES.filter(({ name }) => !run.includes(`./${name}`)),
    [],
  );
});

test('the package works', async (t) => {
  const shop = new Workshop(t);
  await installTools(shop);
  const packages = [`kvorum@file:${await pack(shop)}`, ...PACKAGES];
  const install = async (manager: string, ...flags: string[]): Promise<UserProject> => {
    const project = new UserProject(shop, `with-${manager}`);
    await shop.run(project.directory, manager, 'add', ...flags, ...packages);
    return project;
  };
  const project = await install('npm');

  await t.test('installed by npm', async (t) => {
    await tryRunners(t, project, ['node'], ['npx']);
    await tryCommand(t, project, ['node', '--experimental-vm-modules', JEST, TIMEOUT, 'imported']);
    await tryCommand(t, project, ['npx', 'jest', TIMEOUT, '--maxWorkers=2', 'greeting', 'sandbox']);
    await t.test("the manual's fake timers for Sinon", () => trySinon(project));
  });

  await t.test('installed by pnpm', async (t) => {
    const store = join(shop.directory, 'store');
    const project = await install('pnpm', `--store-dir=${store}`, `--cache-dir=${store}`);
    await tryRunners(t, project, ['node'], ['pnpm', 'exec']);
  });

  await t.test("installed by Yarn with Plug'n'Play", async (t) => {
    const project = await install('yarn');
    assert.ok(readdirSync(project.directory).includes('.pnp.cjs'));
    await tryRunners(t, project, ['yarn', 'node'], ['yarn']);
    await t.test('the commands that write files', () => tryYarnCommands(project));
  });

  await t.test('on Bun', async (t) => {
    // Its runner stands in for the three others.
    const files = [...FOR_NODE, './greeting.test.js', './failover.test.ts'];
    await tryCommand(t, project, ['bun', 'test', `--timeout=${TEST_TIMEOUT_MS}`, ...files]);
    await tryPrograms(t, project, ['bun']);
  });

  await t.test('on Deno', async (t) => {
    const run = ['deno', 'run', '--allow-all'];
    await tryCommand(t, project, ['deno', 'test', '--allow-all', ...FOR_NODE]);
    await tryCommand(t, project, [...run, JEST, TIMEOUT, 'greeting']);
    await tryCommand(t, project, [...run, 'node_modules/vitest/vitest.mjs', 'run', 'failover']);
    await tryPrograms(t, project, run);
  });
});

/** Puts the tools on the workshop's `PATH`. They call only npm's registry, and keep their caches in the workshop. */
async function installTools(shop: Workshop): Promise<void> {
  const tools = new UserProject(shop, 'tools');
  // Their scripts move the binary for this platform into place.
  tools.save('package.json', JSON.stringify({ allowScripts: { bun: true, deno: true } }));
  await shop.run(tools.directory, 'npm', 'install', ...TOOLS);
  const registry = await shop.shareRegistry();
  const programs = [join(tools.directory, 'node_modules', '.bin'), dirname(process.execPath)];
  Object.assign(shop.environment, {
    PATH: [...programs, process.env.PATH].join(delimiter),
    npm_config_registry: registry,
    npm_config_loglevel: 'error',
    YARN_NPM_REGISTRY_SERVER: registry,
    YARN_GLOBAL_FOLDER: join(shop.directory, 'yarn'),
    YARN_ENABLE_TELEMETRY: '0',
    XDG_CACHE_HOME: join(shop.directory, 'caches'),
    DENO_NO_UPDATE_CHECK: '1',
    DO_NOT_TRACK: '1',
  });
}

/** Packs what is built, as a release does. install.full.test.ts checks that `npm pack` takes the same files. */
async function pack(shop: Workshop): Promise<string> {
  const release = [
    'scripts/release/main.mjs',
    'packages',
    '--fast',
    `--directory=${shop.directory}`,
  ];
  await shop.run(repositoryRoot, process.execPath, ...release);
  return join(
    shop.directory,
    ...readdirSync(shop.directory).filter((name) => /^kvorum-\d/.test(name)),
  );
}

async function tryCommand(t: TestContext, project: UserProject, command: string[]): Promise<void> {
  await t.test(command.join(' '), async () => {
    assert.match(await project.run(command), /pass [1-9]|[1-9]\d* pass/);
  });
}

/** `node` and `exec` are the package manager's commands for a file and for a package's program. */
async function tryRunners(
  t: TestContext,
  project: UserProject,
  node: string[],
  exec: string[],
): Promise<void> {
  await tryCommand(t, project, [...node, '--test', ...FOR_NODE]);
  await tryCommand(t, project, [...exec, 'jest', TIMEOUT, ...FOR_JEST]);
  await tryCommand(t, project, [...exec, 'vitest', 'run', TIMEOUT, ...FOR_VITEST]);
  await tryPrograms(t, project, node);
}

async function tryPrograms(t: TestContext, project: UserProject, run: string[]): Promise<void> {
  await t.test('the programs of the manual', async () => {
    assert.match(await project.run([...run, 'member.mjs']), /^serving http:/);
    await project.run([...run, 'shop.mjs'], async (url) => {
      const body = JSON.stringify({ key: btoa('order') });
      assert.equal((await fetch(`${url}/v3/kv/put`, { method: 'POST', body })).status, 200);
    });
  });
}

async function trySinon(project: UserProject): Promise<void> {
  const manual = readFileSync(join(repositoryRoot, 'docs/library.md'), 'utf8');
  const advice = /`(sinon\.useFakeTimers.+?)`/.exec(manual)?.[1];
  const program = `
    import { Etcd3 } from 'etcd3';
    import { startServer } from 'kvorum';
    import sinon from 'sinon';
    const etcd = await startServer();
    const clock = ${advice};
    const client = new Etcd3({ hosts: etcd.url });
    await etcd.reset();
    await client.put('timers').value('fake');
    clock.restore();
    console.log(await client.get('timers').string());
    client.close();
  `;
  project.save('timers.mjs', program);
  assert.equal(await project.run(['node', 'timers.mjs']), 'fake\n');
}

async function tryYarnCommands(project: UserProject): Promise<void> {
  const yarn = (line: string) => project.run(['yarn', ...line.split(' ')]);
  await yarn('kvorum certs create m1=127.0.0.1');
  await project.run(['yarn', 'node', 'shop.mjs'], async (url) => {
    await yarn(`etcdctl --endpoints=${url} --dial-timeout=1m snapshot save saved.db`);
  });
  // Beside the data of the servers above, which have the same id, the restore would warn.
  await yarn('etcdutl snapshot restore saved.db --data-dir=restores/first');
}
