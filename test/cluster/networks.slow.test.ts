/** The programs in networks where Node's defaults fail and Go's do not. Each test has a network of its own. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { temporaryDirectory } from '../support/directories.js';
import { LanMachine, UNLESS_NAMESPACES as skip } from '../support/lan.js';
import { repositoryRoot } from '../support/repository.js';

const READY = 'ready to serve client requests';
const PATIENT = '--command-timeout=50s --dial-timeout=50s';

/** Connects to the wanted port of this machine, whatever the host. */
const PROXY = `
require('http').createServer().on('connect', ({ url }, client) => {
  console.log(url);
  const server = require('net').connect(url.split(':').at(-1), '127.0.0.1', () => client.write('HTTP/1.1 200 OK\\r\\n\\r\\n'));
  require('stream').pipeline(client, server, client, () => {});
}).listen(3128, '127.0.0.1', () => console.log('listening'))`;

async function setUp(t: TestContext, ...variables: string[]) {
  const machine = await LanMachine.createSwitch(t);
  const directory = temporaryDirectory(t);
  const words = (program: string, line: string): string[] => [
    'env',
    'NO_PROXY=',
    'no_proxy=',
    'http_proxy=',
    'https_proxy=',
    ...variables,
    process.execPath,
    join(repositoryRoot, 'bin', program),
    ...line.trim().split(/\s+/),
  ];
  return {
    machine,
    directory,
    etcd: (line: string) => machine.launch(...words('etcd', line)),
    etcdctl: (line: string) => machine.run(...words('etcdctl', `${PATIENT} ${line}`)),
  };
}

test('all reach each other only through a forward proxy', { skip }, async (t) => {
  const variables = ['HTTP_PROXY=127.0.0.1:3128', 'HTTPS_PROXY=127.0.0.1:3128'];
  const { machine, directory, etcd, etcdctl } = await setUp(t, ...variables);
  const proxy = machine.launch(process.execPath, '-e', PROXY);
  await proxy.waitForOutput('listening');
  await etcd(`--data-dir=${directory}/registry`).waitForError(READY);
  await etcdctl('--endpoints=192.0.2.9:2379 put /_etcd/registry/t/_config/size 2');
  const members = [1, 2].map((n) =>
    etcd(`--name=m${n} --data-dir=${directory}/m${n} --auto-tls --peer-auto-tls
      --listen-client-urls=https://127.0.0.1:1${n}379 --advertise-client-urls=https://192.0.2.${n}:1${n}379
      --listen-peer-urls=https://127.0.0.1:1${n}380 --initial-advertise-peer-urls=https://192.0.2.${n}:1${n}380
      --discovery-token=t --discovery-endpoints=192.0.2.9:2379 --enable-distributed-tracing
      --distributed-tracing-address=192.0.2.8:4317 --distributed-tracing-sampling-rate=1000000`),
  );
  await Promise.all(members.map((member) => member.waitForError(READY)));
  const secure = '--insecure-skip-tls-verify --endpoints=https://192.0.2.1:11379';
  assert.equal(await etcdctl(`${secure} put a b`), 'OK\n');
  etcd('grpc-proxy start --endpoints=https://192.0.2.2:12379 --insecure-skip-tls-verify');
  assert.equal(await etcdctl('--endpoints=127.0.0.1:23790 get a'), 'a\nb\n');
  await proxy.waitForOutput('192.0.2.8:4317');
  await members[0]?.waitForError('reached a peer through the proxy');
});

test('localhost is 127.0.0.1 too, where the network has only IPv6', { skip }, async (t) => {
  const { machine, directory, etcd, etcdctl } = await setUp(t);
  writeFileSync(join(directory, 'hosts'), '::1 localhost\n127.0.0.1 localhost\n');
  const script = `mount --bind "$0" /etc/hosts; ip link set lan up; ip addr add fd00::1/64 dev lan nodad`;
  await machine.run('sh', '-ec', script, join(directory, 'hosts'));
  const members = [1, 2].map((n) =>
    etcd(`--name=m${n} --data-dir=${directory}/m${n}
      --listen-client-urls=http://localhost:${n}379 --advertise-client-urls=http://localhost:${n}379
      --listen-peer-urls=http://localhost:${n}380 --initial-advertise-peer-urls=http://localhost:${n}380
      --initial-cluster=m1=http://localhost:1380,m2=http://localhost:2380`),
  );
  await Promise.all(members.map((member) => member.waitForError(READY)));
  assert.equal(await etcdctl('--endpoints=localhost:1379 put a b'), 'OK\n');
  etcd('gateway start --endpoints=localhost:1379 --listen-addr=localhost:3379');
  etcd('grpc-proxy start --endpoints=localhost:2379 --listen-addr=localhost:4379');
  for (const port of [3379, 4379]) {
    assert.equal(await etcdctl(`--endpoints=127.0.0.1:${port} get a`), 'a\nb\n');
  }
  const metrics = await machine.run('curl', '-s', '--noproxy', '*', '127.0.0.1:4379/metrics');
  assert.match(metrics, /^etcd_server_has_leader 1/m);
});
