/** Each source of credentials is a mock on loopback. A relay checks which session signs a call. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test, { type TestContext } from 'node:test';
import { HttpRequest } from '@smithy/core/protocols';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { listen, type Misbehaviour, s3Error, startRelay } from './s3-relay.js';
import { sdkAt, startS3Server } from './s3-server.js';
import { backupMetric, connect, etcdutlWith, untilSaved } from './saved.js';

type Variables = Record<string, string>;

const ROLE = 'arn:aws:iam::123456789012:role/backup';

/** Issues sessions of MinIO's own token service, of which only the newest are valid. */
class Sessions {
  readonly #valid = new Set<string>();
  readonly #endpoint: string;
  issued = 0;

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
  }

  async issue() {
    const { host, hostname, port } = new URL(this.#endpoint);
    const body = 'Action=AssumeRole&Version=2011-06-15';
    const request = new HttpRequest({
      method: 'POST',
      hostname,
      port: Number(port),
      body,
      headers: { host, 'content-type': 'application/x-www-form-urlencoded' },
    });
    const signer = await sdkAt(this.#endpoint).config.signer();
    const { headers } = await signer.sign(request, { signingService: 'sts' });
    const xml = await (await fetch(this.#endpoint, { method: 'POST', headers, body })).text();
    const field = (name: string): string =>
      new RegExp(`<${name}>(.*?)<`).exec(xml)?.[1] ?? assert.fail(xml);
    this.#valid.add(field('SessionToken'));
    this.issued++;
    return {
      AccessKeyId: field('AccessKeyId'),
      SecretAccessKey: field('SecretAccessKey'),
      Token: field('SessionToken'),
      Expiration: field('Expiration'),
    };
  }

  expire(): void {
    this.#valid.clear();
  }

  readonly check: Misbehaviour = ({ headers }) =>
    this.#valid.has(String(headers['x-amz-security-token']))
      ? undefined
      : s3Error(400, 'ExpiredToken');
}

function writeTemporary(t: TestContext, content: string): string {
  const path = join(temporaryDirectory(t), 'file');
  writeFileSync(path, content);
  return path;
}

/** Starts a server that answers with what `answer` gives for path, authorization and body. */
async function startMock(t: TestContext, answer: (request: string) => Promise<string | undefined>) {
  const server = createServer(async (request, response) => {
    const body = await answer(
      `${request.url} ${request.headers.authorization} ${await text(request)}`,
    );
    response.writeHead(body === undefined ? 403 : 200).end(body);
  });
  return `http://127.0.0.1:${await listen(t, server)}`;
}

function startTokenService(t: TestContext, sessions: Sessions, action: string, proof: string) {
  return startMock(t, async (request) => {
    if (!request.includes(`Action=${action}&`) || !request.includes(proof)) return undefined;
    const { Token: SessionToken, ...rest } = await sessions.issue();
    const fields = Object.entries({ ...rest, SessionToken }).map(
      ([name, value]) => `<${name}>${value}</${name}>`,
    );
    const result = `<${action}Result><Credentials>${fields.join('')}</Credentials></${action}Result>`;
    return `<${action}Response>${result}</${action}Response>`;
  });
}

const SOURCES: Record<string, (t: TestContext, sessions: Sessions) => Promise<Variables>> = {
  'a profile that assumes a role': async (t, sessions) => ({
    AWS_ENDPOINT_URL_STS: await startTokenService(
      t,
      sessions,
      'AssumeRole',
      'Credential=ofprofile/',
    ),
    AWS_PROFILE: 'backup',
    AWS_CONFIG_FILE: writeTemporary(t, `[profile backup]\nrole_arn=${ROLE}\nsource_profile=keys\n`),
    AWS_SHARED_CREDENTIALS_FILE: writeTemporary(
      t,
      '[keys]\naws_access_key_id=ofprofile\naws_secret_access_key=secret\n',
    ),
  }),
  'a web identity': async (t, sessions) => ({
    AWS_ENDPOINT_URL_STS: await startTokenService(
      t,
      sessions,
      'AssumeRoleWithWebIdentity',
      'ofpod',
    ),
    AWS_WEB_IDENTITY_TOKEN_FILE: writeTemporary(t, 'ofpod'),
    AWS_ROLE_ARN: ROLE,
  }),
  'a container': async (t, sessions) => ({
    AWS_CONTAINER_AUTHORIZATION_TOKEN: 'ofcontainer',
    AWS_CONTAINER_CREDENTIALS_FULL_URI: await startMock(t, async (request) =>
      request.includes('ofcontainer') ? JSON.stringify(await sessions.issue()) : undefined,
    ),
  }),
  'an instance': async (t, sessions) => ({
    AWS_EC2_METADATA_DISABLED: 'false',
    AWS_EC2_METADATA_SERVICE_ENDPOINT: await startMock(t, async (request) =>
      request.includes('/role ')
        ? JSON.stringify({ Code: 'Success', ...(await sessions.issue()) })
        : 'role',
    ),
  }),
};

test('credentials are renewed when their token expires', { concurrency: 2 }, async (t) => {
  const direct = await startS3Server(t);
  if (direct === undefined) return;
  const tests = Object.entries(SOURCES).map(([name, source]) =>
    t.test(`those of ${name}`, async (t) => {
      const sessions = new Sessions(direct.AWS_ENDPOINT_URL ?? '');
      const relay = await startRelay(t, direct);
      relay.misbehave = sessions.check;
      const { AWS_ACCESS_KEY_ID: _, AWS_SECRET_ACCESS_KEY: __, ...withoutKeys } = relay.variables;
      const environment = { ...withoutKeys, ...(await source(t, sessions)) };
      const url = `s3://backups/${name}`;
      const member = await startMember(t, { environment, flags: [`--backup-url=${url}`] });
      const client = connect(t, member);
      await untilSaved(url, await client.put('a', 'b'), undefined, direct);
      const { issued } = sessions;
      sessions.expire();
      await untilSaved(url, await client.put('c', 'd'), undefined, direct);
      assert.ok(sessions.issued > issued);
      assert.equal(await backupMetric(member, 'failures_total'), 0);
      assert.doesNotMatch(member.output, /^[^{]/m, 'the SDK writes into the log');
      const { stdout, stderr } = await etcdutlWith(environment, 'backup', 'verify', url);
      assert.match(stdout, /the backup is whole/, stderr);
    }),
  );
  await Promise.all(tests);
});
