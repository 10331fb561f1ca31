import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { describeFailure } from '../../src/daemon/daemon.js';
import { temporaryDirectory } from '../support/directories.js';
import { freePorts } from '../support/ports.js';
import { etcdctl } from './golden-replay.js';
import { ownProgram } from './member.js';

interface Run {
  readonly child: ChildProcess;
  readonly stdout: () => string;
  readonly stderr: () => string;
  readonly exited: Promise<{ code: number | null; signal: string | null }>;
}

/**
 * Starts the program in an empty working directory; it is killed at the end of the test. `launcher` is a command that
 * runs another one.
 */
function start(
  t: TestContext,
  args: readonly string[],
  variables: NodeJS.ProcessEnv = {},
  launcher: readonly string[] = [],
): Run {
  const cwd = temporaryDirectory(t);
  const program = ownProgram('etcd');
  const env = { PATH: process.env.PATH, ...variables };
  const [file = '', ...words] = [...launcher, program.file, ...program.arguments, ...args];
  const child = spawn(file, words, { cwd, env });
  t.after(() => child.kill('SIGKILL'));
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString();
  });
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString();
  });
  const exited = once(child, 'close').then(([code, signal]) => ({ code, signal }));
  return { child, stdout: () => stdout, stderr: () => stderr, exited };
}

async function finish(run: Run) {
  const { code, signal } = await run.exited;
  return { code, signal, stdout: run.stdout(), stderr: run.stderr() };
}

const lastLine = (text: string) => JSON.parse(text.trim().split('\n').at(-1) ?? '');

test('--version prints four lines, the first of them semver', async (t) => {
  const { code, stdout, stderr } = await finish(start(t, ['--version', '--name=a']));
  assert.equal(code, 0);
  assert.equal(stderr, '');
  assert.match(
    stdout,
    /^etcd Version: \d+\.\d+\.\d+\nGit SHA: .+\nGo Version: .+\nGo OS\/Arch: \w+\/\w+\n$/,
  );
});

test('--help prints usage on stderr and the flags on stdout', async (t) => {
  const { code, stdout, stderr } = await finish(start(t, ['--help']));
  assert.equal(code, 0);
  assert.match(stderr, /^Usage:\n/);
  assert.match(stdout, /--listen-client-urls/);
});

test('an unknown flag ends with exit code 2 and nothing on stdout', async (t) => {
  const { code, stdout, stderr } = await finish(start(t, ['--nonsense']));
  assert.equal(code, 2);
  assert.equal(stdout, '');
  assert.match(stderr, /^flag provided but not defined: -nonsense\nUsage:\n/);
});

test('a positional argument ends with exit code 1 and JSON lines only', async (t) => {
  const { code, stdout, stderr } = await finish(start(t, ['foo']));
  assert.equal(code, 1);
  assert.equal(stdout, '');
  const { level, msg, error } = lastLine(stderr);
  assert.deepEqual(
    [level, msg, error],
    ['warn', 'failed to verify flags', '"foo" is not a valid flag'],
  );
});

test('a flag and its variable together are fatal', async (t) => {
  const { code, stderr } = await finish(start(t, ['--name=a'], { ETCD_NAME: '' }));
  assert.equal(code, 1);
  assert.equal(lastLine(stderr)['environment-variable'], 'ETCD_NAME');
});

test('a log file that cannot be opened is told on stderr', async (t) => {
  const { code, stderr } = await finish(start(t, ['--log-outputs=/nonexistent/log']));
  assert.equal(code, 1);
  assert.equal(
    lastLine(stderr).error,
    'open sink "/nonexistent/log": open /nonexistent/log: no such file or directory',
  );
});

test('a data directory of the old proxy is refused', async (t) => {
  const dataDir = temporaryDirectory(t);
  mkdirSync(join(dataDir, 'proxy'));
  const { code, stderr } = await finish(start(t, [`--data-dir=${dataDir}`]));
  assert.equal(code, 2);
  assert.match(stderr, /panic: v2 http proxy has already been deprecated/);
});

test('bootstrap settings that do not fit are "discovery failed"', async (t) => {
  const { code, stderr } = await finish(start(t, ['--initial-cluster=a=http://h:1']));
  assert.equal(code, 1);
  const { level, msg, error } = lastLine(stderr);
  assert.deepEqual([level, msg], ['fatal', 'discovery failed']);
  assert.match(error, /^couldn't find local name "default"/);
});

test('a TLS listener without a certificate is refused rather than served in plain text', async (t) => {
  const flags = ['--listen-client-urls=https://127.0.0.1:0', '--advertise-client-urls=https://h:1'];
  const { code, stderr } = await finish(start(t, flags));
  assert.equal(code, 1);
  assert.match(
    lastLine(stderr).error,
    /^TLS key\/cert \(--cert-file, --key-file\) must be provided/,
  );
});

async function memberFlags(t: TestContext) {
  const [client, peer] = await freePorts(2);
  const peerUrl = `http://127.0.0.1:${peer}`;
  const flags = [
    '--name=m1',
    `--data-dir=${temporaryDirectory(t)}`,
    `--listen-client-urls=http://127.0.0.1:${client}`,
    `--advertise-client-urls=http://127.0.0.1:${client}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  return { endpoint: `127.0.0.1:${client}`, peerUrl, flags };
}

async function ready(run: Run, word = 'ready to serve client requests'): Promise<void> {
  const stderr = run.child.stderr;
  while (!run.stderr().includes(word)) {
    if (run.child.exitCode !== null || stderr === null) throw new Error(run.stderr());
    await Promise.race([once(stderr, 'data'), run.exited]);
  }
}

test('a member serves, logs JSON lines without errors, and ends by the signal', async (t) => {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    const { endpoint, flags } = await memberFlags(t);
    const run = start(t, flags);
    await ready(run);
    const put = await etcdctl(['put', 'k', 'v', `--endpoints=${endpoint}`]);
    assert.equal(put.code, 0, put.stderr);
    run.child.kill(signal);
    const result = await finish(run);
    assert.equal(result.signal, signal);
    assert.equal(result.stdout, '');
    const lines = result.stderr
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    assert.deepEqual(
      lines.filter(({ level }) => level === 'error'),
      [],
    );
    for (const line of lines) {
      assert.deepEqual(Object.keys(line).slice(0, 4), ['level', 'ts', 'caller', 'msg']);
    }
  }
});

test('SIGUSR1 does not open the debugger of Node', async (t) => {
  const { flags } = await memberFlags(t);
  const member = start(t, flags);
  await ready(member);
  const gateway = start(t, ['gateway', 'start', '--listen-addr=127.0.0.1:0']);
  await ready(gateway, 'ready to proxy client requests');
  for (const run of [member, gateway]) {
    run.child.kill('SIGUSR1');
    run.child.kill('SIGTERM');
    // Node tells on standard error that its debugger listens, or that another process has the port.
    const { signal, stderr } = await finish(run);
    assert.equal(signal, 'SIGTERM');
    assert.doesNotMatch(stderr, /debugger|inspector/i);
  }
});

/** Starts a member of two, of which the other one never comes, and sends it SIGTERM when it listens. */
async function endWhileWaiting(t: TestContext, launcher: readonly string[] = []) {
  const { endpoint, peerUrl, flags } = await memberFlags(t);
  const [absent] = await freePorts(1);
  const cluster = `--initial-cluster=m1=${peerUrl},m2=http://127.0.0.1:${absent}`;
  // It must not sit out a request, which with this takes longer than the test waits for anything.
  const run = start(t, [...flags, cluster, '--election-timeout=50000'], {}, launcher);
  const isAlive = (): Promise<boolean> =>
    fetch(`http://${endpoint}/livez`).then(
      ({ ok }) => ok,
      () => false,
    );
  while (!(await isAlive())) await pause(20);
  const { pid } = run.child;
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
  process.kill(Number(launcher.length === 0 ? pid : children), 'SIGTERM');
  const { code, signal, stderr } = await finish(run);
  assert.match(stderr, /"received signal; shutting down"/);
  return { code, signal };
}

test('a member that waits for others ends by the signal, too', { timeout: 60_000 }, async (t) => {
  assert.deepEqual(await endWhileWaiting(t), { code: null, signal: 'SIGTERM' });
});

const AS_PROCESS_1 = ['--pid', '--fork', '--kill-child=KILL'];
// In many containers, root may not either.
const mayStartOne = spawnSync('unshare', [...AS_PROCESS_1, 'true']).status === 0;

test('a member that waits for others as process 1 of a container ends, too', {
  skip: mayStartOne ? false : 'this user may not start a process 1',
  timeout: 60_000,
}, async (t) => {
  assert.deepEqual(await endWhileWaiting(t, ['unshare', ...AS_PROCESS_1]), {
    code: 0,
    signal: null,
  });
});

test('a member goes on when nobody reads its standard error any more', async (t) => {
  const { endpoint, flags } = await memberFlags(t);
  const run = start(t, flags, { GODEBUG: 'http2debug=2' });
  await ready(run);
  run.child.stderr?.destroy();
  for (const value of ['1', '2']) {
    // The member prints the headers of each request.
    const put = await etcdctl(['put', 'k', value, `--endpoints=${endpoint}`]);
    assert.equal(put.code, 0, put.stderr);
  }
  run.child.kill('SIGTERM');
  assert.deepEqual(await run.exited, { code: null, signal: 'SIGTERM' });
});

test('a member keeps its data from one run to the next', async (t) => {
  const { endpoint, flags } = await memberFlags(t);
  const first = start(t, flags);
  await ready(first);
  await etcdctl(['put', 'k', 'kept', `--endpoints=${endpoint}`]);
  first.child.kill('SIGTERM');
  await first.exited;
  // The second time the bootstrap settings count for nothing.
  const second = start(t, [...flags, '--initial-cluster=other=http://h:1']);
  await ready(second);
  const { stdout } = await etcdctl(['get', 'k', `--endpoints=${endpoint}`]);
  assert.equal(stdout.toString(), 'k\nkept\n');
  second.child.kill('SIGTERM');
  await second.exited;
});

test('a port in use is told in Go’s words', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  const address = server.address();
  assert.ok(address !== null && typeof address !== 'string');
  const { flags } = await memberFlags(t);
  const url = `http://127.0.0.1:${address.port}`;
  const taken = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
  const { code, stderr } = await finish(start(t, [...flags, ...taken]));
  assert.equal(code, 1);
  const { msg, error } = lastLine(stderr);
  assert.equal(msg, 'discovery failed');
  assert.equal(error, `listen tcp 127.0.0.1:${address.port}: bind: address already in use`);
});

test('data that cannot be used has nothing to do with discovery', async (t) => {
  const { flags } = await memberFlags(t);
  const dataDir = temporaryDirectory(t);
  mkdirSync(join(dataDir, 'member', 'snap'), { recursive: true });
  writeFileSync(join(dataDir, 'member', 'snap', 'db'), 'no database');
  const { code, stderr } = await finish(start(t, [...flags, `--data-dir=${dataDir}`]));
  assert.equal(code, 1);
  const { msg, error } = lastLine(stderr);
  assert.equal(msg, 'cannot start on the data directory');
  assert.match(error, /snap\/db is damaged/);
});

test('other errors are told as they are', () => {
  assert.equal(describeFailure(new Error('no space')), 'no space');
  const listen = { syscall: 'listen', code: 'EADDRNOTAVAIL', address: '::2', port: 1 };
  assert.equal(
    describeFailure(Object.assign(new Error(), listen)),
    'listen tcp [::2]:1: bind: cannot assign requested address',
  );
});
