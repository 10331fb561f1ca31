/** A browser sends the client's certificate along with requests of any web page. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type ClientHttp2Session, connect, type SecureClientSessionOptions } from 'node:http2';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { WebSocket } from 'ws';
import { requireOpenssl, TestCa } from '../../support/certificates.js';
import { temporaryDirectory } from '../../support/directories.js';
import { startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';

interface Answer {
  readonly status: unknown;
  readonly token: string | undefined;
}

/** All requests use one connection, as a browser's do. */
async function ask(
  session: ClientHttp2Session,
  path: string,
  body: unknown,
  headers: Record<string, string> = {},
): Promise<Answer> {
  const stream = session.request({ ':method': 'POST', ':path': `/v3/${path}`, ...headers });
  stream.end(JSON.stringify(body));
  const [answer] = await once(stream, 'response');
  const { token } = (await json(stream)) as { token?: string };
  return { status: answer[':status'], token };
}

test('only pages that are trusted act as the user whom the certificate names', async (context) => {
  if (!requireOpenssl(context)) return;
  const authority = TestCa.create(context);
  const { certFile, keyFile } = authority.issue('root');
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const address = `127.0.0.1:${clientPort}`;
  const url = `https://${address}`;
  const flags = [
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    '--bcrypt-cost=4',
    `--cert-file=${certFile}`,
    `--key-file=${keyFile}`,
    '--client-cert-auth',
    `--trusted-ca-file=${authority.caFile}`,
  ];
  const options = {
    clientPort,
    peerPort,
    dataDirectory: join(temporaryDirectory(context), 'data'),
  };
  const [ca, cert, key] = [authority.caFile, certFile, keyFile].map((file) => readFileSync(file));
  const browser = { ca, cert, key, allowHTTP1: true } as SecureClientSessionOptions;
  const member = await startMember(context, { ...options, flags });
  const session = connect(url, browser);
  const statusFor = async (headers: Record<string, string>): Promise<unknown> =>
    (await ask(session, 'kv/range', { key: 'YQ==' }, headers)).status;
  const foreign = { origin: 'https://other.example' };
  const credentials = { name: 'root', password: 'pass' };
  await ask(session, 'auth/user/add', credentials);
  await ask(session, 'auth/user/grant', { user: 'root', role: 'root' });
  await ask(session, 'auth/enable', {});

  await context.test('programs and the own page are', async () => {
    assert.equal(await statusFor({}), 200);
    assert.equal(await statusFor({ origin: url, 'sec-fetch-site': 'same-origin' }), 200);
  });

  await context.test('pages of other sites are not', async () => {
    const origins = ['https://other.example', 'https://127.0.0.1', `http://${address}`, 'null'];
    for (const origin of origins) assert.equal(await statusFor({ origin }), 400, origin);
    for (const site of ['cross-site', 'same-site']) {
      assert.equal(await statusFor({ 'sec-fetch-site': site }), 400, site);
    }
  });

  await context.test('a token counts from anywhere', async () => {
    const { token = '' } = await ask(session, 'auth/authenticate', credentials, foreign);
    assert.equal(await statusFor({ ...foreign, authorization: token }), 200);
  });

  await context.test('the same holds for a WebSocket', async () => {
    const firstFrame = async (origin: string): Promise<string> => {
      const socket = new WebSocket(`wss://${address}/v3/watch`, { ca, cert, key, origin });
      await once(socket, 'open');
      socket.send('{"create_request":{"key":"YQ=="}}');
      const [frame] = await once(socket, 'message');
      socket.terminate();
      return String(frame);
    };
    assert.match(await firstFrame(foreign.origin), /"canceled":true/);
    assert.doesNotMatch(await firstFrame(url), /"canceled":true/);
  });

  await context.test('a page that --cors names is trusted', async (named) => {
    session.destroy();
    await member.kill();
    await startMember(named, {
      ...options,
      flags: [...flags, '--cors=https://named.example:8443'],
    });
    const next = connect(url, browser);
    named.after(() => next.destroy());
    const headers = { origin: 'https://named.example:8443', 'sec-fetch-site': 'cross-site' };
    assert.equal((await ask(next, 'kv/range', { key: 'YQ==' }, headers)).status, 200);
    assert.equal((await ask(next, 'kv/range', { key: 'YQ==' }, foreign)).status, 400);
  });
});
