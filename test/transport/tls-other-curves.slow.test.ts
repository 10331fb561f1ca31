/** Node.js ends the process when it describes a key on a curve without a NIST name. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { createSecureServer } from 'node:http2';
import { createServer, request as httpsRequest } from 'node:https';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import test, { type TestContext } from 'node:test';
import { createSecureContext, TLSSocket } from 'node:tls';
import { Client } from '@grpc/grpc-js';
import { agentsFor } from '../../src/backup/storage/s3/agents.js';
import { DialerCredentials } from '../../src/transport/grpc-js-credentials.js';
import { commonName, readTlsClient, tlsDialer } from '../../src/transport/tls/index.js';
import { requireOwnEtcdctl } from '../cli/tls-client.js';
import { formOf, Id, planOf, set } from '../compat/tls/certificate-forms.js';
import { answers, speaksTo, writeForm } from '../compat/tls/judges.js';
import { keysOf, nameOf } from '../compat/tls/mint.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { dialWith } from './tls-server.js';

const OURS = formOf('ours', planOf('ours', 1));

/** A chain of three, all sent, with the curve at one level. */
function onCurve(curve: 'brainpool' | 'secp256k1', level: number) {
  const plan = planOf(`${curve} at ${level}`, 1);
  Object.assign(plan.chain[level] ?? {}, { keys: keysOf(curve, 'other') });
  plan.sent.push(plan.root);
  return formOf(`${curve} at ${level}`, plan);
}
const [LEAF, ISSUER, ROOT] = [
  onCurve('brainpool', 0),
  onCurve('brainpool', 1),
  onCurve('secp256k1', 2),
];

async function listen(t: TestContext, server: Server): Promise<number> {
  server.on('connection', (socket: Socket) => t.after(() => socket.destroy()));
  t.after(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

for (const transport of [[], ['--experimental-grpc-transport=grpc-js']]) {
  test(`client, peer and metrics ports refuse other curves, and go on ${transport}`, async (t) => {
    const { certFile, keyFile, caFile } = writeForm(t, {
      ...OURS,
      trusted: OURS.trusted + ROOT.trusted,
    });
    const ports = await freePorts(3);
    const [client, peer, metrics] = ports.map((port) => `https://127.0.0.1:${port}`);
    const flags = ['', 'peer-'].flatMap((side) => [
      `--${side}cert-file=${certFile}`,
      `--${side}key-file=${keyFile}`,
      `--${side}trusted-ca-file=${caFile}`,
    ]);
    flags.push(`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`);
    flags.push(`--listen-peer-urls=${peer}`, `--listen-metrics-urls=${metrics}`, ...transport);
    await startMember(t, { flags });
    for (const port of ports) {
      const path = port === ports[2] ? '/livez' : '/version';
      for (const form of [LEAF, ISSUER, ROOT, OURS]) {
        assert.equal(await answers(port, form, path), form === OURS, form.title);
      }
    }
  });
}

test('etcdctl refuses servers on other curves, also if OpenSSL trusts them', async (t) => {
  const forms = [LEAF, ISSUER, ROOT, OURS];
  const { caFile } = writeForm(t, { ...OURS, trusted: forms.map((form) => form.trusted).join('') });
  const verdicts = await speaksTo(requireOwnEtcdctl(), [`--cacert=${caFile}`], forms);
  assert.deepEqual(verdicts, [false, false, false, true]);
});

test('neither tls.connect nor grpc-js gets Node to describe a server', async (t) => {
  const described = t.mock.method(TLSSocket.prototype, 'getPeerCertificate');
  const port = await listen(t, createSecureServer(ISSUER));
  const dialer = (skipsVerification: boolean) =>
    tlsDialer(readTlsClient({ ...writeForm(t, ISSUER), skipsVerification }), { host: '127.0.0.1' });
  await assert.rejects(dialWith(t, port, dialer(false)), /x509: unsupported elliptic curve/);
  const client = new Client(`127.0.0.1:${port}`, new DialerCredentials(dialer(true)), {
    'grpc.enable_http_proxy': 0,
  });
  t.after(() => client.close());
  assert.ifError(await new Promise((resolve) => client.waitForReady(Infinity, resolve)));
  assert.equal(described.mock.callCount(), 0);
});

test('the common name of a certificate on another curve can be read', () => {
  assert.equal(commonName(new X509Certificate(LEAF.cert)), 'brainpool at 0 0');
});

/** The status of an answer to the agents of backups. */
async function statusOf(url: string, proxy: string, ca: string, headers = {}): Promise<number> {
  const { httpAgent, httpsAgent } = agentsFor(proxy, {
    secureContext: createSecureContext({ ca }),
  });
  const request = url.startsWith('https:')
    ? httpsRequest(url, { agent: httpsAgent, headers })
    : httpRequest(url, { agent: httpAgent, headers });
  const [response] = await once(request.end(), 'response');
  return response.resume().statusCode;
}

test('an object store and its proxy may have trusted issuers on other curves', async (t) => {
  // One server is both: it answers requests, and tunnels to itself.
  const server = createServer(ISSUER, (_, response) => response.end());
  const port = await listen(t, server);
  server.on('connect', (_, socket) => {
    const inner = connect(port, '127.0.0.1').on('error', () => socket.destroy());
    socket.on('error', () => inner.destroy()).write('HTTP/1.1 200 OK\r\n\r\n');
    socket.pipe(inner).pipe(socket);
  });
  const url = `https://127.0.0.1:${port}`;
  assert.equal(await statusOf(url, '', ISSUER.trusted), 200);
  assert.equal(await statusOf(url, url, ISSUER.trusted), 200);
  assert.equal(await statusOf(`http://127.0.0.1:${port}`, url, ISSUER.trusted), 200);
  await assert.rejects(statusOf(url, '', OURS.trusted), { code: 'SELF_SIGNED_CERT_IN_CHAIN' });
});

test("an object store's name is checked by Node's rules, in which the common name counts", async (t) => {
  const plan = planOf('store');
  plan.leaf.subject = nameOf('store.test');
  set(Id.names)(plan.leaf);
  const form = formOf('store', plan);
  const port = await listen(
    t,
    createServer(form, (_, response) => response.end()),
  );
  const statusAs = (host: string) =>
    statusOf(`https://127.0.0.1:${port}`, '', form.trusted, { host });
  assert.equal(await statusAs('store.test'), 200);
  await assert.rejects(statusAs('other.test'), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
});
