import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type TestContext } from 'node:test';
import { BackupError, openPlace, type Place } from '../../src/backup/index.js';
import { startS3Server } from './s3-server.js';

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

const read = async (place: Place, name: string): Promise<Buffer> =>
  Buffer.concat(await collect(place.read(name)));

test('files in a bucket are written, listed, read and removed', async (context) => {
  const variables = await startS3Server(context);
  if (variables === undefined) return;
  const place = await openPlace('s3://backups/a folder/&more', variables);
  assert.deepEqual(await collect(place.list('')), []);
  for (const name of ['c/1/a', 'c/2/b', 'c/2/c', 'd/1/a']) {
    await place.write(name, [Buffer.from('in '), Buffer.from(name)], 3 + name.length);
  }
  assert.deepEqual(await collect(place.list('')), ['c/1/a', 'c/2/b', 'c/2/c', 'd/1/a']);
  assert.deepEqual(await collect(place.list('c', 'c/2/b')), ['c/2/c']);
  assert.equal((await read(place, 'c/2/b')).toString(), 'in c/2/b');
  await place.remove(['c/1/a', 'c/2/b', 'c/0/never']);
  assert.deepEqual(await collect(place.list('c')), ['c/2/c']);
  await assert.rejects(read(place, 'c/1/a'), /answered 404 NoSuchKey/);
});

test('a large file goes in parts, and appears when it is whole', async (context) => {
  const variables = await startS3Server(context);
  if (variables === undefined) return;
  const place = await openPlace('s3://backups', variables);
  const blocks = Array.from({ length: 40 }, () => randomBytes(1_000_000));
  await place.write('large', blocks, 40_000_000);
  assert.ok((await read(place, 'large')).equals(Buffer.concat(blocks)));
  async function* failing(): AsyncGenerator<Buffer> {
    yield* blocks;
    throw new Error('no more');
  }
  await assert.rejects(place.write('half', failing(), 80_000_000), /no more/);
  assert.deepEqual(await collect(place.list('')), ['large']);
});

/** Opens a place at an HTTP server of the test. */
async function placeAt(context: TestContext, listener: RequestListener): Promise<Place> {
  const server = createServer(listener);
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  context.after(() => server.close());
  return openPlace('s3://backups', {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    ...{ AWS_ACCESS_KEY_ID: 'somebody', AWS_SECRET_ACCESS_KEY: 'secret' },
  });
}

test('an upload in parts goes on after the service was away for some seconds', async (context) => {
  const content = randomBytes(20_000_000);
  const parts: Buffer[] = [];
  let refusals = 5;
  const place = await placeAt(context, async (request, response) => {
    const body = Buffer.concat(await collect<Buffer>(request));
    const isPart = request.method === 'PUT';
    if (isPart && parts.length === 1 && refusals-- > 0) {
      response.writeHead(503).end();
      return;
    }
    if (isPart) parts.push(body);
    response.end('<UploadId>1</UploadId>');
  });
  await place.write('large', [content], content.length);
  assert.equal(parts.length, 2);
  assert.ok(Buffer.concat(parts).equals(content));
});

test('an answer that ends in the middle is asked for again', async (context) => {
  const content = randomBytes(100_000);
  let calls = 0;
  const place = await placeAt(context, (_, response) => {
    calls++;
    response.writeHead(206, {
      ...{ 'content-length': content.length, 'content-range': `bytes 0-99999/${content.length}` },
    });
    if (calls > 1) response.end(content);
    else response.write(content.subarray(0, 50_000), () => response.destroy());
  });
  assert.ok((await read(place, 'file')).equals(content));
  assert.equal(calls, 2);
});

test('credentials in a URL are refused, and not repeated', async () => {
  const error = await openPlace('s3://somebody:secret@backups', {}).catch(String);
  assert.match(String(error), /credentials belong in AWS_ACCESS_KEY_ID/);
  assert.doesNotMatch(String(error), /somebody|:secret/);
});

test('a bucket without credentials is refused with the names of the variables', async () => {
  const opening = openPlace('s3://backups', {});
  await assert.rejects(opening, BackupError);
  await assert.rejects(opening, /AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY/);
});
