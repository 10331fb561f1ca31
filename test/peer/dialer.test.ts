/** A proxy of the environment serves peers only if it has to, and only if it works. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { silentLogger } from '../../src/base/logger.js';
import { PeerDialer } from '../../src/peer/dialer.js';
import { PeerRequestError } from '../../src/peer/errors.js';
import { parsePeerUrl } from '../../src/peer/peer-url.js';
import { forwardProxy, GRANTED, listen } from '../support/forward-proxy.js';
import { ManualClock } from '../support/manual-clock.js';

const FAR = 'http://far.test:2380';

/** `slow.test` is found after 600 ms, the lookup of `lost.test` hangs, and others do not exist. */
async function setUp(t: TestContext, answer: (socket: Socket) => void) {
  const proxy = await forwardProxy(t, answer);
  const clock = new ManualClock();
  const lines: unknown[] = [];
  const dependencies = {
    clock,
    logger: { ...silentLogger, info: (_: string, fields: unknown) => void lines.push(fields) },
    environment: { HTTP_PROXY: `u:secret@${proxy.address}` },
    async resolve(name: string) {
      if (name === 'lost.test') await new Promise(() => {});
      if (name !== 'slow.test') throw new Error('no such host');
      await new Promise<void>((resolve) => clock.setTimeout(resolve, 600));
      return [{ address: '127.0.0.1', family: 4 }];
    },
  };
  const dialer = new PeerDialer(undefined, dependencies);
  const dial = (url: string, { signal } = new AbortController()) =>
    dialer.dial(parsePeerUrl(url), signal);
  const pass = async (durationMs: number) => {
    await nextTurn();
    clock.advance(durationMs);
    await nextTurn();
  };
  const read = async (url: string) => {
    const socket = await dial(url);
    const [chunks] = await Promise.all([socket.toArray(), once(socket, 'close')]);
    return chunks.join('');
  };
  return { proxy, lines, dial, pass, read };
}

test('a slow lookup does not use up the head start of the direct way', async (t) => {
  const { proxy, pass, read } = await setUp(t, (socket) => socket.end(GRANTED));
  const member = createServer((socket) => socket.end('direct'));
  const greeting = read(`http://slow.test:${await listen(t, member)}`);
  await pass(500);
  await pass(100);
  assert.equal(await greeting, 'direct');
  assert.equal(proxy.sockets.length, 0);
});

test('a lookup that hangs does not keep a member from its proxy', async (t) => {
  const { pass, read } = await setUp(t, (socket) => socket.end(`${GRANTED}tunnel`));
  const greeting = read('http://lost.test:2380');
  await pass(1000);
  await pass(400);
  assert.equal(await greeting, 'tunnel');
});

test('a tunnel that ends without a byte pauses the proxy', async (t) => {
  const { read, lines } = await setUp(t, (socket) => socket.end(GRANTED));
  assert.equal(await read(FAR), '');
  await assert.rejects(read(FAR), /no such host/);
  assert.deepEqual(lines, []);
});

test('a tunnel that stays silent pauses the proxy', async (t) => {
  const { dial, pass } = await setUp(t, (socket) => socket.write(GRANTED));
  await dial(FAR);
  await pass(1500);
  await assert.rejects(dial(FAR), /no such host/);
});

test('the log says once that a peer is reached through the proxy', async (t) => {
  const { proxy, read, lines } = await setUp(t, (socket) => socket.end(`${GRANTED}tunnel`));
  assert.deepEqual([await read(FAR), await read(FAR)], ['tunnel', 'tunnel']);
  assert.deepEqual(lines, [{ url: FAR, proxy: proxy.address }]);
});

test('a failed dial names the error of the proxy too, also in its pause', async (t) => {
  const { proxy, dial } = await setUp(t, (socket) => socket.end('HTTP/1.1 403 No\r\n\r\n'));
  const refusal = `the proxy ${proxy.address} does not connect to far.test:2380: it answers with status 403`;
  await assert.rejects(dial(FAR), { message: `no such host; ${refusal}` });
  await assert.rejects(dial(FAR), { message: `no such host; ${refusal}` });
  assert.equal(proxy.sockets.length, 1);
});

test('so does a dial that outlasts the pause, and its error keeps its class', async (t) => {
  const { dial, pass } = await setUp(t, () => {});
  const ending = new AbortController();
  const dialed = dial('http://lost.test:2380', ending);
  for (const durationMs of [1000, 400, 1500, 7000]) await pass(durationMs);
  ending.abort(new PeerRequestError('dial timeout'));
  await assert.rejects(dialed, PeerRequestError);
  await assert.rejects(dialed, { message: /^dial timeout; the proxy .*: i\/o timeout$/ });
});
