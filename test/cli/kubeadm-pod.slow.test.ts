/** etcdctl as `kubectl exec` runs it: beside a member on port 2379, with kubeadm's files in /etc. */
import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { TestCa } from '../support/certificates.js';
import { RunningCommand, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';

const PKI = '/etc/kubernetes/pki/etcd';
const MUTUAL_TLS = [
  '--listen-client-urls=https://127.0.0.1:2379,https://127.0.0.2:2379',
  '--advertise-client-urls=https://127.0.0.2:2379',
  '--client-cert-auth',
  `--cert-file=${PKI}/server.crt`,
  `--key-file=${PKI}/server.key`,
  `--trusted-ca-file=${PKI}/ca.crt`,
];
const NEEDS_TLS = /^Error: 127\.0\.0\.1:2379 requires TLS: /;

const program = (name: string): string[] => [process.execPath, join(repositoryRoot, 'bin', name)];

/** A member in namespaces of its own, with its own loopback network and its own /etc. */
async function startPod(t: TestContext, flags: readonly string[]) {
  const directory = temporaryDirectory(t);
  const pki = join(directory, PKI);
  mkdirSync(pki, { recursive: true });
  const authority = TestCa.create(t);
  authority.issue('server', { names: ['IP:127.0.0.1', 'IP:127.0.0.2'] });
  authority.issue('healthcheck-client', { names: [], usages: 'clientAuth' });
  const files = ['server', 'healthcheck-client'].flatMap((name) => [`${name}.crt`, `${name}.key`]);
  for (const name of ['ca.crt', ...files])
    copyFileSync(join(authority.directory, name), join(pki, name));
  const setUp = 'ip link set lo up && mount --bind "$0/etc" /etc && exec "$@"';
  const member = new RunningCommand('unshare', [
    '--map-root-user',
    '--mount',
    '--net',
    'sh',
    '-c',
    setUp,
    directory,
    ...program('etcd'),
    `--data-dir=${directory}/data`,
    ...flags,
    '--listen-peer-urls=http://127.0.0.1:2380',
  ]);
  t.after(() => member.signal('SIGKILL'));
  await member.waitForError('ready to serve client requests', 60_000);
  const enter = [`--target=${member.pid}`, '--user', '--preserve-credentials', '--mount', '--net'];
  const etcdctl = (line: string, environment: Record<string, string> = {}) =>
    runCommand('nsenter', [...enter, ...program('etcdctl'), ...line.split(' ')], {
      environment: { ...environment, NODE_EXTRA_CA_CERTS: '' },
    });
  return { etcdctl, pki };
}

test('without options, etcdctl uses the health-check certificate of kubeadm', async (t) => {
  const { etcdctl, pki } = await startPod(t, MUTUAL_TLS);
  assert.equal((await etcdctl('put /registry/a 1')).stdout, 'OK\n');
  const keys = await etcdctl('get / --prefix -keys-only');
  assert.deepEqual(keys, { stdout: '/registry/a\n\n', stderr: '', exitCode: 0 });
  const health = await etcdctl('endpoint health --cluster');
  assert.match(health.stdout, /^https:\/\/127\.0\.0\.2:2379 is healthy/, health.stderr);

  await t.test('but not if an endpoint or a TLS setting is given', async () => {
    assert.match((await etcdctl('get a --endpoints=127.0.0.1:2379')).stderr, NEEDS_TLS);
    const variables = { ETCDCTL_ENDPOINTS: '127.0.0.1:2379' };
    assert.match((await etcdctl('get a', variables)).stderr, NEEDS_TLS);
    assert.match((await etcdctl('get a --insecure-transport')).stderr, NEEDS_TLS);
    const anonymous = await etcdctl(`get a --cacert=${PKI}/ca.crt --command-timeout=1s`);
    assert.equal(anonymous.exitCode, 1);
  });

  await t.test('and not if it cannot read the key', async () => {
    rmSync(join(pki, 'healthcheck-client.key'));
    assert.match((await etcdctl('get a')).stderr, NEEDS_TLS);
  });
});

test('a member without TLS is reached although the files of kubeadm are there', async (t) => {
  const url = 'http://127.0.0.1:2379';
  const flags = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
  const { etcdctl } = await startPod(t, flags);
  assert.deepEqual(await etcdctl('put a 1'), { stdout: 'OK\n', stderr: '', exitCode: 0 });
});
