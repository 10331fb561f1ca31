import assert from 'node:assert/strict';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { readCaPool } from '../../src/transport/tls/ca-pool.js';
import { asBuffer, certificateLibrary } from '../../src/transport/tls/certificate-library.js';
import { TlsConnector } from '../../src/transport/tls/connector.js';
import { TlsError } from '../../src/transport/tls/errors.js';
import { certificateNames, checkServerName } from '../../src/transport/tls/names.js';
import { Reloading } from '../../src/transport/tls/reloading.js';
import { readRevocationList } from '../../src/transport/tls/revocation-list.js';
import { selfSignedCertificate, selfSignedFiles } from '../../src/transport/tls/self-signed.js';
import { type CertificateFiles, requireOpenssl, TestCa } from '../support/certificates.js';
import { temporaryDirectory } from '../support/directories.js';
import { ManualClock } from '../support/manual-clock.js';
import { checkFiles, dialWith, PLAIN } from './tls-server.js';

const DEPENDENCIES = { clock: systemClock, logger: silentLogger };
const YEAR_MS = 365 * 24 * 3600 * 1000;

test('a self-made certificate is for its hosts, vouches for itself, and has a key of its own', () => {
  const hosts = ['127.0.0.1:2379', '[::1]:2379', '[2001:db8::1:0:0]:1', 'node-1:2379'];
  const nowMs = Date.UTC(2049, 5, 1);
  const { cert, key } = selfSignedCertificate(hosts, nowMs, nowMs + YEAR_MS);
  const certificate = new X509Certificate(cert);
  assert.deepEqual(certificateNames(certificate), {
    dnsNames: ['node-1'],
    ipAddresses: ['127.0.0.1', '0:0:0:0:0:0:0:1', '2001:DB8:0:0:0:1:0:0'],
  });
  assert.equal(certificate.subject, 'O=etcd');
  assert.equal(certificate.issuer, 'O=etcd');
  assert.deepEqual(certificate.keyUsage, ['1.3.6.1.5.5.7.3.1']);
  assert.equal(certificate.publicKey.asymmetricKeyDetails?.namedCurve, 'secp521r1');
  assert.ok(certificate.verify(certificate.publicKey));
  assert.ok(certificate.checkPrivateKey(createPrivateKey(key)));
  // Dates on both sides of 2050 are written differently.
  assert.equal(Date.parse(certificate.validFrom), nowMs);
  assert.equal(Date.parse(certificate.validTo), nowMs + YEAR_MS);
});

test('self-made certificates are made once, and their key is private', (t) => {
  const directory = join(temporaryDirectory(t), 'fixtures', 'client');
  const make = () =>
    selfSignedFiles({ directory, hosts: ['localhost:1'], validityYears: 2 }, DEPENDENCIES);
  const files = make();
  const before = readFileSync(files.certFile, 'utf8');
  const years = (Date.parse(new X509Certificate(before).validTo) - Date.now()) / YEAR_MS;
  assert.ok(years > 1.99 && years <= 2, `${years}`);
  assert.equal(statSync(files.keyFile).mode & 0o777, 0o600);
  assert.equal(statSync(directory).mode & 0o777, 0o700);
  assert.deepEqual(make(), files);
  assert.equal(readFileSync(files.certFile, 'utf8'), before);
  const never = { directory: join(directory, 'x'), hosts: [], validityYears: 0 };
  assert.throws(() => selfSignedFiles(never, DEPENDENCIES), {
    message: 'selfSignedCertValidity is invalid,it should be greater than 0',
  });
});

test('files are loaded when they change and once more a little later, also if they are from the future', async (t) => {
  const path = join(temporaryDirectory(t), 'certificate');
  writeFileSync(path, 'first');
  // This clock says 1970.
  const clock = new ManualClock();
  let loads = 0;
  const load = (): number => ++loads;
  const files = new Reloading({ paths: [path], load, label: 'files' }, { ...DEPENDENCIES, clock });
  const look = (): Promise<number> => files.refresh().then(() => files.current);
  const looks = async (): Promise<number[]> => [await look(), await look()];
  assert.deepEqual(await looks(), [1, 1]);
  clock.advance(3000);
  assert.deepEqual(await looks(), [2, 2]);
  writeFileSync(path, 'the second');
  assert.deepEqual(await looks(), [3, 3]);
  clock.advance(3000);
  assert.deepEqual(await looks(), [4, 4]);
  clock.advance(3000);
  assert.deepEqual(await looks(), [4, 4]);
});

test('a CA counts also if a space follows the first line of its certificate', (t) => {
  if (!requireOpenssl(t)) return;
  const [first, second] = [TestCa.create(t), TestCa.create(t)];
  const text = readFileSync(first.caFile, 'utf8').replace('-----\n', '----- \n');
  writeFileSync(first.caFile, text + readFileSync(second.caFile, 'utf8'));
  assert.equal(readCaPool(first.caFile).forHandshakes.length, 2);
});

test('a CA without its issuer is trusted only while it is valid, also for a known server', async (t) => {
  if (!requireOpenssl(t)) return;
  const [department] = TestCa.create(t).createIntermediate(t, 'department');
  const port = await serve(t, department.issue('member', { endsInHours: 48 }));
  let hours = 0;
  const clock = { ...systemClock, unixMs: () => Date.now() + hours * 3_600_000 };
  const options = { ...PLAIN, trustedCaFile: department.caFile };
  const connector = new TlsConnector(options, { ...DEPENDENCIES, clock });
  const outcomes: boolean[] = [];
  for (hours of [-2, 0, 23, 25, 23]) {
    const attempt = dial(t, port, connector, 'localhost');
    outcomes.push(await attempt.then(Boolean, () => false));
  }
  assert.deepEqual(outcomes, [false, true, true, false, true]);
});

test('a damaged revocation list is refused, never half read', (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const revoked = [authority.issue('a'), authority.issue('b')];
  for (const files of revoked) authority.revoke(files);
  const path = authority.revocationList('DER');
  const whole = readFileSync(path);
  const serials = revoked.map(({ certFile }) =>
    BigInt(`0x${new X509Certificate(readFileSync(certFile)).serialNumber}`),
  );
  assert.deepEqual(readRevocationList(path), new Set(serials));
  for (let length = 0; length < whole.length; length++) {
    writeFileSync(path, whole.subarray(0, length));
    assert.throws(() => readRevocationList(path), TlsError, `${length} bytes`);
  }
});

test('a CA that has revoked nobody has an empty list', (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  assert.equal(readRevocationList(authority.revocationList('PEM')).size, 0);
  assert.equal(readRevocationList(authority.revocationList('DER')).size, 0);
});

test('a revocation list may be long', (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const serials = Array.from({ length: 5000 }, (_, index) => index + 1);
  authority.revokeSerials(serials);
  for (const form of ['PEM', 'DER'] as const) {
    assert.deepEqual(
      readRevocationList(authority.revocationList(form)),
      new Set(serials.map(BigInt)),
    );
  }
});

test('a revocation list need not say when the next one comes', (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  authority.revokeSerials([7, 200]);
  const path = authority.revocationList('DER');
  const { AsnConvert, x509 } = certificateLibrary();
  const list = AsnConvert.parse(readFileSync(path), x509.CertificateList);
  delete list.tbsCertList.nextUpdate;
  writeFileSync(path, asBuffer(AsnConvert.serialize(list)));
  assert.deepEqual(readRevocationList(path), new Set([7n, 200n]));
});

test('a member is who its URL says, by its alternative names alone', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const options = { ...PLAIN, ...authority.issue('own'), trustedCaFile: authority.caFile };
  const connector = new TlsConnector(options, DEPENDENCIES);
  const cases: [string[], string | undefined, string][] = [
    [['DNS:localhost', 'IP:127.0.0.1'], '127.0.0.1', ''],
    [['DNS:localhost', 'IP:127.0.0.1'], 'localhost', ''],
    [['DNS:*.example.com'], 'a.example.com', ''],
    [['DNS:*.example.com'], undefined, ''],
    [['DNS:*.etcd'], 'etcd-0.etcd.', ''],
    [[], 'member', 'certificate is not valid for any names, not member'],
    [
      ['DNS:other', 'IP:10.0.0.1'],
      '127.0.0.1',
      'certificate is valid for other, 10.0.0.1, not 127.0.0.1',
    ],
  ];
  for (const [names, host, failure] of cases) {
    const port = await serve(t, authority.issue('member', { names }));
    const attempt = dial(t, port, connector, host);
    if (failure === '') await attempt;
    else {
      const message = `tls: failed to verify certificate: x509: ${failure}`;
      await assert.rejects(attempt, { message });
    }
  }
});

test('a certificate is for those hosts for which it is in Go', (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const cases: [string, string[], string[]][] = [
    ['DNS:*.etcd', ['etcd-0.etcd', 'ETCD_0.etcd', 'etcd-0.etcd.'], ['etcd', '.etcd', 'a.b.etcd']],
    ['DNS:*.my_net', ['m1.my_net'], ['my_net', 'm1.my_net..']],
    ['DNS:M1.example.com', ['m1.Example.com', 'm1.example.com.'], ['example.com', '*.example.com']],
    ['DNS:m*.example.com', [], ['m1.example.com']],
    ['DNS:*', [], ['m1', 'm1.example.com', '']],
    ['IP:10.0.0.1', ['10.0.0.1', '[10.0.0.1]'], ['10.0.0.2', 'm1']],
    ['IP:fe80::1', ['[fe80::1%eth0]'], ['[fe80::2%eth0]', 'fe80%eth0']],
    // A URI with a comma, which OpenSSL takes only from a section of its own.
    ['@names\n[names]\nURI.1=http://x/, DNS:m1', [], ['m1']],
  ];
  for (const [name, hosts, others] of cases) {
    const { certFile } = authority.issue('member', { names: [name] });
    const certificate = new X509Certificate(readFileSync(certFile));
    const isFor = (host: string): boolean => checkServerName(host, certificate) === undefined;
    assert.deepEqual([...hosts, ...others].filter(isFor), hosts, name);
  }
});

test('a server is told its name without a final dot, and no address', async (t) => {
  if (!requireOpenssl(t)) return;
  const { certFile, keyFile } = TestCa.create(t).issue('member');
  const server = createHttpsServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
  t.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const connector = new TlsConnector({ ...PLAIN, isSelfSigned: true }, DEPENDENCIES);
  const told: unknown[] = [];
  for (const host of ['etcd-0.etcd.', 'm1', '10.0.0.1', '::1']) {
    const dialed = dial(t, (server.address() as AddressInfo).port, connector, host);
    const [[socket]] = await Promise.all([once(server, 'secureConnection'), dialed]);
    told.push(socket.servername);
  }
  assert.deepEqual(told, ['etcd-0.etcd', 'm1', false, false]);
});

test('an outgoing connection shows the client certificate, and trusts only what it is told', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const stranger = TestCa.create(t, 'stranger');
  const own = authority.issue('own');
  const client = authority.issue('client');
  const options = {
    ...PLAIN,
    ...own,
    trustedCaFile: authority.caFile,
    clientCertFile: client.certFile,
    clientKeyFile: client.keyFile,
  };
  const port = await serve(t, authority.issue('member'), authority);
  const connector = new TlsConnector(options, DEPENDENCIES);
  const socket = await dial(t, port, connector, 'localhost');
  const shown = await new Promise((resolve) => {
    socket.once('data', (data) => resolve(String(data)));
  });
  assert.equal(shown, 'client');
  // The server's certificate has to be allowed too, as in etcd.
  const picky = new TlsConnector({ ...options, allowedCommonNames: ['x'] }, DEPENDENCIES);
  const message = 'client certificate authentication failed';
  await assert.rejects(dial(t, port, picky, 'localhost'), { message });

  const foreign = await serve(t, stranger.issue('member'));
  await assert.rejects(dial(t, foreign, connector, 'localhost'));
  // With certificates of our own making there is nothing to verify.
  const trusting = new TlsConnector({ ...PLAIN, ...own, isSelfSigned: true }, DEPENDENCIES);
  await dial(t, foreign, trusting, 'localhost');

  // A renewed CA counts from the next check on.
  writeFileSync(authority.caFile, readFileSync(stranger.caFile));
  await checkFiles(connector);
  await dial(t, foreign, connector, 'localhost');
});

/** Another member, which says whose certificate it was shown; returns its port. */
async function serve(t: TestContext, files: CertificateFiles, demanding?: TestCa): Promise<number> {
  const server = createHttpsServer({
    cert: readFileSync(files.certFile),
    key: readFileSync(files.keyFile),
    ...(demanding === undefined
      ? {}
      : { ca: readFileSync(demanding.caFile), requestCert: true, rejectUnauthorized: true }),
  });
  server.on('secureConnection', (socket: TLSSocket) => {
    socket.on('error', () => {});
    socket.write(String(socket.getPeerCertificate().subject?.CN ?? 'nobody'));
  });
  t.after(() => server.closeAllConnections());
  t.after(() => server.close());
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  return (server.address() as AddressInfo).port;
}

function dial(
  t: TestContext,
  port: number,
  connector: TlsConnector,
  host: string | undefined,
): Promise<TLSSocket> {
  return dialWith(t, port, connector.dialer(host));
}
