/**
 * Follows the README to the letter: in one new clone, in a path with a space, as a user who is not root. Its tests run
 * while its server does. All of it has a network of its own, where port 2379 is free.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertPrinted, readmeCommands } from '../docs/readme.js';
import { Workshop } from '../package/clone.js';
import type { Cleanup } from '../support/cleanup.js';
import { RunningCommand } from '../support/command.js';

/** Debian's. */
const STOCK_ETCDCTL = '/usr/bin/etcdctl';
const NOBODY = 65534;
/** An installation and a build, on a busy machine. */
const START_TIMEOUT_MS = 900_000;
const isRoot = process.getuid?.() === 0;

/** Resolves to the arguments of `nsenter` that run a program without privileges in a new network. */
async function newNetwork(cleanup: Cleanup): Promise<string[]> {
  const own = isRoot ? [] : ['--map-current-user', '--keep-caps'];
  const stay = ['sh', '-c', 'ip link set lo up && echo up && exec cat'];
  const holder = new RunningCommand('unshare', [...own, '--net', ...stay]);
  cleanup.after(() => holder.signal('SIGKILL'));
  await holder.waitForOutput('up');
  const user = isRoot
    ? ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']
    : ['--user', '--preserve-credentials'];
  return [`--target=${holder.pid}`, '--net', ...user];
}

/** Resolves to the clone, and to a function that types a line into a new terminal there. */
async function newLaptop(cleanup: Cleanup) {
  const shop = new Workshop(cleanup);
  const clone = join(shop.directory, 'my projects', 'kvorum');
  mkdirSync(join(clone, '..'));
  renameSync(await shop.clone(), clone);
  // The new network has no registry, so npm's cache is filled here.
  await shop.run(clone, 'npm', 'ci', '--ignore-scripts');
  await shop.run(clone, 'git', 'clean', '-qfdx');
  const registry = (await shop.run(clone, 'npm', 'config', 'get', 'registry')).stdout.trim();
  if (isRoot) await shop.run(clone, 'chown', '-R', `${NOBODY}:${NOBODY}`, shop.directory);
  const variables = Object.entries({
    PATH: process.env.PATH,
    HOME: shop.directory,
    CI: process.env.CI ?? '',
    npm_config_cache: shop.environment.npm_config_cache,
    npm_config_registry: registry,
    npm_config_offline: true,
  }).map(([name, value]) => `${name}=${value}`);
  const shell = [...(await newNetwork(cleanup)), 'env', '-i', ...variables, 'setsid', 'bash', '-c'];
  const type = (line: string): RunningCommand => {
    // The input ends with the test, however that ends, and takes along whatever the line has started.
    const script = `{ cat; kill 0; } <&0 &>/dev/null &\n${line}`;
    const terminal = new RunningCommand('nsenter', [...shell, script], {}, clone);
    cleanup.after(async () => {
      terminal.write('', true);
      await terminal.end();
    });
    return terminal;
  };
  return { clone, type };
}

test("the README's commands work in their order", async (t) => {
  const { clone, type } = await newLaptop(t);
  const run = async (line: string): Promise<string> => {
    console.log(`$ ${line}`);
    const { exitCode, stdout, stderr } = await type(line).end();
    if (exitCode !== 0) console.log(stdout, stderr);
    assert.equal(exitCode, 0, line);
    return stdout;
  };
  assert.notEqual(await run('id -u'), '0\n');
  const { start, steps, tests } = readmeCommands();

  console.log(`$ ${start}`);
  await type(start).waitForError('ready to serve client requests', START_TIMEOUT_MS);
  assert.ok(existsSync(join(clone, 'default.etcd', 'member')));
  for (const step of steps) assertPrinted(step, await run(step.command));

  const calls = () => run('curl -sSf 127.0.0.1:2379/metrics | grep ^grpc_server_started_total');
  const before = await calls();
  console.log(await run(tests));
  assert.equal(await calls(), before, "a test has called the newcomer's server");
  assert.equal(await run('git status --short'), '');

  assert.equal(await run(`${STOCK_ETCDCTL} get greeting`), 'greeting\nhello\n');
  assert.equal(await run(`${STOCK_ETCDCTL} put greeting again`), 'OK\n');
  // npm has replaced the server's dependencies meanwhile.
  for (const step of steps) assertPrinted(step, await run(step.command));
});
