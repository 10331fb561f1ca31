/** A call with TLS where there is none, or the other way round, is explained without waiting. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import test from 'node:test';
import { runCommand, untilPrinted } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { RELEASES, startNode } from './kubeadm-node.js';
import { requireOwnEtcdctl } from './tls-client.js';

/** With timeouts that outlast the test, only a command that does not wait can pass. */
const etcdctl = (endpoints: string, line: string) =>
  runCommand(requireOwnEtcdctl(), [
    `--endpoints=${endpoints}`,
    '--command-timeout=1h',
    '--dial-timeout=1h',
    ...line.split(' '),
  ]);

test('a plain call to a TLS port says so at once', async (t) => {
  const node = await startNode(t, RELEASES['1.36']);
  const [first = '', second = ''] = node.endpoints.map((url) => new URL(url).host);
  const advice = `${first} requires TLS: use https://${first} with --cacert, and --cert and --key`;
  for (const line of [
    'get a',
    'put a b',
    'watch a',
    'lease keep-alive 1',
    'lock a',
    'get a --user=a:b',
    'endpoint health',
    'endpoint status',
    `snapshot save ${join(temporaryDirectory(t), 'db')}`,
  ]) {
    const { stderr, exitCode } = await etcdctl(first, line);
    assert.ok(exitCode !== 0 && exitCode !== null && stderr.includes(advice), `${line}: ${stderr}`);
  }
  assert.match((await etcdctl(`http://${first}`, 'get a')).stderr, /requires TLS/);
  assert.match((await etcdctl(`${first},${second}`, 'get a')).stderr, /requires TLS/);

  await t.test('but another endpoint that serves is used', async () => {
    const { clientAddress } = await startMember(t);
    assert.equal((await etcdctl(`${first},${clientAddress}`, 'put a b')).stdout, 'OK\n');
  });

  await t.test('and is the reason given when the other endpoints are down', async () => {
    const [port] = await freePorts(1);
    const line = 'get a --command-timeout=3s';
    const { stderr } = await untilPrinted(/TLS/, () => etcdctl(`${first},127.0.0.1:${port}`, line));
    assert.match(stderr, /requires TLS/);
  });
});

test('a call with TLS to a plain port says so at once', async (t) => {
  const { clientAddress } = await startMember(t);
  assert.deepEqual(await etcdctl(`https://${clientAddress}`, 'get a'), {
    stdout: '',
    stderr: `Error: ${clientAddress} does not use TLS: use http://${clientAddress}\n`,
    exitCode: 1,
  });
});

test('a port that serves both, and drops one connection, is tried again', async (t) => {
  const TLS_HANDSHAKE = 0x16;
  const { clientPort: plainPort } = await startMember(t);
  const { clientPort: securePort } = (await startNode(t, RELEASES['1.36'])).member;
  let connections = 0;
  const both = createServer((socket) => {
    socket.on('error', () => {});
    if (connections++ === 0) return void socket.destroy();
    socket.once('data', (first) => {
      const member = connect(first[0] === TLS_HANDSHAKE ? securePort : plainPort, '127.0.0.1');
      member.write(first);
      pipeline(socket, member, socket, () => {});
    });
  });
  const [port] = await freePorts(1);
  await once(both.listen(port, '127.0.0.1'), 'listening');
  t.after(() => void both.close());
  const { stdout, stderr } = await etcdctl(`127.0.0.1:${port}`, 'put a b');
  assert.equal(stdout, 'OK\n', stderr);
});
