import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { notifyReady } from '../../src/daemon/service-notify.js';
import { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { until } from '../support/wait.js';

const has = (program: string): boolean =>
  spawnSync(program, ['--version'], { stdio: 'ignore' }).status === 0;

/** Node has no datagram sockets of the Unix kind: this is a service manager's end of one. */
const LISTENER = `
import socket, sys
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind(sys.argv[1])
message = ''
while 'READY' not in message:
    message = listener.recv(4096).decode()
print(message, flush=True)
`;

test('the service manager is told when the member serves', async (context) => {
  if (!has('systemd-notify') || !has('python3')) {
    return context.skip('systemd-notify or python3 is missing: the notify socket was not tried');
  }
  const path = join(temporaryDirectory(context), 'notify');
  const listener = spawn('python3', ['-c', LISTENER, path]);
  // It may have heard of it, and ended, before the member's start is noticed here.
  const ended = once(listener, 'exit');
  context.after(() => listener.kill());
  let received = '';
  listener.stdout.on('data', (bytes: Buffer) => {
    received += bytes.toString();
  });
  while (!existsSync(path)) await delay(20);
  const member = await startMember(context, { environment: { NOTIFY_SOCKET: path } });
  await ended;
  assert.match(received, /^READY=1/m);
  await member.kill();
});

test('a systemd before 246, which can miss the message, is told again', async (context) => {
  const directory = temporaryDirectory(context);
  const calls = join(directory, 'calls');
  const script = `#!/bin/sh\necho "$1" >> '${calls}'\necho 'systemd 239 (239-82.el8)'\n`;
  writeFileSync(join(directory, 'systemd-notify'), script, { mode: 0o755 });
  const hurried = { setTimeout: (action: () => void) => systemClock.setTimeout(action, 0) };
  await notifyReady(
    { NOTIFY_SOCKET: join(directory, 'notify'), PATH: directory },
    silentLogger,
    hurried,
  );
  const expected = `--ready\n--version\n${'--ready\n'.repeat(30)}`;
  await until(() => readFileSync(calls, 'utf8').length >= expected.length);
  assert.equal(readFileSync(calls, 'utf8'), expected);
});

test('a start tells the service manager what it waits for, at any log level', async (t) => {
  const directory = temporaryDirectory(t);
  const calls = join(directory, 'calls');
  writeFileSync(calls, '');
  writeFileSync(join(directory, 'systemd-notify'), `#!/bin/sh\necho "$1" >> '${calls}'`, {
    mode: 0o755,
  });
  const [client, peer, absent] = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const words = [
    join(repositoryRoot, 'bin', 'etcd'),
    `--data-dir=${directory}/data`,
    '--log-level=error',
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=default=${peer},absent=${absent}`,
  ];
  const member = new RunningCommand(process.execPath, words, {
    NOTIFY_SOCKET: join(directory, 'notify'),
    PATH: directory,
  });
  t.after(() => member.signal('SIGKILL'));
  await until(() => readFileSync(calls, 'utf8').includes('--status=waiting for other members'));
  assert.doesNotMatch(readFileSync(calls, 'utf8'), /--ready/);
});

test('a HUP to all processes of the service does not lose the word that it is ready', async (t) => {
  const directory = temporaryDirectory(t);
  const script = `#!/bin/sh\ncd '${directory}'\n[ -e hit ] || { : > hit; kill -HUP $$; }\n: > told`;
  writeFileSync(join(directory, 'systemd-notify'), script, { mode: 0o755 });
  await notifyReady({ NOTIFY_SOCKET: join(directory, 'notify'), PATH: directory }, silentLogger);
  assert.ok(existsSync(join(directory, 'told')));
});
