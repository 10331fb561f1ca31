/** Certificates that OpenSSL dislikes and Go accepts, in each program; and who is blamed for a refusal. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { Client } from '@grpc/grpc-js';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { DialerCredentials } from '../../src/transport/grpc-js-credentials.js';
import { TlsConnector } from '../../src/transport/tls/connector.js';
import {
  formOf,
  Id,
  type Plan,
  planOf,
  set,
  Usage,
  usages,
} from '../compat/tls/certificate-forms.js';
import { answers } from '../compat/tls/judges.js';
import { hex, keysOf, pem } from '../compat/tls/mint.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { exchange, PLAIN, start } from '../transport/tls-server.js';
import { etcdctlArguments, requireOwnEtcdctl, runEtcdctl } from './tls-client.js';

const etcdctl = requireOwnEtcdctl();
const DEPENDENCIES = { clock: systemClock, logger: silentLogger };

/** A recipe for Kubernetes that is widely copied. */
function forEncipherment({ leaf }: Plan): void {
  leaf.keys = keysOf('rsa2048', 'leaf');
  set(Id.keyUsage, hex('03020430'))(leaf);
  usages(Usage.server, Usage.client)(leaf);
}

/** The files of a certificate. All with the same name have the same CA. */
function issue(t: TestContext, change: (plan: Plan) => void = () => {}, name = 'ours') {
  const plan = planOf(name);
  change(plan);
  const { cert, key, trusted } = formOf('', plan);
  const directory = temporaryDirectory(t);
  const write = (file: string, text: string): string => {
    writeFileSync(join(directory, file), text);
    return join(directory, file);
  };
  return {
    certFile: write('own.crt', cert),
    keyFile: write('own.key', key),
    caFile: write('ca.crt', trusted),
  };
}

async function serve(t: TestContext, { certFile, keyFile, caFile }: ReturnType<typeof issue>) {
  const [port = 0] = await freePorts(1);
  const endpoint = `https://127.0.0.1:${port}`;
  const member = await startMember(t, {
    flags: [
      `--listen-client-urls=${endpoint}`,
      `--advertise-client-urls=${endpoint}`,
      `--cert-file=${certFile}`,
      `--key-file=${keyFile}`,
      `--trusted-ca-file=${caFile}`,
      '--client-cert-auth',
    ],
  });
  return { member, endpoint, caFile };
}

test('only the extended usage of a certificate counts, for clients and servers', async (t) => {
  const server = await serve(t, issue(t, forEncipherment));
  const changes: Record<string, (plan: Plan) => void> = {
    forEncipherment,
    anyExtendedKeyUsage: ({ leaf }) => usages(Usage.any)(leaf),
    nsCertType: ({ leaf }) => set(Id.netscape, hex('03020640'))(leaf),
    'subject of its authority': ({ leaf, root }) => Object.assign(leaf, { subject: root.subject }),
  };
  for (const [name, change] of Object.entries(changes)) {
    const put = await runEtcdctl(etcdctl, { ...server, files: issue(t, change) }, 'put', 'k', 'v');
    assert.equal(put.stdout, 'OK\n', `${name}: ${put.stderr}`);
  }
});

test('members whose certificates are only for encipherment form a cluster', async (t) => {
  const { certFile, keyFile, caFile } = issue(t, forEncipherment);
  const urls = (await freePorts(2)).map((port) => `https://127.0.0.1:${port}`);
  const launch = (url: string, index: number) =>
    startMember(t, {
      name: `m${index}`,
      flags: [
        `--listen-peer-urls=${url}`,
        `--initial-advertise-peer-urls=${url}`,
        `--peer-cert-file=${certFile}`,
        `--peer-key-file=${keyFile}`,
        `--peer-trusted-ca-file=${caFile}`,
        '--peer-client-cert-auth',
        `--initial-cluster=m0=${urls[0]},m1=${urls[1]}`,
      ],
    });
  for (const { clientUrl } of await Promise.all(urls.map(launch))) {
    const put = await runEtcdctl(etcdctl, { endpoint: clientUrl }, 'put', 'k', 'v');
    assert.equal(put.stdout, 'OK\n', put.stderr);
  }
});

test('the gRPC client of proxy and discovery accepts such a server, and refuses a stranger', async (t) => {
  const own = issue(t, forEncipherment);
  const { endpoint } = await serve(t, own);
  const stranger = issue(t, undefined, 'stranger');
  const status = (caFile: string): Promise<string> => {
    const tls = new TlsConnector({ ...PLAIN, ...own, trustedCaFile: caFile }, DEPENDENCIES);
    const credentials = new DialerCredentials(tls.dialer('127.0.0.1'));
    const client = new Client(new URL(endpoint).host, credentials);
    t.after(() => client.close());
    const same = (bytes: Buffer): Buffer => bytes;
    return new Promise((resolve) => {
      const path = '/etcdserverpb.Maintenance/Status';
      client.makeUnaryRequest(path, same, same, Buffer.alloc(0), (error) =>
        resolve(error?.details ?? 'OK'),
      );
    });
  };
  assert.equal(await status(own.caFile), 'OK');
  assert.match(await status(stranger.caFile), /x509: certificate signed by unknown authority/);
});

test('etcdctl names the file that is broken, and no other', async (t) => {
  const good = issue(t);
  const broken = join(temporaryDirectory(t), 'broken');
  const complaint = async (flag: keyof typeof good, content: string): Promise<string> => {
    writeFileSync(broken, content);
    const files = { ...good, [flag]: broken };
    const client = { endpoint: 'https://127.0.0.1:1', caFile: files.caFile, files };
    const { stderr } = await runEtcdctl(etcdctl, client, 'get', 'k');
    return /^Error: .*/m.exec(stderr)?.[0].replace(broken, 'FILE') ?? stderr;
  };
  const encrypted = keysOf('p256', '0').privateKey.export({
    type: 'pkcs8',
    format: 'pem',
    cipher: 'aes-128-cbc',
    passphrase: 'secret',
  });
  assert.deepEqual(
    [
      await complaint('keyFile', ''),
      await complaint('keyFile', String(encrypted)),
      await complaint('certFile', pem('CERTIFICATE', hex('0500'))),
      await complaint('caFile', ''),
    ],
    [
      'Error: tls: failed to find any PEM data in key input (FILE)',
      'Error: tls: failed to parse private key: it is encrypted (FILE)',
      'Error: x509: malformed certificate (FILE)',
      'Error: no certificate found in FILE',
    ],
  );
});

test('a refused client is told what to look at, and the log says where and who it is', async (t) => {
  const { certFile, keyFile, caFile } = issue(t);
  const { server, port } = await start(t, { ...PLAIN, certFile, keyFile, trustedCaFile: caFile });
  const plan = planOf('ours');
  usages(Usage.server)(plan.leaf);
  for (const [name, form] of [
    ['stranger 0', formOf('', planOf('stranger'))],
    ['ours 0', formOf('', plan)],
    [undefined, { cert: '', key: '' }],
  ] as const) {
    await assert.rejects(exchange(t, port, { ...form, rejectUnauthorized: false }));
    const line = await server.line();
    assert.match(String(line['remote-addr']), /^127\.0\.0\.1:\d+$/);
    assert.equal(line['common-name'], name);
  }
  const files = issue(t, undefined, 'stranger');
  const client = { endpoint: `https://127.0.0.1:${port}`, caFile, files };
  const { stderr } = await runEtcdctl(etcdctl, client, 'get', 'k');
  assert.match(stderr, /may refuse the certificate of --cert/);
});

test('a certificate that contains a trusted one as text is not taken for it', async (t) => {
  const { certFile, keyFile, caFile } = issue(t);
  const { server, port } = await start(t, { ...PLAIN, certFile, keyFile, trustedCaFile: caFile });
  const plan = planOf('stranger');
  set(Id.unknown, Buffer.from(`\n${formOf('', planOf('ours')).cert}`))(plan.leaf);
  await assert.rejects(exchange(t, port, { ...formOf('', plan), rejectUnauthorized: false }));
  assert.match((await server.line()).error, /signed by unknown authority$/);
});

test('CAs that name each other as issuers do not hold a member up', async (t) => {
  const plan = planOf('ours', 1);
  const [, department = plan.root] = plan.chain;
  const twin = { ...plan.root, issuer: department };
  set(Id.keyUsage, hex('03020780'))(twin);
  plan.trusted = [twin, department, plan.root];
  const form = formOf('', plan);
  const own = issue(t, undefined, 'server');
  writeFileSync(own.caFile, form.trusted);
  const { endpoint } = await serve(t, own);
  assert.equal(await answers(Number(new URL(endpoint).port), form), true);
});

test('the system trusts the CAs in the directories of SSL_CERT_DIR', async (t) => {
  const files = issue(t);
  const { endpoint } = await serve(t, files);
  const args = [...etcdctlArguments({ endpoint, files }), 'put', 'k', 'v'];
  const environment = { SSL_CERT_DIR: `${temporaryDirectory(t)}/absent:${dirname(files.caFile)}` };
  const { stdout, stderr } = await runCommand(etcdctl, args, { environment });
  assert.equal(stdout, 'OK\n', stderr);
});
