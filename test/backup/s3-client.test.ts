/** The S3 storage without a network: the test gives the answers. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { S3Client } from '../../src/backup/storage/s3/client.js';
import { type HttpRequest, WholeBody } from '../../src/backup/storage/s3/http.js';
import { S3Storage } from '../../src/backup/storage/s3/s3-storage.js';
import { readS3Settings } from '../../src/backup/storage/s3/settings.js';
import { systemClock } from '../../src/base/clock.js';
import { NO_CREDENTIALS } from './s3-server.js';

const KEYS = { ...NO_CREDENTIALS, AWS_ACCESS_KEY_ID: 'somebody', AWS_SECRET_ACCESS_KEY: 'secret' };

async function storageWith(answer: (request: HttpRequest) => string, variables = {}) {
  const settings = await readS3Settings('s3://bucket', { ...KEYS, ...variables });
  const handle = async (request: HttpRequest) => {
    const body = new WholeBody(Buffer.from(answer(request)));
    return { response: { statusCode: 200, headers: { etag: '"1"' }, body } };
  };
  return new S3Storage(
    new S3Client(settings, { http: { handle, destroy() {} }, clock: systemClock }),
  );
}

function page(keys: string, token?: string): string {
  const objects = [...keys].map((key) => `<Contents><Key>${key}</Key></Contents>`).join('');
  const next = `<NextContinuationToken>${token ?? ''}</NextContinuationToken>`;
  const isTruncated = `<IsTruncated>${token !== undefined}</IsTruncated>`;
  return `<ListBucketResult>${isTruncated}${next}${objects}</ListBucketResult>`;
}

/** A service with these pages, whatever is asked. Each letter is a key. */
function withPages(...pages: string[]): Promise<S3Storage> {
  return storageWith(({ query }) => {
    const number = Number(query['continuation-token'] ?? 0);
    return page(pages[number] ?? '', number + 1 < pages.length ? `${number + 1}` : undefined);
  });
}

async function listed(storage: S3Storage, after = ''): Promise<string> {
  let names = '';
  for await (const name of storage.list('', after)) names += name;
  return names;
}

test('a bucket has its own host at Amazon, also in China, and a path at other services', async () => {
  const AWS_ENDPOINT_URL = 'https://s3.example.com';
  const addresses: string[] = [];
  for (const variables of [
    { AWS_REGION: 'eu-west-3' },
    { AWS_DEFAULT_REGION: 'cn-north-1' },
    { AWS_ENDPOINT_URL },
    { AWS_ENDPOINT_URL, AWS_S3_ADDRESSING_STYLE: 'virtual' },
  ]) {
    const storage = await storageWith(({ hostname, path }) => {
      addresses.push(hostname + path);
      return '';
    }, variables);
    await storage.remove(['a']);
  }
  assert.deepEqual(addresses, [
    'bucket.s3.eu-west-3.amazonaws.com/a',
    'bucket.s3.cn-north-1.amazonaws.com.cn/a',
    's3.example.com/bucket/a',
    'bucket.s3.example.com/a',
  ]);
});

test('a write has the one checksum that all services take', async () => {
  let checksums: string[][] = [];
  const storage = await storageWith(({ headers }) => {
    checksums = Object.entries(headers).filter(([name]) => /md5|checksum|trailer/i.test(name));
    return '';
  });
  await storage.write('a', [Buffer.from('a'), Buffer.from('bc')], 3);
  assert.deepEqual(checksums, [['content-md5', 'kAFQmDzST7DWlj99KOF/cg==']]);
});

test('listings are sorted and begin after a name, whatever the service does', async () => {
  assert.equal(await listed(await withPages('ab', '', 'cd', 'e'), 'b'), 'cde');
  assert.equal(await listed(await withPages('eb', 'da', 'c')), 'abcde');
  assert.equal(await listed(await withPages('ef', 'cd', 'ab')), 'abcdef');
});

test('disorder that shows too late fails one listing, and the next is sorted', async () => {
  const storage = await withPages('bc', 'de', 'a');
  await assert.rejects(listed(storage), /is not sorted/);
  assert.equal(await listed(storage), 'abcde');
});

test('a listing that does not advance, or ends too early, fails', async () => {
  let token = 0;
  for (const answer of [() => page('', 'same'), () => page('ab', `${token++}`)]) {
    await assert.rejects(listed(await storageWith(answer)), /does not advance/);
  }
  await assert.rejects(listed(await storageWith(() => page('ab', ''))), /no token for the rest/);
});

test('invalid settings are refused by name', async () => {
  for (const name of ['AWS_ENDPOINT_URL', 'AWS_S3_ADDRESSING_STYLE', 'AWS_CA_BUNDLE']) {
    const reading = readS3Settings('s3://bucket', { ...KEYS, [name]: 'nonsense' });
    await assert.rejects(reading, new RegExp(`BackupError: ${name}`));
  }
});
