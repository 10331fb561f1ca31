import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, type TestContext, test } from 'node:test';
import { readSocket } from '../../src/base/socket-input.js';
import { until } from '../support/wait.js';

async function socketPair(t: TestContext): Promise<{ sender: Socket; receiver: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const sender = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [receiver] = await once(server, 'connection');
  t.after(() => {
    for (const socket of [sender, receiver]) socket.destroy();
    server.close();
  });
  return { sender, receiver };
}

const READERS = {
  readSocket,
  'its twin, a listener': (socket: Socket, take: (bytes: Buffer) => void) =>
    socket.on('data', take),
};

for (const [name, read] of Object.entries(READERS)) {
  describe(name, { timeout: 30_000 }, () => {
    test('gives what was put back, then all input in order through pauses, then the end', async (t) => {
      const { sender, receiver } = await socketPair(t);
      const sent = randomBytes(8 << 20);
      const chunks: Buffer[] = [];
      receiver.unshift(sent.subarray(0, 10));
      read(receiver, (bytes) => {
        assert.equal(receiver.isPaused(), false);
        if (chunks.push(bytes) % 5 > 0) return;
        receiver.pause();
        setTimeout(() => receiver.resume(), chunks.length % 3);
      });
      sender.end(sent.subarray(10));
      await once(receiver, 'end');
      assert.ok(Buffer.concat(chunks).equals(sent));
    });

    test('holds the sender back during a pause', async (t) => {
      const { sender, receiver } = await socketPair(t);
      let takenBytes = 0;
      read(receiver, (bytes) => {
        if (takenBytes === 0) receiver.pause();
        takenBytes += bytes.length;
      });
      sender.write(Buffer.alloc(32 << 20));
      await until(() => receiver.readableLength >= receiver.readableHighWaterMark);
      const { bytesRead } = receiver;
      for (let turn = 0; turn < 100; turn++) await new Promise(setImmediate);
      assert.equal(receiver.bytesRead, bytesRead);
      receiver.resume();
      await until(() => takenBytes === 32 << 20);
    });
  });
}

test('input of a flowing socket skips the stream, unless somebody else listens', async (t) => {
  const { sender, receiver } = await socketPair(t);
  const push = t.mock.method(receiver, 'push');
  let text = '';
  readSocket(receiver, (bytes) => {
    text += bytes;
  });
  sender.write('a');
  await until(() => text === 'a');
  assert.equal(push.mock.callCount(), 0);
  sender.write('b');
  assert.equal(String(await once(receiver, 'data')), 'b');
  assert.equal(text, 'ab');
});
