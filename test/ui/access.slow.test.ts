/** What others could try with the web UI's listener: none of it may work. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type IncomingHttpHeaders, request } from 'node:http';
import { request as secureRequest } from 'node:https';
import test from 'node:test';
import { startServer } from 'kvorum';
import { loadConfig } from '../../src/config/index.js';
import { dangerOfWebUi, needsNoLogin } from '../../src/embed/web-ui.js';
import { GATEWAY_ROUTES } from '../../src/http/gateway/routes.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { PLAIN } from '../transport/tls-server.js';
import { startWithPage } from './served-page.js';

interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** A request as a browser sends it; `fetch` would not let us choose these headers. */
function ask(
  url: string,
  {
    headers = {},
    method = 'GET',
    body = '',
  }: { headers?: object; method?: string; body?: string } = {},
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const send = url.startsWith('https:') ? secureRequest : request;
    const options = { method, headers: { ...headers }, rejectUnauthorized: false };
    const sent = send(url, options, async (response) => {
      let text = '';
      for await (const chunk of response) text += chunk;
      resolve({ status: response.statusCode ?? 0, headers: response.headers, text });
    });
    sent.on('error', reject);
    sent.end(body);
  });
}

/** What may be called; all else that the gateway has, and what it will have, is refused. */
const READING = [
  'auth/authenticate',
  'auth/role/get',
  'auth/role/list',
  'auth/status',
  'auth/user/get',
  'auth/user/list',
  'cluster/member/list',
  'kv/lease/leases',
  'kv/lease/timetolive',
  'kv/range',
  'kvorum/browse',
  'kvorum/findings',
  'kvorum/history',
  'kvorum/revision-at',
  'kvorum/revisions',
  'kvorum/search',
  'kvorum/usage',
  'lease/leases',
  'lease/timetolive',
  'maintenance/status',
  'watch',
];

test('the listener of the web UI answers its own page, and changes nothing', async (t) => {
  const { member, page } = await startWithPage(t);
  const { host } = new URL(page);
  const range = { method: 'POST', body: '{"key":"AA==","range_end":"AA=="}' };
  const statusFor = async (headers: object): Promise<number> =>
    (await ask(`${page}/v3/kv/range`, { ...range, headers })).status;

  await t.test('no method that writes is there', async () => {
    const found: string[] = [];
    for (const route of Object.keys(GATEWAY_ROUTES)) {
      // The gateway takes nothing but POST; what is not there says so first.
      const { status } = await ask(`${page}/v3/${route}`);
      if (status !== 404) found.push(route);
    }
    assert.deepEqual(found.sort(), READING);
    assert.equal((await ask(`${page}/v3beta/kv/put`, { method: 'POST', body: '{}' })).status, 405);
    assert.equal((await ask(`${page}/ui`, { method: 'PUT' })).status, 405);
  });

  await t.test('a host name that somebody else has led here is refused', async () => {
    assert.equal(await statusFor({ host }), 200);
    assert.equal(await statusFor({ host: 'localhost:2382' }), 200);
    assert.equal(await statusFor({ host: 'evil.example' }), 421);
    assert.equal(await statusFor({ host: '127.0.0.1.evil.example:2382' }), 421);
    const { status } = await ask(`${page}/ui`, { headers: { host: 'evil.example' } });
    assert.equal(status, 421);
  });

  await t.test('requests with unknown host names cannot fill the log', async () => {
    for (let count = 0; count < 100; count++) await statusFor({ host: 'evil.example' });
    const lines = member.output.split('\n').filter((line) => line.includes('unknown host name'));
    assert.ok(lines.length < 50, `${lines.length} lines`);
  });

  await t.test('pages of other sites cannot ask in the name of who looks at them', async () => {
    assert.equal(await statusFor({ origin: page, 'sec-fetch-site': 'same-origin' }), 200);
    assert.equal(await statusFor({ origin: 'https://evil.example' }), 403);
    assert.equal(await statusFor({ origin: 'null' }), 403);
    // Another port of this machine is another site.
    assert.equal(await statusFor({ origin: 'http://127.0.0.1:1', host }), 403);
    assert.equal(await statusFor({ 'sec-fetch-site': 'cross-site' }), 403);
    const metrics = { headers: { 'sec-fetch-site': 'cross-site' } };
    assert.equal((await ask(`${page}/metrics`, metrics)).status, 403);
    const preflight = { origin: 'https://evil.example', 'access-control-request-method': 'POST' };
    const { headers } = await ask(`${page}/v3/kv/range`, { method: 'OPTIONS', headers: preflight });
    assert.equal(headers['access-control-allow-origin'], undefined);
  });

  await t.test(
    'only the files of the web UI are served, and they may load nothing else',
    async () => {
      const { status, headers, text } = await ask(`${page}/ui`);
      assert.equal(status, 200);
      assert.match(
        String(headers['content-security-policy']),
        /^default-src 'none'; script-src 'self';/,
      );
      assert.doesNotMatch(text, /https?:|<script>|style=/);
      assert.equal((await ask(page)).headers.location, '/ui');
      for (const path of [
        '/ui/../package.json',
        '/ui/%2e%2e/package.json',
        '/ui/constructor',
        '/uix',
      ]) {
        assert.equal((await ask(page + path)).status, 404, path);
      }
      let size = 0;
      for (const path of ['/ui', '/ui/page.js', '/ui/page.css', '/ui/icon.svg']) {
        const answer = await ask(page + path, { headers: { 'accept-encoding': 'gzip' } });
        size += Number(answer.headers['content-length']);
        const again = { headers: { 'if-none-match': answer.headers.etag } };
        assert.equal((await ask(page + path, again)).status, 304);
      }
      assert.ok(size < 200_000, `the web UI has ${size} bytes`);
    },
  );
});

test('--ui alone serves this machine, with TLS where clients have it', async (t) => {
  const urlsFor = async (...flags: string[]): Promise<string[]> => {
    const request = await loadConfig(['--ui', ...flags], {});
    return request.action === 'start' ? request.config.listenUiUrls.map(({ text }) => text) : [];
  };
  assert.deepEqual(await urlsFor(), ['http://localhost:2382']);
  assert.deepEqual(await urlsFor('--auto-tls'), ['https://localhost:2382']);
  const [port] = await freePorts(1);
  const page = `https://127.0.0.1:${port}`;
  await startMember(t, { flags: ['--auto-tls', `--listen-ui-urls=${page}`] });
  const range = { method: 'POST', body: '{"key":"AA=="}', headers: { origin: page } };
  assert.equal((await ask(`${page}/v3/kv/range`, range)).status, 200);
});

test('who serves the web UI to a network without TLS is told what that means', () => {
  const served = { address: '0.0.0.0:2382', isUnix: false, isSecure: false };
  assert.match(dangerOfWebUi(served, true) ?? '', /passwords .* unencrypted/);
  assert.equal(dangerOfWebUi({ ...served, isSecure: true }, true), undefined);
  for (const address of ['127.0.0.1:2382', '[::1]:2382']) {
    assert.equal(dangerOfWebUi({ ...served, address }, true), undefined);
  }
});

test('other machines need a login, unless a certificate or the client port gives them as much', () => {
  const at = (address: string) => [{ address, isUnix: false, isSecure: false }];
  assert.ok(!needsNoLogin(at('127.0.0.1:2379'), PLAIN));
  assert.ok(needsNoLogin(at('0.0.0.0:2379'), PLAIN));
  assert.ok(needsNoLogin(at('127.0.0.1:2379'), { ...PLAIN, trustedCaFile: 'ca.crt' }));
});

test('the web UI shows another machine the store only while there are users', async (t) => {
  const page = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  await using etcd = await startServer({ flags: { 'listen-ui-urls': page, 'bcrypt-cost': 4 } });
  const call = (url: string, path: string, body: object, headers = {}) =>
    ask(`${url}/v3/${path}`, { method: 'POST', body: JSON.stringify(body), headers });
  const read = (headers = {}) => call(page, 'kv/range', { key: 'AA==' }, headers);
  assert.equal((await read()).status, 200);
  const disguise = (message: unknown): void => {
    const { socket } = message as { readonly socket: object };
    Object.defineProperty(socket, 'remoteAddress', { value: '192.0.2.1', configurable: true });
  };
  subscribe('http.server.request.start', disguise);
  t.after(() => unsubscribe('http.server.request.start', disguise));
  assert.match((await read()).text, /other machines need a login/);

  const root = { name: 'root', password: 'word' };
  await call(etcd.url, 'auth/user/add', root);
  await call(etcd.url, 'auth/user/grant', { user: 'root', role: 'root' });
  await call(etcd.url, 'auth/enable', {});
  const { token } = JSON.parse((await call(page, 'auth/authenticate', root)).text);
  assert.equal((await read({ authorization: token })).status, 200);
  await call(etcd.url, 'auth/disable', {}, { authorization: token });
  assert.equal((await read()).status, 403);
});
