/** `kvorum certs` in a directory that has something already, and with input as people type it. */

import assert from 'node:assert/strict';
import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import {
  appendFileSync,
  cpSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import test, { type TestContext } from 'node:test';
import { endOf, hostsOf } from '../../../src/cli/certs/ca.js';
import { parseDays } from '../../../src/cli/certs/days.js';
import { CertificatePlan } from '../../../src/cli/certs/plan.js';
import { parseSubjects } from '../../../src/cli/certs/subjects.js';
import { writeAll } from '../../../src/cli/certs/writes.js';
import { type CertificateRequest, signCertificate } from '../../../src/transport/index.js';
import { NEEDS_SYMLINKS } from '../../support/platforms.js';
import { Certs } from './run.js';

const DAY_MS = 86_400_000;

const daysLeft = (certs: Certs, name: string): number =>
  Math.round((endOf(certs.certificate(name)) - Date.now()) / DAY_MS);

async function madeAt(t: TestContext, daysAgo: number, days: number): Promise<Certs> {
  const certs = new Certs(t);
  const plan = new CertificatePlan(
    certs.directory,
    { unixMs: Date.now() - daysAgo * DAY_MS, days },
    'kvorum',
  );
  plan.create(parseSubjects(['m1=10.0.0.1'], [], []));
  await writeAll(plan.writes);
  return certs;
}

/** Signs with the CA of the directory, as another tool would. */
function sign(certs: Certs, file: string, request: Partial<CertificateRequest>): void {
  const certificate = signCertificate(
    {
      subject: { CN: 'node' },
      isCa: false,
      hosts: ['10.0.0.9'],
      publicKey: generateKeyPairSync('ed25519').publicKey,
      keyUsages: ['digitalSignature'],
      extendedUsages: ['serverAuth', 'clientAuth'],
      notBeforeMs: Date.now(),
      notAfterMs: Date.now() + 500 * DAY_MS,
      ...request,
    },
    createPrivateKey(readFileSync(certs.path('ca.key'))),
    certs.certificate('ca.crt'),
  );
  writeFileSync(certs.path(file), certificate.toString());
}

/** A directory of kubeadm or cfssl with a CA and a server's certificate. */
async function layoutOf(t: TestContext, tool: 'kubeadm' | 'cfssl'): Promise<Certs> {
  const certs = new Certs(t);
  await certs.run('create --client first');
  sign(certs, tool === 'cfssl' ? 'server.pem' : 'server.crt', {});
  renameSync(
    certs.path('first/tls.key'),
    certs.path(tool === 'cfssl' ? 'server-key.pem' : 'server.key'),
  );
  rmSync(certs.path('first'), { recursive: true });
  if (tool === 'kubeadm') return certs;
  renameSync(certs.path('ca.crt'), certs.path('ca.pem'));
  renameSync(certs.path('ca.key'), certs.path('ca-key.pem'));
  return certs;
}

async function warningsOf(certs: Certs, line: string): Promise<string> {
  const { exitCode, stderr } = await certs.attempt(...line.split(' '));
  assert.equal(exitCode, 0, stderr);
  return stderr;
}

test('a certificate keeps its lifetime, whatever replaces it', async (t) => {
  for (const days of [30, 2000]) {
    for (const line of ['renew', 'renew --ca', 'create m1=10.1.0.1']) {
      const certs = await madeAt(t, 100, days);
      assert.equal(await warningsOf(certs, line), '');
      assert.equal(daysLeft(certs, 'm1/tls.crt'), days, line);
    }
  }
});

test('a CA keeps its lifetime, also beside a short --days', async (t) => {
  const certs = await madeAt(t, 100, 36_500);
  await certs.run('renew --ca --days=30');
  assert.deepEqual([daysLeft(certs, 'ca.crt'), daysLeft(certs, 'm1/tls.crt')], [36_500, 30]);
});

test('a renewal keeps the usages of a certificate, and the issuers in its file', async (t) => {
  const certs = new Certs(t);
  await certs.run('create --client root');
  const { publicKey } = certs.certificate('root/tls.crt');
  sign(certs, 'root/tls.crt', { subject: { CN: 'root' }, publicKey });
  appendFileSync(certs.path('root/tls.crt'), readFileSync(certs.path('ca.crt')));
  const old = certs.certificate('root/tls.crt');
  await certs.run('renew --ca --days=900');
  const renewed = certs.certificate('root/tls.crt');
  assert.deepEqual([renewed.keyUsage, hostsOf(renewed)], [old.keyUsage, ['10.0.0.9']]);
  assert.equal(
    readFileSync(certs.path('root/tls.crt'), 'utf8'),
    `${renewed}${certs.certificate('ca.crt')}`,
  );
});

for (const tool of ['kubeadm', 'cfssl'] as const) {
  test(`the CA of ${tool} signs, and its files stay`, async (t) => {
    const certs = await layoutOf(t, tool);
    const before = certs.contents();
    await certs.refuses('renew', /another tool has made is not renewed: .+server\./);
    assert.match(
      await warningsOf(certs, 'create m1=a'),
      /^Warning: this CA has servers already: .+server\.[^\n]*\n$/,
    );
    assert.match(await warningsOf(certs, 'renew'), /^Warning: .* not renewed: .+server\.\w+\n$/);
    await certs.refuses('renew server', /server\.\w+ was made by another tool/);
    assert.deepEqual(certs.contents(/^(?!m1)/), before);
    assert.ok(
      certs
        .certificate('m1/tls.crt')
        .verify(certs.certificate(tool === 'cfssl' ? 'ca.pem' : 'ca.crt').publicKey),
    );
  });

  test(`a directory of ${tool} is not taken for that of a member, with or without its CA's key`, async (t) => {
    const [outer, inner] = [new Certs(t), await layoutOf(t, tool)];
    await outer.run('create --client root');
    cpSync(inner.directory, outer.path('etcd'), { recursive: true });
    assert.match(await warningsOf(outer, 'create m1=a'), /another CA than .+: see .+etcd[\\/]ca\./);
    await outer.refuses('create etcd=a', /etcd[\\/]ca\.\w+ belongs to another CA/);
    rmSync(outer.path(tool === 'cfssl' ? 'etcd/ca-key.pem' : 'etcd/ca.key'));
    await outer.refuses('create etcd=a', /etcd[\\/]ca\.\w+ belongs to another CA/);
  });
}

test('a link to a CA that is not mounted is not replaced', NEEDS_SYMLINKS, async (t) => {
  const certs = await layoutOf(t, 'kubeadm');
  for (const name of ['ca.crt', 'ca.key']) renameSync(certs.path(name), certs.path(`etcd-${name}`));
  symlinkSync('unmounted/ca.crt', certs.path('ca.crt'));
  assert.match((await certs.attempt('create', 'm1=a')).stderr, /ca\.key is missing/);
  assert.equal(readlinkSync(certs.path('ca.crt')), 'unmounted/ca.crt');
});

test('no second CA is made beside the key of one, or without a warning beside its certificates', async (t) => {
  const [keyOnly, trusted] = [await layoutOf(t, 'cfssl'), await layoutOf(t, 'cfssl')];
  rmSync(keyOnly.path('ca.pem'));
  await keyOnly.refuses('create m1=a', /has the key of a CA, but .+ca\.pem is missing/);
  rmSync(trusted.path('ca-key.pem'));
  assert.match(await warningsOf(trusted, 'create m1=a'), /another CA than the new .*ca\.pem/);
  const certs = await layoutOf(t, 'kubeadm');
  for (const end of ['crt', 'key'])
    renameSync(certs.path(`ca.${end}`), certs.path(`etcd-ca.${end}`));
  assert.match(
    await warningsOf(certs, 'create m1=a'),
    /another CA than the new .*etcd-ca\.crt, .*server\.crt/,
  );
});

test('a further CA that a member trusts stays until its copy is deleted', async (t) => {
  const [certs, other] = [await madeAt(t, 0, 365), await madeAt(t, 0, 365)];
  appendFileSync(certs.path('m1/ca.crt'), readFileSync(other.path('ca.crt')));
  assert.match(await warningsOf(certs, 'renew --ca'), /also has a CA that/);
  const copy = () => readFileSync(certs.path('m1/ca.crt'), 'utf8');
  assert.equal(copy(), `${certs.certificate('ca.crt')}${other.certificate('ca.crt')}`);
  rmSync(certs.path('m1/ca.crt'));
  assert.equal(await warningsOf(certs, 'renew'), '');
  assert.equal(copy(), `${certs.certificate('ca.crt')}`);
});

test('whoever deletes the CA and the certificates gets new ones for the same keys', async (t) => {
  const certs = await madeAt(t, 0, 365);
  const key = certs.contents(/tls\.key/);
  for (const name of ['ca.crt', 'ca.key', 'm1/tls.crt']) rmSync(certs.path(name));
  assert.match(
    await warningsOf(certs, 'create m1=a'),
    /^Warning: .*copy of an earlier CA[^\n]*\n$/,
  );
  assert.deepEqual(certs.contents(/tls\.key/), key);
});

test('after a leak, a new CA gets new keys, and the copy of the old one is kept', async (t) => {
  const certs = await madeAt(t, 0, 365);
  const old = `${certs.certificate('ca.crt')}`;
  for (const name of ['ca.crt', 'ca.key', 'm1/tls.crt', 'm1/tls.key']) rmSync(certs.path(name));
  const [, kept = ''] = /It is kept as (.*)/.exec(await warningsOf(certs, 'create m1=a')) ?? [];
  assert.equal(readFileSync(kept, 'utf8'), old);
  assert.equal(`${certs.certificate('m1/ca.crt')}`, `${certs.certificate('ca.crt')}`);
});

test("kube-apiserver's certificate is not taken for a member's", async (t) => {
  const certs = new Certs(t);
  await certs.run('create --client first');
  sign(certs, 'apiserver.crt', { extendedUsages: ['serverAuth'] });
  assert.equal(await warningsOf(certs, 'create m1=a'), '');
});

test('lists are taken with spaces and spare commas', () => {
  const expected = parseSubjects(['m1=a,b', 'm2=c'], [], []);
  for (const words of [
    ['m1=a,', 'b,', 'm2=c'],
    ['m1=a, b, m2=c,'],
    ['m1=a,b m2=c'],
    ['m1=a,,b\r\nm2=c\r\n'],
    ['m1 = a,b', ',m2=c'],
  ]) {
    assert.deepEqual(parseSubjects(words, [], []), expected, words.join(' '));
  }
});

test('clients have the names of users, and a renewal takes names as a shell completes them', async (t) => {
  const certs = new Certs(t);
  await certs.attempt('create', '--client', 'root, system:kube-apiserver, ann@example.com,');
  assert.equal(
    certs.certificate('system:kube-apiserver/tls.crt').subject,
    'CN=system:kube-apiserver',
  );
  for (const word of [
    'system:kube-apiserver',
    'root/',
    certs.path('root'),
    certs.path('root/tls.crt'),
    'root,',
  ]) {
    assert.equal((await certs.run('renew', word)).match(/^Renewed/gm)?.length, 1, word);
  }
  await certs.refuses('renew ca', /--ca renews/);
  await certs.refuses('renew ,', /no certificate for ""/);
});

test('--days takes units, and is never octal', () => {
  const forms = [
    '365',
    '0365',
    ' 365 ',
    '365d',
    '365 days',
    '8760h',
    '8760h0m0s',
    '1y',
    '1 Year',
    '3_65',
  ];
  for (const text of forms) assert.equal(parseDays(text), 365, text);
  for (const text of ['', '6m', '36h', '1.5', '-1', '1,000', '101y', 'never']) {
    assert.throws(() => parseDays(text), /whole days, like/, text);
  }
});

test('members get different ports where their sockets would meet', async (t) => {
  const cases = {
    'a=localhost b=127.0.0.1 c=::1': ['2380', '2390', '2390'],
    'a=10.0.0.1 b=127.0.0.1 c=10.0.0.2': ['2380', '2390', '2380'],
    'a=127.0.0.1 b=127.0.0.2': ['2380', '2380'],
  };
  for (const [members, ports] of Object.entries(cases)) {
    const certs = new Certs(t);
    await certs.run(`create ${members}`);
    const files = Object.values(certs.contents(/etcd\.env$/)).join('');
    assert.deepEqual(files.match(/(?<=LISTEN_PEER_URLS=.+:)\d+$/gm), ports, members);
  }
});

test('a file in the path of --dir is named', async (t) => {
  const certs = new Certs(t, 'file/certs');
  writeFileSync(certs.path('..'), '');
  await certs.refuses('create m1=a', /file is not a directory/);
});

test('an empty key, as a crash on a file system without links leaves it, is named', async (t) => {
  const certs = await madeAt(t, 0, 365);
  rmSync(certs.path('m1/tls.crt'));
  writeFileSync(certs.path('m1/tls.key'), '');
  await certs.refuses('create m1=a', /tls\.key is empty: delete it/);
});

test('a new CA inside the directory of another gets a warning that names it', async (t) => {
  const certs = await madeAt(t, 0, 365);
  for (const inner of ['certs', 'm1/certs']) {
    const plan = new CertificatePlan(
      certs.path(inner),
      { unixMs: Date.now(), days: 365 },
      'kvorum',
    );
    plan.create(parseSubjects(['m2=10.0.0.2'], [], []));
    const [warning = ''] = plan.warnings;
    assert.ok(warning.endsWith(`--dir=${certs.directory}`), warning);
  }
});
