/** `bin/kvorum`: all programs under one name, and what the operator on a terminal is told. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { eventFields } from '../../src/base/log-events.js';
import { KVORUM_VERSION } from '../../src/base/version.js';
import { hintFor } from '../../src/cli/etcdctl/hints.js';
import { routeOf } from '../../src/cli/kvorum.js';
import { isInteractiveStart, TerminalReporter } from '../../src/cli/terminal-reporter.js';
import { invalidConfig } from '../../src/config/errors.js';
import { type Config, defaultConfig, loadConfig } from '../../src/config/index.js';
import { adviceFor } from '../../src/daemon/advice.js';
import { TlsError } from '../../src/transport/index.js';
import { runCommand } from '../support/command.js';
import { ManualClock } from '../support/manual-clock.js';
import { repositoryRoot } from '../support/repository.js';

test('a person is told the next step after an answer that has one', () => {
  const refusal = 'etcdserver: can only promote a learner member which is in sync with leader';
  assert.match(hintFor(refusal) ?? '', /try again/);
  assert.equal(hintFor('etcdserver: lease not found'), undefined);
});

test('the version is that of package.json', () => {
  const text = readFileSync(join(repositoryRoot, 'package.json'), 'utf8');
  assert.equal((JSON.parse(text) as { version: string }).version, KVORUM_VERSION);
});

test('flags alone serve, a word is a command of the program that has it', () => {
  const expected: readonly (readonly [string, string])[] = [
    ['', 'etcd'],
    ['--name m1', 'etcd'],
    ['gateway start', 'etcd'],
    ['get a', 'etcdctl'],
    ['status', 'etcdctl'],
    ['snapshot save a.db', 'etcdctl'],
    ['snapshot status a.db', 'etcdutl'],
    ['snapshot restore a.db --data-dir b', 'etcdutl'],
    ['-w json snapshot status a.db', 'etcdutl'],
    ['--write-out=table hashkv a.db', 'etcdutl'],
    ['-wjson get a', 'etcdctl'],
    ['--user root snapshot save a.db', 'etcdctl'],
    ['backup list file:///backups', 'etcdutl'],
    ['-w json backup list file:///backups', 'etcdutl'],
    ['defrag', 'etcdctl'],
    ['defrag --data-dir b', 'etcdutl'],
    ['help', 'overview'],
    ['help get', 'client'],
    ['help snapshot restore', 'etcdutl'],
    ['snapshot', 'client'],
    ['snapshot s a.db', 'etcdctl'],
    ['put help undo', 'etcdctl'],
    ['--user root undo', 'client'],
    ['--endpoints=a:1 call KV/Range', 'client'],
    ['restore a.db', 'unknown'],
    ['help grpc-proxy', 'etcd'],
    ['help backup', 'etcdutl'],
    ['--endpoints=a:1 get a', 'etcdctl'],
    ['-w json get a', 'etcdctl'],
    ['--cert-file a', 'etcd'],
    ['snapshot -w json status a.db', 'etcdutl'],
    ['snapshot save status', 'etcdctl'],
    ['--version', 'version'],
  ];
  for (const [words, program] of expected) {
    assert.equal(routeOf(words === '' ? [] : words.split(' ')).program, program, words);
  }
});

test('bin/kvorum answers for itself and for the programs behind it', async () => {
  const kvorum = async (...args: string[]) => {
    const { stdout, stderr } = await runCommand(join(repositoryRoot, 'bin', 'kvorum'), args);
    return stdout + stderr;
  };
  assert.match(await kvorum('version'), /^kvorum \S+, compatible with etcd \d+\.\d+\.\d+\n$/);
  assert.match(await kvorum('nosuch'), /^Error: unknown command "nosuch" for "kvorum"/);
  assert.match(await kvorum('snapshot', 'status', 'nosuch.db'), /nosuch\.db: no such file/);
});

test('who reads only the beginning of the help sees no failure', async () => {
  for (const program of ['kvorum', 'etcd']) {
    const child = spawn(join(repositoryRoot, 'bin', program), ['--help'], { stdio: 'pipe' });
    child.stdout.destroy();
    let problems = '';
    child.stderr.on('data', (chunk: Buffer) => {
      problems += chunk.toString();
    });
    const [code] = await once(child, 'close');
    assert.doesNotMatch(problems, /EPIPE/);
    assert.equal(code, 0);
  }
});

test('a person gets words, whoever reads the output or has chosen the log gets lines', () => {
  assert.equal(isInteractiveStart([], {}, true), true);
  assert.equal(isInteractiveStart([], {}, false), false);
  assert.equal(isInteractiveStart(['--log-format=json'], {}, true), false);
  assert.equal(isInteractiveStart([], { ETCD_LOG_LEVEL: 'debug' }, true), false);
});

function listen() {
  const told: string[] = [];
  const clock = new ManualClock();
  const write = (text: string): void => void told.push(text);
  const reporter = new TerminalReporter({ command: 'kvorum' }, { write, clock });
  return { reporter, clock, told };
}

test('a server that serves says so, with the first command to try and the web UI', async () => {
  const { reporter, clock, told } = listen();
  const logger = reporter.openLog();
  logger.info('became leader');
  const { notices } = await loadConfig([], {}).then((request) =>
    request.action === 'start' ? request : assert.fail(),
  );
  assert.match(JSON.stringify(notices), /'data-dir' was empty/);
  for (const { level, message, fields } of notices) logger[level](message, fields);
  reporter.serving(defaultConfig(), {
    clientUrls: ['http://127.0.0.1:2379'],
    // No browser finds all addresses of a machine.
    pageUrls: ['http://[::]:2382/ui'],
  });
  clock.advance(60_000);
  assert.deepEqual(told, [
    `kvorum ${KVORUM_VERSION}, compatible with etcd 3.7.1, serves http://127.0.0.1:2379 ` +
      'from default.etcd. Try: kvorum put greeting hello\n',
    'Web UI: http://127.0.0.1:2382/ui\n',
  ]);
});

test('one that takes long to start says what it did last', () => {
  const { reporter, clock, told } = listen();
  reporter.openLog().info('Initialize and start etcd server');
  clock.advance(3000);
  assert.deepEqual(told, ['Still starting; the last step was: Initialize and start etcd server\n']);
});

test('warnings and failures are told in words, with what helps', () => {
  const { reporter, told } = listen();
  const logger = reporter.openLog();
  logger.warn('the disk is slow', { 'took-ms': 900 });
  logger.fatal(
    'discovery failed',
    eventFields('start-failed', { error: 'the port is in use', advice: 'choose another' }),
  );
  const { report } = invalidConfig('"3000" is not a valid flag');
  assert.ok('line' in report);
  logger.warn(report.line.message, report.line.fields);
  assert.deepEqual(told, [
    'Warning: the disk is slow (took-ms 900)\n',
    'Error: kvorum cannot start: the port is in use\nSolution: choose another\n',
    'Error: kvorum cannot start: "3000" is not a valid flag\n',
  ]);
});

async function configOf(...flags: string[]): Promise<Config> {
  const request = await loadConfig(flags, {});
  assert.ok(request.action === 'start');
  return request.config;
}

test('the command to try has the flags that this server asks for', async () => {
  const hint = async (url: string, flags: string[], hasEndpointsVariable = false) => {
    let text = '';
    const write = (line: string): void => {
      text += line;
    };
    const reporter = new TerminalReporter(
      { command: 'kvorum', hasEndpointsVariable },
      { write, clock: new ManualClock() },
    );
    reporter.serving(await configOf(...flags), { clientUrls: [url], pageUrls: [] });
    return text.slice(text.indexOf('Try')).replace(' put greeting hello', '').trim();
  };
  const plain = 'http://127.0.0.1:2379';
  assert.equal(await hint('http://[::1]:1', []), "Try: kvorum '--endpoints=http://[::1]:1'");
  assert.equal(await hint(plain, [], true), `Try: ETCDCTL_ENDPOINTS=${plain} kvorum`);
  assert.equal(await hint(plain, ['--initial-root-password-file=p']), 'Try: kvorum --user=root');
  assert.equal(
    await hint('https://0.0.0.0:1', [
      '--advertise-client-urls=https://db:1',
      '--trusted-ca-file=ca.crt',
    ]),
    'Try, with your files: kvorum --endpoints=https://db:1 --cacert=ca.crt --cert=FILE --key=FILE',
  );
});

const systemError = (fields: object): Error => Object.assign(new Error('failed'), fields);

test('only a refused port below 1024 is said to need root', async () => {
  const config = await configOf();
  const refused = (address: string, port: number) =>
    adviceFor(systemError({ syscall: 'listen', code: 'EACCES', address, port }), config) ?? '';
  assert.match(refused('127.0.0.1', 443), /only root/);
  assert.match(refused('127.0.0.1', 2380), /forbids this port: .* --listen-peer-urls/);
  assert.match(refused('/run/etcd.sock', -1), /may not create the socket \/run\/etcd.sock/);
});

test('advice names the flag that a failure is about', async () => {
  const config = await configOf('--data-dir=/data', '--wal-dir=/log', '--cert-file=/server.crt');
  const inUse = { syscall: 'listen', code: 'EADDRINUSE' };
  assert.match(adviceFor(systemError({ ...inUse, port: 2379 }), config) ?? '', /--listen-client-u/);
  assert.match(
    adviceFor(systemError({ ...inUse, port: 2380 }), config) ?? '',
    /--listen-peer-urls/,
  );
  const denied = { syscall: 'mkdir', code: 'EACCES' };
  assert.match(
    adviceFor(systemError({ ...denied, path: '/data/member' }), config) ?? '',
    /--data-d/,
  );
  assert.match(adviceFor(systemError({ ...denied, path: '/log' }), config) ?? '', /--wal-dir/);
  const full = { code: 'ENOSPC' };
  assert.match(adviceFor(systemError({ ...full, path: '/data/member' }), config) ?? '', /df -i/);
  assert.match(adviceFor(systemError(full), config) ?? '', /df -i/);
  const cause = new TlsError('failed', { files: ['/server.crt'] });
  assert.match(adviceFor(new Error('failed', { cause }), config) ?? '', /--cert-file/);
  assert.equal(adviceFor(new Error('open /server.crt.old: no such file'), config), undefined);
  assert.equal(adviceFor(new Error('something else'), config), undefined);
});
