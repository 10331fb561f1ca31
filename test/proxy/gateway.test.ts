import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { seededRandom } from '../../src/base/random.js';
import type { ServiceRecord } from '../../src/discovery/srv-lookup.js';
import { Backends } from '../../src/proxy/tcp/backends.js';
import { TcpGateway } from '../../src/proxy/tcp/gateway.js';
import { ManualClock } from '../support/manual-clock.js';
import { freePorts } from '../support/ports.js';
import { until } from '../support/wait.js';

test('connections go to the servers in turn', async (t) => {
  const servers = [await greet(t, 'a'), await greet(t, 'b')];
  const { port } = await startGateway(t, servers.map(recordOf));
  assert.deepEqual([await read(port), await read(port), await read(port)], ['a', 'b', 'a']);
});

test('a server that is gone is left out, and asked again after the delay', async (t) => {
  const [port = 0] = await freePorts(1);
  const gone = { host: '127.0.0.1', port, priority: 0, weight: 0 };
  const gateway = await startGateway(t, [gone, recordOf(await greet(t, 'here'))]);
  for (let time = 0; time < 3; time++) assert.equal(await read(gateway.port), 'here');
  await greet(t, 'back', port);
  assert.equal(await read(gateway.port), 'here');
  gateway.clock.advance(60_000);
  let word = '';
  while (word !== 'back') word = await read(gateway.port);
});

test('a member that is out of service comes last, until a check finds it back', async (t) => {
  const [first, second] = [await member(t, 'first'), await member(t, 'second')];
  const { port, clock, lines } = await startGateway(t, [first, { ...second, priority: 1 }]);
  first.state.isOut = true;
  await assert.rejects(ask(port, 'good'), /ECONNRESET/);
  await until(() => lines.length === 2);
  assert.match(lines[1] ?? '', /out of service/);
  clock.advance(60_000);
  await until(() => first.state.checks === 2);
  assert.deepEqual([await ask(port, 'good'), await ask(port, 'good')], ['second', 'second']);
  first.state.isOut = false;
  clock.advance(60_000);
  await until(() => lines.length === 3);
  assert.equal(await ask(port, 'good'), 'first');
});

test('when another member goes out of service, one that has returned is found at once', async (t) => {
  const [first, second] = [await member(t, 'first'), await member(t, 'second')];
  const { port, lines } = await startGateway(t, [first, { ...second, priority: 1 }]);
  first.state.isOut = true;
  await assert.rejects(ask(port, 'good'), /ECONNRESET/);
  await until(() => lines.length === 2);
  [first.state.isOut, second.state.isOut] = [false, true];
  await assert.rejects(ask(port, 'good'), /ECONNRESET/);
  await until(() => lines.length === 4);
  assert.match(lines[3] ?? '', /in service again/);
});

test('a member that is out of service and then hangs does not count as back', async (t) => {
  const [first, second] = [await member(t, 'first'), await member(t, 'second')];
  const { port, clock, lines } = await startGateway(t, [first, { ...second, priority: 1 }]);
  first.state.isOut = true;
  await assert.rejects(ask(port, 'good'), /ECONNRESET/);
  await until(() => lines.length === 2);
  first.state.hangs = true;
  clock.advance(60_000);
  await until(() => first.state.checks === 2);
  clock.advance(5000);
  for (let count = 0; count < 3; count++) assert.equal(await ask(port, 'good'), 'second');
  assert.equal(lines.length, 2);
});

test('a member that was out of service is still tried if no other can be reached', async (t) => {
  const only = await member(t, 'only');
  const { port, lines } = await startGateway(t, [only]);
  only.state.isOut = true;
  await assert.rejects(ask(port, 'good'), /ECONNRESET/);
  await until(() => lines.length === 2);
  only.state.isOut = false;
  assert.equal(await ask(port, 'good'), 'only');
});

test('a reset that a bad client causes changes no order', async (t) => {
  const warnings: Error[] = [];
  const onWarning = (warning: Error) => warnings.push(warning);
  process.on('warning', onWarning);
  t.after(() => process.off('warning', onWarning));
  const [first, second] = [await member(t, 'first'), await member(t, 'second')];
  const { port } = await startGateway(t, [first, { ...second, priority: 1 }]);
  await assert.rejects(ask(port, 'bad'), /ECONNRESET/);
  await until(() => first.state.checks === 1);
  for (let count = 0; count < 3; count++) assert.equal(await ask(port, 'good'), 'first');
  assert.deepEqual(warnings, []);
});

test('a client whose servers are all gone is sent away', async (t) => {
  const [port = 0] = await freePorts(1);
  const gone = { host: '127.0.0.1', port, priority: 0, weight: 0 };
  assert.equal(await read((await startGateway(t, [gone])).port), '');
});

test('who has said everything still gets the answer', async (t) => {
  const server = await serve(t, (socket) => {
    let said = '';
    socket.on('data', (bytes) => {
      said += bytes;
    });
    socket.on('end', () => socket.end(said.toUpperCase()));
  });
  const client = connect({ port: (await startGateway(t, [recordOf(server)])).port });
  client.end('hello');
  assert.equal(await textOf(client), 'HELLO');
});

test('a reset arrives at the other side as a reset', async (t) => {
  let reset = '';
  const server = await serve(t, (socket) => {
    socket.on('error', (error: NodeJS.ErrnoException) => {
      reset = error.code ?? '';
    });
    socket.write('hello');
    socket.resume();
  });
  const client = connect({ port: (await startGateway(t, [recordOf(server)])).port });
  await once(client, 'data');
  client.resetAndDestroy();
  await until(() => reset === 'ECONNRESET');
});

test('a server is read no faster than its client reads', async (t) => {
  const chunk = Buffer.alloc(1 << 20);
  let sentBytes = 0;
  const server = await serve(t, (socket) => {
    const more = (): void => {
      while (sentBytes < 256 * chunk.length) {
        sentBytes += chunk.length;
        if (!socket.write(chunk)) return;
      }
      socket.end();
    };
    socket.on('drain', more);
    more();
  });
  const client = connect({ port: (await startGateway(t, [recordOf(server)])).port });
  client.pause();
  for (let before = -1; before !== sentBytes;) {
    before = sentBytes;
    await new Promise((resolve) => setTimeout(resolve, 300));
  }
  assert.ok(sentBytes < 64 * chunk.length, `${sentBytes} bytes were taken`);
  let readBytes = 0;
  client.on('data', (bytes) => {
    readBytes += bytes.length;
  });
  client.resume();
  await once(client, 'close');
  assert.equal(readBytes, 256 * chunk.length);
});

test('the best priority is taken first, and weights count', () => {
  const record = (host: string, priority: number, weight: number): ServiceRecord => {
    return { host, port: 1, priority, weight };
  };
  const records = [record('a', 1, 3), record('b', 1, 1), record('c', 2, 9)];
  const backends = new Backends(records, seededRandom(1));
  const taken: Record<string, number> = { a: 0, b: 0, c: 0 };
  for (let time = 0; time < 1000; time++) {
    const { host } = backends.pick() ?? { host: '' };
    taken[host] = (taken[host] ?? 0) + 1;
  }
  assert.equal(taken.c, 0);
  assert.ok(Math.abs((taken.a ?? 0) - 750) < 100, JSON.stringify(taken));
  for (const backend of backends.all) backend.isActive = backend.host === 'c';
  assert.equal(backends.pick()?.host, 'c');
});

async function startGateway(t: TestContext, endpoints: readonly ServiceRecord[]) {
  const clock = new ManualClock();
  const options = { host: '127.0.0.1', port: 0, retryDelayMs: 60_000, maxConnections: 100 };
  const lines: string[] = [];
  const note = (message: string): void => void lines.push(message);
  const logger = Object.assign(Object.create(silentLogger), { info: note, warn: note });
  const tools = { clock, logger, random: seededRandom(1) };
  const gateway = new TcpGateway({ ...options, endpoints }, tools);
  await gateway.start();
  t.after(() => gateway.stop());
  return { clock, lines, port: Number(gateway.address.split(':')[1]) };
}

async function serve(t: TestContext, take: (socket: Socket) => void, port = 0): Promise<Server> {
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.add(socket);
    take(socket);
  });
  server.listen(port, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return server;
}

const greet = (t: TestContext, word: string, port = 0): Promise<Server> =>
  serve(t, (socket) => socket.on('error', () => {}).end(word), port);

/** Resets what a member resets; `embed/out-of-service` shows that of the real one. */
async function member(t: TestContext, word: string) {
  const state = { isOut: false, hangs: false, checks: 0 };
  const server = await serve(t, (socket) => {
    const answer = (isRefused: boolean) =>
      isRefused ? socket.resetAndDestroy() : socket.end(word);
    socket.once('data', (bytes) => answer(state.isOut || `${bytes}` === 'bad'));
    socket.once('end', () => {
      if (socket.bytesRead > 0) return;
      state.checks++;
      if (!state.hangs) answer(state.isOut);
    });
  });
  return { ...recordOf(server), state };
}

function ask(port: number, text: string): Promise<string> {
  const client = connect({ port });
  client.write(text);
  return textOf(client);
}

function recordOf(server: Server): ServiceRecord {
  const address = server.address();
  const port = typeof address === 'object' ? (address?.port ?? 0) : 0;
  return { host: '127.0.0.1', port, priority: 0, weight: 0 };
}

async function textOf(socket: Socket): Promise<string> {
  let text = '';
  for await (const bytes of socket) text += bytes;
  return text;
}

async function read(port: number): Promise<string> {
  return textOf(connect({ port }));
}
