/** Other programs judge what `kvorum certs` makes and prints. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import { request } from 'node:https';
import { dirname, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { shellLine } from '../../../src/base/shell-line.js';
import { RunningCommand, runCommand } from '../../support/command.js';
import { freePortPair } from '../../support/ports.js';
import { oracleServer, requireProgram } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';
import { waitUntil } from '../../support/wait.js';
import { Certs, printedCommands } from './run.js';

const ENVIRONMENT = { PATH: `${join(repositoryRoot, 'bin')}:${process.env.PATH}` };

/** Makes a CA in the directory as an administrator would. */
async function opensslCa(certs: Certs, options: string): Promise<void> {
  mkdirSync(certs.directory);
  const files = ['-keyout', certs.path('ca.key'), '-out', certs.path('ca.crt')];
  const words = ['req', '-x509', '-utf8', '-days', '400', '-subj', '/C=DE/O=Bäcker/CN=etcd-ca'];
  const { exitCode, stderr } = await runCommand('openssl', [
    ...words,
    ...files,
    ...options.split(' '),
  ]);
  assert.equal(exitCode, 0, stderr);
}

const P256 = '-newkey ec -pkeyopt ec_paramgen_curve:P-256';

test("openssl's strict check accepts certificates of our CA and of its own", async (t) => {
  if (requireProgram(t, 'openssl') === undefined) return;
  // The first is kubeadm's kind.
  const keys = ['-newkey rsa:2048', '-newkey ed25519', P256.replace('256', '384'), undefined];
  for (const key of keys) {
    const certs = new Certs(t);
    if (key !== undefined) await opensslCa(certs, `${key} -nodes -addext keyUsage=keyCertSign`);
    for (const line of ['create m1=db.example,fd00::1', 'renew --ca']) {
      await certs.run(line);
      const { stdout, stderr } = await runCommand('openssl', [
        'verify',
        '-x509_strict',
        '-check_ss_sig',
        '-purpose',
        'sslserver',
        '-verify_ip',
        'fd00::1',
        '-CAfile',
        certs.path('m1/ca.crt'),
        certs.path('m1/tls.crt'),
      ]);
      assert.match(stdout, /: OK\n$/, `${key}: ${stderr}`);
    }
  }
});

test('an intermediate CA signs, but cannot renew itself', async (t) => {
  if (requireProgram(t, 'openssl') === undefined) return;
  const [root, certs] = [new Certs(t), new Certs(t)];
  await root.run('create --client root');
  await opensslCa(certs, `${P256} -nodes -CA ${root.path('ca.crt')} -CAkey ${root.path('ca.key')}`);
  await certs.run('create m1=a');
  await certs.refuses('renew --ca', /only the CA that has signed/);
});

test('a CA whose certificates would be refused signs none', async (t) => {
  if (requireProgram(t, 'openssl') === undefined) return;
  const cases: [string, RegExp][] = [
    [`${P256} -passout pass:secret`, /it is encrypted/],
    [`${P256} -nodes -addext keyUsage=digitalSignature`, /may not sign certificates/],
    [`${P256} -nodes -addext extendedKeyUsage=serverAuth`, /incompatible key usage/],
    [`${P256} -nodes -addext nameConstraints=permitted;DNS:other`, /not authorized to sign/],
    ['-newkey ed448 -nodes', /cannot sign with a key of type ed448/],
  ];
  for (const [options, error] of cases) {
    const certs = new Certs(t);
    await opensslCa(certs, options);
    await certs.refuses('create m1=db.example', error);
  }
});

const peerPort = async (): Promise<number> => (await freePortPair()) + 1;

/** A request with the certificate of `name`, on a new connection. */
function send(certs: Certs, name: string, url: string, body?: string): Promise<string> {
  const [ca, cert, key] = ['ca.crt', 'tls.crt', 'tls.key'].map((file) =>
    readFileSync(certs.path(`${name}/${file}`)),
  );
  const options = { ca, cert, key, agent: false, method: body === undefined ? 'GET' : 'POST' };
  return new Promise((resolve) => {
    request(url, options, async (response) => resolve((await response.toArray()).join('')))
      .on('error', ({ message }) => resolve(message))
      .end(body);
  });
}

async function runsAsPrinted(t: TestContext, server: string): Promise<void> {
  const certs = new Certs(t, "Ann's certs");
  const inShell = (script: string): string[] => [
    '-ec',
    `cd "$0"\n${script}`,
    dirname(certs.directory),
  ];
  const start = async (command: string): Promise<void> => {
    // Without its subshell, the signal reaches the member.
    const script = command.replace(/^\((.*)kvorum\)$/, (_, start) => start + server);
    const member = new RunningCommand('sh', inShell(script), ENVIRONMENT);
    t.after(() => member.signal('SIGKILL'));
    await member.waitForError('ready to serve client requests');
  };
  const port = await peerPort();
  const [first = '', login] = printedCommands(
    await certs.run(`create m1=localhost:${port} --client root --anonymous-client web`),
  );
  const attempt = (line: string) =>
    runCommand('sh', inShell(`${login}\n${line}`), { environment: ENVIRONMENT });
  await start(first);

  const newPort = await peerPort();
  const [add = '', second = ''] = printedCommands(
    await certs.run(`create m2=127.0.0.1:${newPort}`),
  );
  let added = await attempt(add);
  if (server !== 'kvorum') {
    assert.match(added.stderr, /does not report/);
    const answers = [...added.stderr.matchAll(/--setting (\w+)=VALUE/g)].map(([, name = '']) => {
      if (name.endsWith('URLS')) return `--setting ${name}=https://127.0.0.1:${newPort - 1}`;
      return `--setting ${name}=${name.endsWith('AUTH') ? 'true' : 'kvorum-member'}`;
    });
    added = await attempt(`${add} ${answers.join(' ')}`);
  }
  assert.equal(added.exitCode, 0, added.stderr);
  await certs.run('renew --ca');
  assert.match(added.stderr, server === 'kvorum' ? /with the settings of m1\n$/ : /^Wrote /);
  await start(second);

  const put = await send(certs, 'web', `https://127.0.0.1:${port - 1}/v3/kv/put`, '{"key":"YQ=="}');
  assert.match(put, /"revision":"2"/);
  const members = `https://127.0.0.1:${port}/members`;
  await waitUntil('m2 is listed', async () => (await send(certs, 'm2', members)).includes('"m2"'));
  for (const name of ['root', 'web'])
    assert.doesNotMatch(await send(certs, name, members), /peerURLs/);

  const enabled = await attempt(
    'kvorum user add root --no-password; kvorum auth enable; kvorum put a b',
  );
  assert.match(enabled.stdout, /\nOK\n$/, enabled.stderr);
  const asMember = await attempt(`${login?.replaceAll('/root/tls', '/m1/tls')}\nkvorum get a`);
  assert.match(asMember.stderr, /permission denied/);
}

test('the printed commands start a member and add another, and clients stay off the peer port', (t) =>
  runsAsPrinted(t, 'kvorum'));

test('the same with a real etcd', async (t) => {
  const etcd = oracleServer();
  if (etcd === undefined) return void requireProgram(t, 'etcd');
  await runsAsPrinted(t, shellLine(etcd.command, ...etcd.leadingArguments));
});
