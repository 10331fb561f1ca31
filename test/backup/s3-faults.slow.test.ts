/** A real member and `etcdutl`, with MinIO behind a relay that misbehaves. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect as connectSocket } from 'node:net';
import { pipeline } from 'node:stream';
import test, { type TestContext } from 'node:test';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { preloading, startMember } from '../support/member.js';
import { UNLESS_FULL } from '../support/size.js';
import { type Answer, listen, type Misbehaviour, s3Error, startRelay } from './s3-relay.js';
import { sdkAt, startS3Server } from './s3-server.js';
import { backupMetric, connect, etcdutlWith, untilHealth, untilSaved } from './saved.js';

type Variables = Record<string, string>;

/** Those of the machine, which would come first. */
const NO_PROXIES = { https_proxy: '', no_proxy: '', NO_PROXY: '' };

const LOGIN_PAGE: Answer = {
  status: 200,
  headers: { 'content-type': 'text/html', etag: '"1"' },
  body: '<!DOCTYPE html><html>Please log in</html>',
};
const LOGIN_REDIRECT: Answer = { status: 303, headers: { location: '/login?secret=1' } };
const PASSING_ERRORS = [
  s3Error(429, 'TooManyRequests'),
  s3Error(408, 'Timeout'),
  s3Error(400, 'RequestTimeout'),
  s3Error(200, 'InternalError'),
];

/** Lists backwards, ignores `start-after`, and ends with an empty token. */
const listsBadly: Misbehaviour = async ({ url, forward }) => {
  if (!url.searchParams.has('list-type')) return undefined;
  const answer = await forward();
  const text = String(answer.body);
  const objects = text.match(/<Contents>.*?<\/Contents>/g) ?? [];
  const earlier = `<Contents><Key>${url.searchParams.get('start-after') ?? ''}</Key></Contents>`;
  const rest = `${earlier}${objects.reverse().join('')}<NextContinuationToken></NextContinuationToken>`;
  const body = text.replace(/(?:<Contents>.*<\/Contents>)?(?=<\/ListBucketResult>)/, rest);
  return { ...answer, body };
};

/** Gives these answers to the first calls that match, and then `SlowDown` for a second. */
function failsAtFirst(answers: readonly Answer[], pattern: RegExp): Misbehaviour {
  const left = [...answers];
  let slowUntilMs: number | undefined;
  return ({ method, url }) => {
    if (!pattern.test(`${method} ${url}`)) return undefined;
    if (left.length > 0) return left.shift();
    slowUntilMs ??= performance.now() + 1000;
    return performance.now() < slowUntilMs ? s3Error(503, 'SlowDown') : undefined;
  };
}

/** A proxy that leads to one port of this machine, and counts its tunnels. */
async function startProxy(t: TestContext, port: number) {
  const proxy = { url: '', tunnels: 0 };
  const server = createServer().on('connect', (_, client) => {
    proxy.tunnels++;
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(client, connectSocket(port, '127.0.0.1'), client, () => {});
  });
  proxy.url = `http://127.0.0.1:${await listen(t, server)}`;
  return proxy;
}

test('a backup in a bucket', { concurrency: 3 }, async (t) => {
  const direct = await startS3Server(t);
  if (direct === undefined) return;
  const start = (t: TestContext, url: string, environment: Variables) =>
    startMember(t, { environment, flags: [`--backup-url=${url}`] });
  const assertRestores = async (url: string, revision: number, variables: Variables) => {
    await untilSaved(url, revision, undefined, direct);
    const { stdout, stderr } = await etcdutlWith(variables, 'backup', 'verify', url, '--restore');
    assert.match(
      stdout,
      new RegExp(`restored revision ${revision},.*the backup is whole`, 's'),
      stderr,
    );
  };
  /** Without a failure that the member reports. */
  const assertWorks = async (t: TestContext, url: string, variables: Variables) => {
    const member = await start(t, url, variables);
    await assertRestores(url, await connect(t, member).put('a', 'b'), variables);
    assert.equal(await backupMetric(member, 'failures_total'), 0);
    return member;
  };

  await Promise.all([
    t.test('a PUT that is never answered is sent again', { skip: UNLESS_FULL }, async (t) => {
      const relay = await startRelay(t, direct);
      let puts = 0;
      relay.misbehave = ({ method }) => (method === 'PUT' && puts++ === 0 ? 'hang' : undefined);
      await assertWorks(t, 's3://backups/hang', relay.variables);
    }),

    t.test('a login page, or a redirect to one, is not taken for a stored file', async (t) => {
      const relay = await startRelay(t, direct);
      const url = 's3://backups/login';
      relay.misbehave = ({ method }) => (method === 'PUT' ? LOGIN_PAGE : undefined);
      const member = await start(t, url, relay.variables);
      const revision = await connect(t, member).put('a', 'b');
      await untilHealth(member, /backup warning: .*PutObject .*not S3's: 200 with a web page/);
      relay.misbehave = () => LOGIN_REDIRECT;
      const { stderr } = await etcdutlWith(relay.variables, 'backup', 'list', url);
      assert.match(stderr, /not S3's: 303, a redirect to \/login\n/);
      assert.equal(await backupMetric(member, 'written_bytes_total'), 0);
      relay.misbehave = undefined;
      await assertRestores(url, revision, relay.variables);
    }),

    t.test(
      'a base in parts and its restore outlast passing errors, and a cut answer',
      { skip: UNLESS_FULL },
      async (t) => {
        const relay = await startRelay(t, direct);
        const url = 's3://backups/parts';
        const filled = await startMember(t);
        const client = connect(t, filled);
        for (let key = 0; key < 17; key++)
          await client.put(`${key}`, randomBytes(500_000).toString('hex'));
        await filled.stop();
        const cut = { status: 200, body: '<CompleteMultipartUploadResult><ETag>"1"</ETag>' };
        const faults = [
          failsAtFirst(PASSING_ERRORS, /^PUT .*partNumber=2/),
          failsAtFirst([cut, s3Error(200, 'InternalError')], /^POST .*uploadId=/),
        ];
        let uploads = 0;
        relay.misbehave = (call) => {
          if (call.url.searchParams.has('uploads')) uploads++;
          return faults[0]?.(call) ?? faults[1]?.(call);
        };
        const member = await startMember(t, {
          dataDirectory: filled.dataDirectory,
          environment: relay.variables,
          flags: [`--backup-url=${url}`],
        });
        const revision = await connect(t, member).put('a', 'b');
        await untilSaved(url, revision, undefined, direct);
        await member.kill();
        assert.equal(uploads, 1);
        relay.misbehave = failsAtFirst(PASSING_ERRORS, /^GET .*snapshot-/);
        await assertRestores(url, revision, relay.variables);
      },
    ),

    t.test(
      'a listing may be unsorted, ignore start-after, and end with an empty token',
      async (t) => {
        const relay = await startRelay(t, direct);
        relay.misbehave = listsBadly;
        const member = await assertWorks(t, 's3://backups/lists', relay.variables);
        await member.stop();
        await member.start();
        await assertRestores(
          's3://backups/lists',
          await connect(t, member).put('c', 'd'),
          relay.variables,
        );
        assert.doesNotMatch(member.output, /"(?:warn|error)".*backup/);
      },
    ),

    t.test('a bucket may have Object Lock, and a prefix " and %', async (t) => {
      const sdk = sdkAt(direct.AWS_ENDPOINT_URL ?? '');
      await sdk.createBucket({ Bucket: 'locked', ObjectLockEnabledForBucket: true });
      const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 1 } } as const;
      const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule } as const;
      await sdk.putObjectLockConfiguration({ Bucket: 'locked', ObjectLockConfiguration });
      await assertWorks(t, 's3://locked/"100%"', direct);
      const { Contents = [] } = await sdk.listObjectsV2({ Bucket: 'locked' });
      assert.match(Contents[0]?.Key ?? '', /^"100%"\//);
    }),

    t.test('a private authority and a proxy are used', async (t) => {
      if (!requireOpenssl(t)) return;
      const authority = TestCa.create(t);
      const { certFile, keyFile } = authority.issue('s3', {
        names: ['IP:127.0.0.1', 'DNS:s3.corp.test'],
      });
      const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
      const { variables } = await startRelay(t, direct, tls);
      const url = 's3://backups/private';
      const { stderr } = await etcdutlWith(variables, 'backup', 'list', url);
      assert.match(stderr, /certificate.*; name its CA in AWS_CA_BUNDLE/);
      const trusting = { ...variables, AWS_CA_BUNDLE: authority.caFile };
      const proxy = await startProxy(t, Number(new URL(variables.AWS_ENDPOINT_URL ?? '').port));
      // This machine is never reached through a proxy, so it gets another name.
      const proxied = {
        ...trusting,
        ...NO_PROXIES,
        ...preloading(
          'import dns from "node:dns"; const { lookup } = dns; dns.lookup = (_, ...rest) => lookup("127.0.0.1", ...rest)',
        ),
        AWS_ENDPOINT_URL: variables.AWS_ENDPOINT_URL?.replace('127.0.0.1', 's3.corp.test') ?? '',
        HTTPS_PROXY: proxy.url,
      };
      const past = await etcdutlWith({ ...proxied, NO_PROXY: 'corp.test' }, 'backup', 'list', url);
      assert.deepEqual([past.exitCode, proxy.tunnels], [0, 0]);
      await assertWorks(t, url, proxied);
      assert.ok(proxy.tunnels > 0);
    }),

    t.test('the region of the bucket is named', async (t) => {
      const relay = await startRelay(t, direct);
      const moved = s3Error(301, 'PermanentRedirect');
      const member = await start(t, 's3://backups/region', relay.variables);
      relay.misbehave = () => ({ ...moved, headers: { 'x-amz-bucket-region': 'eu-west-3' } });
      await untilHealth(member, /301 PermanentRedirect.*set AWS_REGION=eu-west-3/);
      relay.misbehave = () =>
        s3Error(400, 'AuthorizationHeaderMalformed', '<Region>sa-east-1</Region>');
      const { stderr } = await etcdutlWith(relay.variables, 'backup', 'list', 's3://backups');
      assert.match(stderr, /another region: set AWS_REGION=sa-east-1/);
    }),
  ]);
});
