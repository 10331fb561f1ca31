import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import type { OutgoingHttpHeaders } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { join } from 'node:path';
import test from 'node:test';
import { connect } from 'node:tls';
import { systemClock } from '../../src/base/clock.js';
import { LimitedLog } from '../../src/base/limited-log.js';
import { ConnectionLimit } from '../../src/transport/connection-limit.js';
import type { NameService } from '../../src/transport/tls/certificate-rules.js';
import { TlsConnector } from '../../src/transport/tls/connector.js';
import type { TlsOptions } from '../../src/transport/tls/options.js';
import { type CertificateFiles, requireOpenssl, TestCa } from '../support/certificates.js';
import {
  acceptor,
  dial,
  dialWith,
  echo,
  exchange,
  LogLines,
  PLAIN,
  pair,
  plain,
  serverOptions,
  setUp,
  start,
  trusting,
} from './tls-server.js';

test('a server shakes hands and speaks behind it', async (t) => {
  if (!requireOpenssl(t)) return;
  const { server, client, port } = await setUp(t);
  assert.equal(await echo(await dial(t, port, client)), 'hello');
  assert.deepEqual(server.lines, []);
});

test('one port takes TLS and plaintext, gRPC and HTTP, if both are configured', async (t) => {
  if (!requireOpenssl(t)) return;
  const { client, port } = await setUp(t, {}, { takesPlaintext: true });
  assert.equal(await echo(await dial(t, port, client)), 'hello');
  assert.equal(await echo(plain(t, port)), 'hello');
});

test('who speaks plaintext to a TLS port is turned away, and the reverse', async (t) => {
  if (!requireOpenssl(t)) return;
  const { server, port, client } = await setUp(t);
  await assert.rejects(echo(plain(t, port)), /closed/);
  const reason = 'tls: first record does not look like a TLS handshake';
  assert.equal((await server.line()).error, reason);

  const other = await start(t, undefined, { takesPlaintext: true });
  await assert.rejects(dial(t, other.port, client));
  const { message } = await other.server.line();
  assert.equal(message, 'rejected connection: TLS on a port for plaintext');
});

test('who does not finish the handshake is not waited for', async (t) => {
  if (!requireOpenssl(t)) return;
  const tls = serverOptions(TestCa.create(t));
  const { server, port } = await start(t, tls, {}, { handshakeTimeoutMs: 50 });
  const silent = plain(t, port);
  const closed = new Promise((resolve) => silent.once('close', resolve));
  silent.resume();
  assert.equal((await server.line()).error, 'handshake timeout: i/o timeout');
  await closed;
});

test('who does not finish the handshake makes space for others, who then stay', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const limit = new ConnectionLimit(2, { replacesSilent: true });
  const { server, port } = await start(t, serverOptions(authority), { limit });
  const first = await dial(t, port, trusting(authority));
  assert.equal(await echo(first), 'hello');
  const silent = plain(t, port);
  const closed = new Promise((resolve) => silent.once('close', resolve));
  await new Promise((resolve) => silent.once('connect', resolve));
  silent.resume();
  const second = await dial(t, port, trusting(authority));
  assert.equal(await echo(second), 'hello');
  await closed;
  assert.equal(
    (await server.line()).message,
    'closed silent connection: too many open connections',
  );
  await assert.rejects(dial(t, port, trusting(authority)));
  for (const socket of [first, second]) assert.equal(await echo(socket), 'hello');
});

test('a log line for each of those turned away would be a weapon: there are few', () => {
  const server = new LogLines();
  let nowMs = 0;
  const clock = { ...systemClock, nowMs: () => nowMs };
  const log = new LimitedLog({ clock, logger: server });
  for (let attempt = 0; attempt < 50; attempt++) log.warn('rejected', {});
  assert.equal(server.lines.length, 10);
  nowMs += 1000;
  log.warn('rejected', { error: 'x' });
  log.warn('rejected', { error: 'y' });
  assert.deepEqual(server.lines.slice(10), [
    { message: 'rejected', error: 'x', omitted: 40 },
    { message: 'rejected', error: 'y' },
  ]);
});

test('a file of CAs alone demands certificates', async (t) => {
  if (!requireOpenssl(t)) return;
  const { server, authority, client, port } = await setUp(t);
  const ca = client.ca;
  await assert.rejects(exchange(t, port, { ca }), /certificate required/);
  assert.equal((await server.line()).error, "tls: client didn't provide a certificate");

  const foreign = TestCa.create(t, 'another');
  await assert.rejects(exchange(t, port, { ...pair(foreign.issue('client')), ca }));
  const failure = 'tls: failed to verify certificate: x509:';
  assert.equal((await server.line()).error, `${failure} certificate signed by unknown authority`);

  await assert.rejects(
    exchange(t, port, { ...pair(authority.issue('old', { endsInHours: -1 })), ca }),
  );
  assert.equal(
    (await server.line()).error,
    `${failure} certificate has expired or is not yet valid`,
  );

  const wrong = authority.issue('serverOnly', { usages: 'serverAuth' });
  await assert.rejects(exchange(t, port, { ...pair(wrong), ca }));
  assert.equal(
    (await server.line()).error,
    `${failure} certificate specifies an incompatible key usage`,
  );
});

for (const form of ['PEM', 'DER'] as const) {
  test(`who is on the revocation list (${form}) stays out, also once it is replaced`, async (t) => {
    if (!requireOpenssl(t)) return;
    const authority = TestCa.create(t);
    const first = authority.issue('first');
    const second = authority.issue('second');
    authority.revoke(first);
    const { server, port } = await start(t, {
      ...serverOptions(authority),
      trustedCaFile: authority.caFile,
      revocationListFile: authority.revocationList(form),
    });
    await assert.rejects(exchange(t, port, trusting(authority, first)));
    assert.match((await server.line()).error, /^transport: certificate serial [0-9a-f]+ revoked$/);
    const held = await dial(t, port, trusting(authority, second));
    assert.equal(await echo(held), 'hello');

    authority.revoke(second);
    authority.revocationList(form);
    await assert.rejects(exchange(t, port, trusting(authority, second)));
    // A connection that was let in stays.
    assert.equal(await echo(held), 'hello');
  });
}

test('a revoked CA takes those for which it vouches with it', async (t) => {
  if (!requireOpenssl(t)) return;
  const root = TestCa.create(t);
  const [department, files] = root.createIntermediate(t, 'department');
  const options = {
    ...serverOptions(root),
    trustedCaFile: root.caFile,
    revocationListFile: root.revocationList(),
  };
  const { server, port } = await start(t, options);
  const client = { ...pair(department.issue('client')), ca: trusting(root).ca };
  assert.equal(await exchange(t, port, client), 'hello');
  root.revoke(files);
  root.revocationList();
  await assert.rejects(exchange(t, port, client));
  assert.match((await server.line()).error, /^transport: certificate serial [0-9a-f]+ revoked$/);
});

test('a CA is trusted without the one that vouches for it', async (t) => {
  if (!requireOpenssl(t)) return;
  const root = TestCa.create(t);
  const [department] = root.createIntermediate(t, 'department');
  const options = { ...serverOptions(root), trustedCaFile: department.caFile };
  const { server, port } = await start(t, options);
  const { ca } = trusting(root);
  assert.equal(await exchange(t, port, { ...pair(department.issue('client')), ca }), 'hello');
  await assert.rejects(exchange(t, port, { ...pair(root.issue('stranger')), ca }));
  assert.match((await server.line()).error, /certificate signed by unknown authority$/);
});

test('a CA counts also if the one that has issued its certificate has expired', async (t) => {
  if (!requireOpenssl(t)) return;
  const root = TestCa.create(t);
  const [old] = root.createIntermediate(t, 'old', { endsInHours: -1 });
  const [department] = old.createIntermediate(t, 'department');
  const both = join(department.directory, 'both.crt');
  writeFileSync(both, readFileSync(department.caFile, 'utf8') + readFileSync(old.caFile, 'utf8'));
  const { port } = await start(t, { ...serverOptions(root), trustedCaFile: both });
  const { ca } = trusting(root);
  assert.equal(await exchange(t, port, { ...pair(department.issue('client')), ca }), 'hello');
  await assert.rejects(exchange(t, port, { ...pair(old.issue('late')), ca }));
});

test('a CA that has expired, or that is for servers only, vouches for no client', async (t) => {
  if (!requireOpenssl(t)) return;
  const root = TestCa.create(t);
  const { ca } = trusting(root);
  for (const options of [{ endsInHours: -1 }, { usages: 'serverAuth' }]) {
    const [department] = root.createIntermediate(t, 'department', options);
    const client = { ...pair(department.issue('client')), ca };
    const both = join(department.directory, 'both.crt');
    writeFileSync(
      both,
      readFileSync(department.caFile, 'utf8') + readFileSync(root.caFile, 'utf8'),
    );
    for (const trustedCaFile of [department.caFile, both]) {
      const { port } = await start(t, { ...serverOptions(root), trustedCaFile });
      await assert.rejects(exchange(t, port, client), JSON.stringify(options));
    }
  }
});

test('only allowed common names or hosts are let in', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const alice = authority.issue('alice', { names: ['DNS:*.example.com', 'IP:10.1.2.3'] });
  const bob = authority.issue('bob', { names: [] });
  const base = { ...serverOptions(authority), trustedCaFile: authority.caFile };
  const cases: [Partial<TlsOptions>, CertificateFiles, boolean][] = [
    [{ allowedCommonNames: ['carol', 'alice'] }, alice, true],
    [{ allowedCommonNames: ['carol', 'alice'] }, bob, false],
    [{ allowedHostnames: ['a.example.com'] }, alice, true],
    [{ allowedHostnames: ['a.b.example.com'] }, alice, false],
    [{ allowedHostnames: ['10.1.2.3'] }, alice, true],
    [{ allowedHostnames: ['bob'] }, bob, false],
  ];
  for (const [rule, certificate, isAllowed] of cases) {
    const { server, port } = await start(t, { ...base, ...rule });
    const attempt = exchange(t, port, trusting(authority, certificate));
    if (isAllowed) {
      assert.equal(await attempt, 'hello');
      continue;
    }
    await assert.rejects(attempt);
    assert.equal((await server.line()).error, 'client certificate authentication failed');
  }
});

test('a peer has to come from where its certificate says', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const tls = { ...serverOptions(authority), trustedCaFile: authority.caFile };
  const names: NameService = {
    reverse: async () => ['gateway.example.com.'],
    lookup: async (name) => (name === 'here.example.org' ? ['127.0.0.1'] : []),
  };
  const cases: [string[], string][] = [
    [[], ''],
    [['IP:127.0.0.1'], ''],
    [['DNS:gateway.example.com'], ''],
    [['DNS:*.example.com'], ''],
    [['DNS:here.example.org', 'IP:10.0.0.1'], ''],
    [['IP:10.0.0.1'], 'x509: certificate is valid for 10.0.0.1, not 127.0.0.1'],
    [
      ['DNS:other', 'DNS:there.example.org'],
      'tls: "127.0.0.1" does not match any of DNSNames ["other" "there.example.org"]',
    ],
  ];
  const { server, port } = await start(
    t,
    tls,
    {},
    { checksAddress: true, endpoint: 'peer' },
    names,
  );
  for (const [altNames, error] of cases) {
    const files = authority.issue('peer', { names: altNames });
    const attempt = exchange(t, port, trusting(authority, files));
    if (error === '') assert.equal(await attempt, 'hello', altNames.join());
    else {
      assert.match(await attempt, /^HTTP\/1\.1 401 .*remote error: tls: bad certificate\n$/s);
      const line = await server.line();
      assert.deepEqual([line.message, line.error], ['rejected connection on peer endpoint', error]);
    }
  }
});

test('a server whose certificate is refused for its name logs it as if Go had refused it', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  for (const minVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const tls = { ...serverOptions(authority), trustedCaFile: authority.caFile, minVersion };
    const { server, port } = await start(t, tls, {}, { endpoint: 'peer' });
    const connector = new TlsConnector(
      { ...tls, allowedCommonNames: ['another'] },
      { clock: systemClock, logger: new LogLines() },
    );
    const address = { host: '127.0.0.1', port };
    // Its second attempt causes no further line.
    for (let attempt = 0; attempt < 2; attempt++) {
      const dialer = connector.dialer(address.host, address);
      await assert.rejects(dialWith(t, port, dialer), /client certificate authentication failed/);
    }
    const { message, error } = await server.line();
    assert.equal(message, 'rejected connection on peer endpoint');
    assert.equal(error, 'remote error: tls: bad certificate');
  }
});

test('a client that comes back shows its certificate again', async (t) => {
  if (!requireOpenssl(t)) return;
  const { client, port } = await setUp(t);
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const first = connect({ host: '127.0.0.1', port, ...client, maxVersion });
    t.after(() => first.destroy());
    const sessions: Buffer[] = [];
    first.on('session', (session: Buffer) => sessions.push(session));
    assert.equal(await echo(first), 'hello');
    const [session = first.getSession()] = sessions;
    assert.ok(session !== undefined);
    const second = await dial(t, port, { ...client, maxVersion, session });
    assert.equal(await echo(second), 'hello');
    assert.equal(second.isSessionReused(), false);
  }
});

test('an expired certificate of our own is served, with a warning', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const expired = authority.issue('server', { endsInHours: -1 });
  const { server } = await start(t, { ...PLAIN, ...expired });
  const { message } = await server.line();
  assert.equal(message, 'the certificate has expired or is not yet valid');
});

test('versions and cipher suites are those of the flags', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const ca = trusting(authority).ca;
  const suites = ['TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305'];
  const chosen = await start(t, { ...serverOptions(authority), cipherSuites: suites });
  const v12 = await dial(t, chosen.port, { ca, maxVersion: 'TLSv1.2' });
  assert.equal(v12.getCipher().standardName, 'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256');
  const v13 = await dial(t, chosen.port, { ca });
  assert.deepEqual(
    [v13.getProtocol(), v13.getCipher().name],
    ['TLSv1.3', 'TLS_AES_128_GCM_SHA256'],
  );
  const ciphers = 'ECDHE-ECDSA-AES128-GCM-SHA256';
  await assert.rejects(dial(t, chosen.port, { ca, maxVersion: 'TLSv1.2', ciphers }));
  const { error } = await chosen.server.line();
  assert.equal(error, 'tls: no cipher suite supported by both client and server');

  const newest = await start(t, { ...serverOptions(authority), minVersion: 'TLSv1.3' });
  await assert.rejects(dial(t, newest.port, { ca, maxVersion: 'TLSv1.2' }));
  const oldest = await start(t, { ...serverOptions(authority), maxVersion: 'TLSv1.2' });
  assert.equal((await dial(t, oldest.port, { ca })).getProtocol(), 'TLSv1.2');
  const old = {
    ca,
    minVersion: 'TLSv1',
    maxVersion: 'TLSv1.1',
    ciphers: 'ALL@SECLEVEL=0',
  } as const;
  await assert.rejects(dial(t, oldest.port, old));
});

test('who offers h2 gets it, who offers HTTP/1.1 alone gets that, the silent ones none', async (t) => {
  if (!requireOpenssl(t)) return;
  const { client, port } = await setUp(t);
  const cases: [string[] | undefined, string | false][] = [
    [['h2'], 'h2'],
    [['grpc-exp', 'h2'], 'h2'],
    [['http/1.1', 'h2'], 'h2'],
    [['http/1.1'], 'http/1.1'],
    [undefined, false],
  ];
  for (const [offered, agreed] of cases) {
    const options = offered === undefined ? {} : { ALPNProtocols: offered };
    const socket = await dial(t, port, { ...client, ...options });
    assert.equal(socket.alpnProtocol, agreed);
    assert.equal(await echo(socket), 'hello');
  }
});

test('who offers h2 and HTTP/1.1 may want gRPC or plain HTTP/2: the first request tells', async (t) => {
  if (!requireOpenssl(t)) return;
  const { server, client, port } = await setUp(t);
  const cases: [string, OutgoingHttpHeaders, string][] = [
    ['h2,http/1.1', { 'content-type': 'application/grpc' }, 'gRPC'],
    ['h2,http/1.1', { 'content-type': 'application/grpc+proto', filler: 'x'.repeat(9000) }, 'gRPC'],
    ['h2,http/1.1', { 'content-type': 'text/plain' }, 'plain HTTP/2'],
    ['h2,http/1.1', {}, 'plain HTTP/2'],
    ['h2', { 'content-type': 'application/grpc' }, 'gRPC'],
    ['h2', {}, 'gRPC'],
  ];
  for (const [offered, headers, taker] of cases) {
    const socket = await dial(t, port, { ...client, ALPNProtocols: offered.split(',') });
    const session = connectHttp2('https://x', { createConnection: () => socket });
    session.on('error', () => {});
    session.request({ ':path': '/', ...headers }).on('error', () => {});
    assert.equal(await server.nextTaken(), taker);
    session.destroy();
  }
  // Who waits for our word after the preface is taken for gRPC.
  const silent = await dial(t, port, { ...client, ALPNProtocols: ['h2', 'http/1.1'] });
  silent.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  assert.equal(await server.nextTaken(), 'gRPC');
});

test('files that do not serve are refused at once, in the words of etcd', (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const good = authority.issue('server');
  const other = authority.issue('other');
  const garbage = join(authority.directory, 'garbage');
  writeFileSync(garbage, 'no certificate\n');
  const { certFile, keyFile } = good;
  const absent = join(authority.directory, 'absent');
  const cases: [Partial<TlsOptions>, string][] = [
    [{ certFile }, `KeyFile and CertFile must both be present[key: , cert: ${certFile}]`],
    [{ keyFile }, `KeyFile and CertFile must both be present[key: ${keyFile}, cert: ]`],
    [{ certFile: absent, keyFile }, `open ${absent}: no such file or directory`],
    [{ certFile: authority.directory, keyFile }, `read ${authority.directory}: is a directory`],
    [
      { certFile: garbage, keyFile },
      `tls: failed to find any PEM data in certificate input (${garbage})`,
    ],
    [{ certFile, keyFile: garbage }, `tls: failed to find any PEM data in key input (${garbage})`],
    [
      { certFile, keyFile: other.keyFile },
      `tls: private key does not match public key (${other.keyFile}, ${certFile})`,
    ],
    [
      { certFile: keyFile, keyFile: certFile },
      'tls: failed to find certificate PEM data in certificate input, ' +
        `but did find a private key; PEM inputs may have been switched (${keyFile})`,
    ],
    [
      { ...good, clientCertFile: certFile },
      `ClientKeyFile and ClientCertFile must both be present or both absent: key: , cert: ${certFile}]`,
    ],
    [{ ...good, trustedCaFile: absent }, `open ${absent}: no such file or directory`],
    [{ ...good, trustedCaFile: garbage }, `no certificate found in ${garbage}`],
    [{ ...good, revocationListFile: absent }, `open ${absent}: no such file or directory`],
    [{ ...good, revocationListFile: garbage }, `x509: malformed crl (${garbage})`],
    [
      { ...good, cipherSuites: ['TLS_RSA_WITH_RC4_128_SHA'] },
      'none of these cipher suites is supported: TLS_RSA_WITH_RC4_128_SHA',
    ],
    [
      { ...good, allowedCommonNames: ['a', 'b'], allowedHostnames: ['c'] },
      'AllowedCNs and AllowedHostnames are mutually exclusive (cns=["a" "b"], hostnames=["c"])',
    ],
  ];
  for (const [options, message] of cases) {
    const make = () => acceptor({ ...PLAIN, ...options }, () => {}, new LogLines());
    assert.throws(make, { name: 'TlsError', message });
  }
});
