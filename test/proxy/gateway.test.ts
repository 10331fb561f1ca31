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

test('a server that resets a connection comes last until the delay is over', async (t) => {
  let isOut = true;
  const first = await serve(t, (socket) =>
    socket.once('data', () => (isOut ? socket.resetAndDestroy() : socket.end('first'))),
  );
  const second = await serve(t, (socket) => socket.once('data', () => socket.end('second')));
  const gateway = await startGateway(t, [recordOf(first), { ...recordOf(second), priority: 1 }]);
  const ask = (): Promise<string> => {
    const client = connect({ port: gateway.port });
    client.write('hello');
    return textOf(client);
  };
  await assert.rejects(ask(), /ECONNRESET/);
  isOut = false;
  assert.deepEqual([await ask(), await ask()], ['second', 'second']);
  gateway.clock.advance(60_000);
  assert.equal(await ask(), 'first');
  isOut = true;
  await assert.rejects(ask(), /ECONNRESET/);
  // A bad client can cause resets too, so it must not lock the others out.
  isOut = false;
  second.close();
  assert.equal(await ask(), 'first');
});

test('resets never leave only a server that hangs', async (t) => {
  const answer = (socket: Socket): void =>
    void socket.once('data', (bytes) =>
      `${bytes}` === 'bad' ? socket.resetAndDestroy() : socket.end('well'),
    );
  let givenUp = 0;
  const hanging = await serve(t, (socket) => {
    socket.on('error', () => givenUp++).resume();
    socket.once('data', () => waiting?.resetAndDestroy());
  });
  let waiting: Socket | undefined;
  const ask = (port: number, text: string): Promise<string> => {
    waiting = connect({ port });
    waiting.write(text);
    return textOf(waiting).catch(() => 'failed');
  };
  const well = [await serve(t, answer), await serve(t, answer)].map(recordOf);
  const last = { ...recordOf(hanging), priority: 1 };

  // Only a minority can be out of service.
  const ofThree = await startGateway(t, [...well, last]);
  for (let count = 0; count < 4; count++) await ask(ofThree.port, 'bad');
  assert.equal(await ask(ofThree.port, 'good'), 'well');
  assert.equal(givenUp, 0);

  const ofTwo = await startGateway(t, [...well.slice(1), last]);
  await ask(ofTwo.port, 'bad');
  assert.equal(await ask(ofTwo.port, 'good'), 'failed');
  await until(() => givenUp === 1);
  assert.equal(await ask(ofTwo.port, 'good'), 'well');
});

test('the reset of an old connection, as at a restart, changes no order', async (t) => {
  const first = await serve(t, (socket) => {
    socket.once('data', () => socket.resetAndDestroy()).write('first');
  });
  const second = { ...recordOf(await greet(t, 'second')), priority: 1 };
  const { port, clock } = await startGateway(t, [recordOf(first), second]);
  for (let count = 0; count < 2; count++) {
    const client = connect({ port });
    assert.equal(`${await once(client, 'data')}`, 'first');
    clock.advance(10_000);
    client.write('hello');
    await once(client, 'error');
  }
});

test('a reset by a client says nothing about its server', async (t) => {
  let closed = 0;
  const first = await serve(t, (socket) => {
    socket.on('error', () => closed++).write('first');
    socket.resume();
  });
  const second = { ...recordOf(await greet(t, 'second')), priority: 1 };
  const { port } = await startGateway(t, [recordOf(first), second]);
  for (const count of [1, 2]) {
    const client = connect({ port });
    assert.equal(`${await once(client, 'data')}`, 'first');
    client.resetAndDestroy();
    await until(() => closed === count);
  }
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
  for (let before = -1; before !== sentBytes; ) {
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
  const tools = { clock, logger: silentLogger, random: seededRandom(1) };
  const gateway = new TcpGateway({ ...options, endpoints }, tools);
  await gateway.start();
  t.after(() => gateway.stop());
  return { clock, port: Number(gateway.address.split(':')[1]) };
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
