import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { ConnectionLimit } from '../../src/transport/connection-limit.js';
import { type ListenAddress, listen } from '../../src/transport/listener.js';
import { temporaryDirectory } from '../support/directories.js';
import { until } from '../support/wait.js';

const LOOPBACK: ListenAddress = { kind: 'tcp', address: '127.0.0.1', port: 0 };

/** A listener whose HTTP/1.1 connections are answered with what they send. */
async function start(context: TestContext, address = LOOPBACK, limit?: ConnectionLimit) {
  const accepted: Socket[] = [];
  const http1 = (socket: Socket): void => {
    accepted.push(socket);
    socket.pipe(socket);
  };
  const handlers = { http1, http2() {} };
  const listener = await listen({ address }, { handlers, logger: silentLogger, limit });
  context.after(() => listener.close());
  const port = Number(listener.boundAddress.split(':').at(-1));
  return { listener, accepted, port };
}

async function open(context: TestContext, target: NetConnectOpts): Promise<Socket> {
  const socket = connect(target);
  context.after(() => socket.destroy());
  socket.on('error', () => {});
  await once(socket, 'connect');
  return socket;
}

async function echo(socket: Socket): Promise<void> {
  socket.write('GET');
  await once(socket, 'data');
}

test('a new connection replaces the one that is silent for longest, but none that is kept', async (t) => {
  const limit = new ConnectionLimit(4, { replacesSilent: true });
  const { port, accepted } = await start(t, LOOPBACK, limit);
  const clients: Socket[] = [];
  const closed = (): number[] => clients.flatMap(({ closed }, index) => (closed ? [index] : []));
  for (let index = 0; index < 4; index++) {
    const client = await open(t, { port });
    clients.push(client);
    await echo(client);
  }
  const [first] = accepted;
  assert.ok(first !== undefined);
  limit.keep(first);
  // All have spoken once. From here on, only the second one speaks.
  for (const expected of [[2], [2, 3]]) {
    if (clients[1] !== undefined) await echo(clients[1]);
    const newcomer = await open(t, { port });
    await echo(newcomer);
    clients.push(newcomer);
    await until(() => closed().length >= expected.length);
    assert.deepEqual(closed(), expected);
  }
});

test('where none is replaced, a connection beyond the limit is refused', async (t) => {
  const { port } = await start(t, LOOPBACK, new ConnectionLimit(1));
  const first = await open(t, { port });
  await echo(first);
  const second = await open(t, { port });
  await once(second.resume(), 'close');
  await echo(first);
});

test('the system asks a silent client whether it still exists', async (t) => {
  const { port } = await start(t);
  await open(t, { port });
  // The fields are those of proc(5): the timer of an accepted connection begins with its kind, and 02 is keepalive.
  const address = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const timers = (): (string | undefined)[] =>
    readFileSync('/proc/net/tcp', 'latin1')
      .split('\n')
      .map((line) => line.trim().split(/\s+/))
      .filter(([, local, , state]) => local === address && state === '01')
      .map(([, , , , , timer]) => timer?.slice(0, 2));
  await until(() => timers().includes('02'));
});

test('a Unix socket that a killed process has left does not prevent the next start', async (t) => {
  const path = join(temporaryDirectory(t), 'socket');
  const leave = `require('net').createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 'SIGKILL'))`;
  assert.throws(() => execFileSync(process.execPath, ['-e', leave]));
  assert.ok(existsSync(path));
  await start(t, { kind: 'unix', path });
  await echo(await open(t, { path }));
  // This one is in use.
  await assert.rejects(start(t, { kind: 'unix', path }), { code: 'EADDRINUSE' });
  await echo(await open(t, { path }));
});

test('a file in the place of a Unix socket is not removed', async (t) => {
  const path = join(temporaryDirectory(t), 'notes');
  writeFileSync(path, 'important');
  await assert.rejects(start(t, { kind: 'unix', path }), { code: 'EADDRINUSE' });
  assert.equal(readFileSync(path, 'utf8'), 'important');
});
