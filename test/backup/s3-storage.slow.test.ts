import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type TestContext } from 'node:test';
import { BackupError, type BackupStorage, openStorage } from '../../src/backup/index.js';
import { NO_CREDENTIALS, startS3Server } from './s3-server.js';

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

const read = async (storage: BackupStorage, name: string): Promise<Buffer> =>
  Buffer.concat(await collect(storage.read(name)));

test('files in a bucket are written, listed, read and removed', async (context) => {
  const variables = await startS3Server(context);
  if (variables === undefined) return;
  const storage = await openStorage('s3://backups/a directory/&more', variables);
  assert.deepEqual(await collect(storage.list('')), []);
  for (const name of ['c/1/a', 'c/2/b', 'c/2/c', 'd/1/a']) {
    await storage.write(name, [Buffer.from('in '), Buffer.from(name)], 3 + name.length);
  }
  assert.deepEqual(await collect(storage.list('')), ['c/1/a', 'c/2/b', 'c/2/c', 'd/1/a']);
  assert.deepEqual(await collect(storage.list('c', 'c/2/b')), ['c/2/c']);
  assert.equal((await read(storage, 'c/2/b')).toString(), 'in c/2/b');
  await storage.remove(['c/1/a', 'c/2/b', 'c/0/never']);
  assert.deepEqual(await collect(storage.list('c')), ['c/2/c']);
  await assert.rejects(read(storage, 'c/1/a'), /c\/1\/a is missing/);
});

test('a large file goes in parts, and appears when it is whole', async (context) => {
  const variables = await startS3Server(context);
  if (variables === undefined) return;
  const storage = await openStorage('s3://backups', variables);
  const blocks = Array.from({ length: 40 }, () => randomBytes(1_000_000));
  await storage.write('large', blocks, 40_000_000);
  assert.ok((await read(storage, 'large')).equals(Buffer.concat(blocks)));
  async function* failing(): AsyncGenerator<Buffer> {
    yield* blocks;
    throw new Error('no more');
  }
  await assert.rejects(storage.write('half', failing(), 80_000_000), /no more/);
  assert.deepEqual(await collect(storage.list('')), ['large']);
});

/** Opens a storage at an HTTP server of the test. */
async function storageAt(context: TestContext, listener: RequestListener): Promise<BackupStorage> {
  const server = createServer(listener);
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  context.after(() => server.close());
  return openStorage('s3://backups', {
    ...NO_CREDENTIALS,
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: 'somebody',
    AWS_SECRET_ACCESS_KEY: 'secret',
  });
}

test('an upload in parts goes on after the service was away for some seconds', async (context) => {
  const content = randomBytes(20_000_000);
  const parts: Buffer[] = [];
  let refusals = 5;
  const storage = await storageAt(context, async (request, response) => {
    const body = Buffer.concat(await collect<Buffer>(request));
    const isPart = request.method === 'PUT';
    if (isPart && parts.length === 1 && refusals-- > 0) {
      response.writeHead(503).end();
      return;
    }
    if (isPart) parts.push(body);
    if (request.method === 'HEAD') response.setHeader('content-length', content.length);
    response.setHeader('etag', '"1"');
    response.end(request.method === 'POST' ? '<Result><UploadId>1</UploadId></Result>' : '');
  });
  await storage.write('large', [content], content.length);
  assert.equal(parts.length, 2);
  assert.ok(Buffer.concat(parts).equals(content));
});

test('an answer that ends in the middle is asked for again', async (context) => {
  const content = randomBytes(100_000);
  let calls = 0;
  const storage = await storageAt(context, (_, response) => {
    calls++;
    response.writeHead(206, {
      'content-length': content.length,
      'content-range': `bytes 0-99999/${content.length}`,
    });
    if (calls > 1) response.end(content);
    else response.write(content.subarray(0, 50_000), () => response.destroy());
  });
  assert.ok((await read(storage, 'file')).equals(content));
  assert.equal(calls, 2);
});

test('credentials in a URL are refused, and not repeated', async () => {
  const error = await openStorage('s3://somebody:secret@backups', NO_CREDENTIALS).catch(String);
  assert.match(String(error), /credentials belong in AWS_ACCESS_KEY_ID/);
  assert.doesNotMatch(String(error), /somebody|:secret/);
});

test('a bucket without credentials is refused with the names of the variables', async () => {
  const opening = openStorage('s3://backups', NO_CREDENTIALS);
  await assert.rejects(opening, BackupError);
  await assert.rejects(opening, /AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY/);
});
