import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { preloading, startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';

const HARMLESS = [
  'SIGHUP',
  'SIGUSR1',
  'SIGUSR2',
  'SIGALRM',
  'SIGVTALRM',
  'SIGPIPE',
  'SIGXCPU',
  'SIGXFSZ',
  'SIGIO',
  'SIGPWR',
] as const;

test('members, proxies and standbys outlive what etcd outlives under nohup', async (t) => {
  const backupUrl = pathToFileURL(temporaryDirectory(t)).href;
  const member = await startMember(t, { flags: [`--backup-url=${backupUrl}`] });
  const [port] = await freePorts(1);
  const proxy = ['start', `--endpoints=${member.clientAddress}`, `--listen-addr=127.0.0.1:${port}`];
  const follow = () => ['backup', 'follow', backupUrl, `--data-dir=${temporaryDirectory(t)}`];
  const programs = [
    ['etcd', ['gateway', ...proxy], 'ready to proxy', /received signal/],
    ['etcd', ['grpc-proxy', ...proxy], 'started gRPC proxy', /received signal/],
    ['etcdutl', follow(), '\n', /the standby was stopped/],
    ['kvorum', follow(), '\n', /the standby was stopped/],
  ] as const;
  for (const [name, args, started, stopped] of programs) {
    const running = new RunningCommand('nohup', [
      process.execPath,
      join(repositoryRoot, 'bin', name),
      ...args,
    ]);
    t.after(() => running.signal('SIGKILL'));
    await running.waitForError(started, 60_000);
    for (const signal of [...HARMLESS, 'SIGTERM'] as const) running.signal(signal);
    const { stderr } = await running.end();
    assert.match(stderr, stopped);
    assert.doesNotMatch(stderr, /Debugger/);
  }
  for (const signal of HARMLESS) member.signal(signal);
  assert.equal((await member.stop()).signal, 'SIGTERM');
});

test('a member on a terminal ends when that hangs up', async (t) => {
  const environment = preloading('import tty from "node:tty"; tty.isatty = (fd) => fd === 0');
  const member = await startMember(t, { environment });
  member.signal('SIGHUP');
  assert.equal((await member.stop()).signal, 'SIGHUP');
});
