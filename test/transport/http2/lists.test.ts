import assert from 'node:assert/strict';
import test, { type TestContext } from 'node:test';
import { ErrorCode, FrameType } from '../../../src/transport/http2/protocol.js';
import { message, RawClient, requestWith, setting, uint32 } from './raw-client.js';
import { type ServiceOptions, serveHttp2 } from './service.js';

const call = (method: string, more = {}) =>
  requestWith({ ':path': `/test.Echo/${method}`, ...more });

async function open(t: TestContext, limits: ServiceOptions['limits'] = {}) {
  const { port } = await serveHttp2(t, { limits });
  const client = await RawClient.open(port, setting(4, 50_000));
  client.send(FrameType.windowUpdate, 0, 0, uint32(10_000_000));
  t.after(() => client.close());
  return client;
}

async function endOf(client: RawClient, id: number) {
  const { fields, resetCode } = await client.reply(id);
  return fields['grpc-status'] ?? `reset ${resetCode}`;
}

test('a list that fails after a part was sent ends with Unavailable in its trailers', async (t) => {
  const client = await open(t);
  client.call(1, '40000 20000', call('List'));
  assert.equal(await endOf(client, 1), '14');
  assert.ok((await client.reply(1)).body.length > 0);
  client.call(3, '40000 20000', call('List', { 'grpc-encoding': 'gzip' }));
  assert.equal(await endOf(client, 3), '14');
  await client.sync();
  assert.ok(!client.received.some(({ type }) => type === FrameType.rstStream));
});

test('input beyond the memory limit refuses only a stream that no handler has heard of', async (t) => {
  const client = await open(t, { maxPartialMessageBytes: 10_000 });
  const tooMuch = message(Buffer.alloc(100_000)).subarray(0, 15_000);
  const ends: string[] = [];
  for (const [index, method] of ['Chat', 'Open', 'Late'].entries()) {
    const id = 2 * index + 1;
    client.headers(id, call(method));
    client.data(id, message('first'), 0);
    client.data(id, tooMuch, 0);
    ends.push(await endOf(client, id));
  }
  client.headers(7, call('Chat'));
  client.data(7, tooMuch, 0);
  ends.push(await endOf(client, 7));
  assert.deepEqual(ends, ['14', '14', '14', `reset ${ErrorCode.refusedStream}`]);
});

test('a list counts against the memory limits only with what is not on disk', async (t) => {
  const client = await open(t, { maxMemoryBytes: 1_000_000, maxQueuedResponseBytes: 1_000_000 });
  for (const id of [1, 3]) client.call(id, '100000000', call('List'));
  await client.sync();
  client.call(5, '40000', call('Large'));
  assert.equal(await endOf(client, 5), '0');
  // Lists that end early take their share back, and no more.
  for (const id of [1, 3]) client.send(FrameType.rstStream, 0, id, uint32(ErrorCode.cancel));
  client.call(7, '3000000', call('Large'));
  await client.sync();
  client.call(9, '1', call('Large'));
  assert.equal(await endOf(client, 9), `reset ${ErrorCode.refusedStream}`);
});

test('a list whose compressed form might not fit into memory is sent as it is', async (t) => {
  const client = await open(t, { maxMemoryBytes: 100_000 });
  const formats: (number | undefined)[] = [];
  for (const [index, size] of ['20000', '40000'].entries()) {
    client.call(2 * index + 1, size, call('List', { 'grpc-encoding': 'gzip' }));
    formats.push((await client.reply(2 * index + 1)).body[0]);
  }
  assert.deepEqual(formats, [1, 0]);
});
