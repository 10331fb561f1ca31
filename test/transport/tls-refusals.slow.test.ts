/** Ways past the check of certificates that lie in the order of events, or in what it remembers. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { connect, createServer } from 'node:tls';
import { systemNameService } from '../../src/transport/tls/certificate-rules.js';
import { readTlsClient, tlsDialer } from '../../src/transport/tls/dialer.js';
import { requireOwnEtcdctl } from '../cli/tls-client.js';
import {
  constraint,
  dns,
  email,
  type Form,
  formOf,
  Id,
  type Plan,
  planOf,
  set,
  Usage,
  uri,
  usages,
  names as withNames,
} from '../compat/tls/certificate-forms.js';
import { answers, speaksTo } from '../compat/tls/judges.js';
import { der, hex, integer, keysOf, nameOf, sequence, TRUE } from '../compat/tls/mint.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { exchange, PLAIN, start } from './tls-server.js';

const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const;

/** A leaf, one intermediate CA and a root. */
function form(name: string, change: (plan: Plan) => void = () => {}): Form {
  const plan = planOf(name, 1);
  change(plan);
  return formOf(name, plan);
}

const middle = ({ chain, root }: Plan) => chain[1] ?? root;
const showing = ({ cert, key }: Form) => ({ cert, key, ca: [], rejectUnauthorized: false });

const OURS = form('ours');
const STRANGER = form('stranger', ({ leaf }) => {
  leaf.keys = keysOf('p256', 'somebody else');
});
/** Certificates are public: a stranger can send ours after the one whose key it has. */
const BORROWER = {
  ...STRANGER,
  title: 'borrower',
  cert: `${new X509Certificate(STRANGER.cert)}${OURS.cert}`,
};

function filesOf(t: TestContext, trusted = OURS.trusted) {
  const directory = temporaryDirectory(t);
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  const [certFile, keyFile] = [write('own.crt', OURS.cert), write('own.key', OURS.key)];
  const trustedCaFile = write('ca.crt', trusted);
  return { write, tls: { ...PLAIN, certFile, keyFile, trustedCaFile } };
}

const UNSOUND: Record<string, (plan: Plan) => void> = {
  'another authority with the same name': (plan) => {
    middle(plan).signingKeys = keysOf('p256', 'somebody else');
  },
  'an issuer that is no authority': (plan) => set(Id.basic, sequence())(middle(plan)),
  'a path that is too long': ({ root }) => set(Id.basic, sequence(TRUE, integer(0)))(root),
  'an excluded address': ({ root }) => {
    const loopback = sequence(der(0x87, hex('7f000000ff000000')));
    set(Id.constraints, sequence(der(0xa1, loopback)))(root);
  },
  'an expired issuer': (plan) => {
    middle(plan).days = [-2, -1];
  },
  'an issuer for signing code': (plan) => usages('2b06010505070303')(middle(plan)),
  'an unknown critical extension': ({ leaf }) => set(Id.unknown, sequence(), true)(leaf),
  'SHA-1': ({ leaf }) => {
    leaf.hash = 'sha1';
  },
};

test('both ports of a member and etcdctl refuse unsound chains, also after a sound one', async (t) => {
  const unsound = Object.entries(UNSOUND).map(([name, change]) => form(name, change));
  const { tls } = filesOf(t, [OURS, ...unsound].map(({ trusted }) => trusted).join(''));
  const ports = await freePorts(2);
  const [client, peer] = ports.map((port) => `https://127.0.0.1:${port}`);
  const files = ['', 'peer-'].flatMap((side) => [
    `--${side}cert-file=${tls.certFile}`,
    `--${side}key-file=${tls.keyFile}`,
    `--${side}trusted-ca-file=${tls.trustedCaFile}`,
  ]);
  const urls = [`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`];
  await startMember(t, { flags: [...urls, `--listen-peer-urls=${peer}`, ...files] });
  const forServers = form('ours', ({ leaf }) => usages(Usage.server)(leaf));
  const refused = [...unsound, STRANGER, BORROWER, BORROWER];
  for (const port of ports) {
    assert.equal(await answers(port, OURS), true);
    for (const one of [...refused, forServers, { title: 'none', cert: '', key: '' }]) {
      assert.equal(await answers(port, one), false, one.title);
    }
    assert.equal(await answers(port, OURS), true);
  }
  const elsewhere = form('ours', ({ leaf }) => set(Id.names, sequence(dns('other.test')))(leaf));
  const servers = [OURS, ...refused, elsewhere].map(({ cert, key }) => ({ cert, key }));
  assert.deepEqual(
    await speaksTo(requireOwnEtcdctl(), [`--cacert=${tls.trustedCaFile}`], servers),
    servers.map((_, index) => index === 0),
  );
});

for (const maxVersion of VERSIONS) {
  test(`${maxVersion}: no session outlasts a refusal or its CA`, async (t) => {
    const { tls, write } = filesOf(t);
    const { port } = await start(t, tls, {}, { endpoint: 'peer' });
    /** Writes before the handshake is over, so the text arrives together with its end. */
    const visit = async (options: object) => {
      const socket = connect({ host: '127.0.0.1', port, maxVersion, ...options });
      let session: Buffer | undefined;
      let answer = '';
      socket.on('session', (offered: Buffer) => (session = offered));
      socket.on('data', (data) => (answer += data));
      socket.on('error', () => {}).end('hello');
      await new Promise((resolve) => socket.once('close', resolve));
      return { session, isServed: answer === 'hello' };
    };
    const refused = await visit(showing(STRANGER));
    const admitted = await visit(showing(OURS));
    assert.deepEqual([refused.isServed, admitted.isServed], [false, true]);
    write('ca.crt', form('successor').trusted);
    for (const { session } of [refused, admitted]) {
      assert.ok(session !== undefined);
      assert.equal((await visit({ ...showing(OURS), session })).isServed, false);
      assert.equal((await visit({ rejectUnauthorized: false, session })).isServed, false);
    }
  });

  test(`${maxVersion}: a refused server gets nothing that was written, and is not heard`, async (t) => {
    const { tls } = filesOf(t);
    const files = { ...tls, caFile: tls.trustedCaFile, skipsVerification: false };
    const dial = tlsDialer(readTlsClient(files), { host: '127.0.0.1' });
    const meet = async ({ cert, key }: Form): Promise<string[]> => {
      const heard: string[] = [];
      const server = createServer({ cert, key, maxVersion }, (socket) => {
        socket.on('error', () => {}).on('data', (data) => heard.push(String(data)));
        socket.write('answer');
      });
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const socket = dial({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });
      socket.on('error', () => {}).on('data', (data) => heard.push(String(data)));
      socket.end('password');
      await new Promise((resolve) => socket.once('close', resolve));
      await once(server.close(), 'close');
      return heard.sort();
    };
    assert.deepEqual(await meet(OURS), ['answer', 'password']);
    assert.deepEqual(await meet(STRANGER), []);
    assert.deepEqual(await meet(BORROWER), []);
  });
}

test('a name does not end at a zero byte', async (t) => {
  const { tls } = filesOf(t);
  const { port } = await start(t, { ...tls, allowedCommonNames: ['root'] });
  const called = (name: string) => form('ours', ({ leaf }) => (leaf.subject = nameOf(name)));
  assert.equal(await exchange(t, port, showing(called('root'))), 'hello');
  await assert.rejects(exchange(t, port, showing(called('root\0.guests'))));
});

test('a peer is not looked up by what only the resolver takes for its address', async (t) => {
  const names = { ...systemNameService, reverse: async () => [] };
  const { port } = await start(t, filesOf(t).tls, {}, { checksAddress: true }, names);
  const at = (name: string) =>
    showing(form('ours', ({ leaf }) => set(Id.names, sequence(dns(name)))(leaf)));
  for (const name of ['localhost', '127.0.0.1']) {
    assert.equal(await exchange(t, port, at(name)), 'hello');
  }
  for (const name of ['localhost\0.guests.test', '2130706433', '0x7f.1', '127.1']) {
    await assert.rejects(exchange(t, port, at(name)), JSON.stringify(name));
  }
});

test('a name that OpenSSL cannot read does not hide the address of a peer', async (t) => {
  const { server, port } = await start(t, filesOf(t).tls, {}, { checksAddress: true });
  const names = sequence(der(0x87, hex('7f000002')), der(0xa0));
  const elsewhere = form('ours', ({ leaf }) => set(Id.names, names)(leaf));
  await assert.rejects(exchange(t, port, showing(elsewhere)));
  assert.match((await server.line()).error, /valid for 127.0.0.2, not 127.0.0.1/);
});

test('the log tells why a trusted CA does not count', async (t) => {
  const old = form('old', ({ root }) => set(Id.names, sequence(uri(':a')))(root));
  const { server, port } = await start(t, filesOf(t, old.trusted).tls);
  await assert.rejects(exchange(t, port, showing(old)));
  assert.match((await server.line()).error, /trusted one is unreadable: x509: invalid subject alt/);
});

test('a negative serial number is admitted with one warning, and can be revoked', async (t) => {
  const old = (serial: string) =>
    form('old', ({ root, leaf }) => {
      root.serial = hex('80');
      leaf.serial = hex(serial);
    });
  const [sound, revoked] = [old('01'), old('ff7f')];
  const { tls, write } = filesOf(t, sound.trusted);
  const entries = sequence(sequence(der(2, hex('ff7f'))));
  const revocationListFile = write('crl', sequence(sequence(sequence(), sequence(), entries)));
  const { server, port } = await start(t, { ...tls, revocationListFile });
  for (const one of [sound, sound]) assert.equal(await exchange(t, port, showing(one)), 'hello');
  assert.equal(server.lines.length, 1);
  assert.match(JSON.stringify(server.lines), /negative serial number.*etcd 3.7 refuses/);
  await assert.rejects(exchange(t, port, showing(revoked)));
  assert.match(JSON.stringify(server.lines), /serial ff7f revoked/);
});

test('a malformed name is admitted as in etcd 3.4, unless its kind is restricted', async (t) => {
  const { port } = await start(t, filesOf(t).tls);
  const below = (excluded: Buffer, name: Buffer) =>
    form('ours', (plan) => {
      constraint(0xa1, excluded)(middle(plan), plan);
      withNames(name)(plan.leaf, plan);
    });
  const ask = (excluded: Buffer, name: Buffer) => exchange(t, port, showing(below(excluded, name)));
  const network = der(0x87, hex('0a000000ff000000'));
  for (const name of [dns('.a.test'), email('me@.a.test'), uri('urn:a'), uri('x://[a]')]) {
    assert.equal(await ask(network, name), 'hello');
    await assert.rejects(ask(der(name.readUInt8(0), 'b.test'), name), String(name));
  }
  for (const name of [dns('a.test.'), email('me'), uri('x://a:b')]) {
    await assert.rejects(ask(network, name), String(name));
  }
});
