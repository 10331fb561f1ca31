/** Somebody has changed the image in kubeadm's manifest, but not in its ConfigMap. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { oracleServer } from '../support/programs.js';
import { RELEASES, startNode } from './kubeadm-node.js';
import { requireOwnEtcdctl, runEtcdctl } from './tls-client.js';

const KEY = '/registry/configmaps/kube-system/kubeadm-config';
const WARNING = 'the ConfigMap kubeadm-config names no image for etcd';

const configuration = (etcd: string): string =>
  `dns: {}\netcd:\n${etcd}\nimageRepository: registry.example.com\nkind: ClusterConfiguration\n`;

test('a start warns if kubeadm would put etcd back', async (t) => {
  const { member, endpoints, client } = await startNode(t, RELEASES['1.36']);
  const known = { endpoint: endpoints[0] ?? '', ...client };
  const warnings = (): number => member.output.split(WARNING).length - 1;
  for (const [value, expected] of [
    [configuration('  local:\n    dataDir: /var/lib/etcd\n    imageTag: 3.7.1-0'), 0],
    [configuration('  external:\n    endpoints: [https://10.0.0.1:2379]'), 0],
    ['k8s:enc:aescbc:v1:key1:', 0],
    [configuration('  local:\n    dataDir: /var/lib/etcd'), 1],
  ] as const) {
    assert.equal((await runEtcdctl(requireOwnEtcdctl(), known, 'put', KEY, value)).stdout, 'OK\n');
    await member.stop();
    await member.start();
    assert.equal(warnings(), expected, value);
  }
});

test('an etcd that is started on the data gives up, and kvorum goes on with everything', async (t) => {
  const program = oracleServer() ?? assert.fail('etcd is not on PATH (package etcd-server)');
  const member = await startMember(t, { flags: ['--snapshot-count=10'] });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  for (let count = 0; count < 50; count++) await client.put(`/registry/${count}`, 'value');
  await member.stop();

  const { dataDirectory, peerPort } = member;
  await assert.rejects(startMember(t, { program, dataDirectory, peerPort }), /invalid database/);
  await member.start();
  const keys = await runEtcdctl(
    requireOwnEtcdctl(),
    { endpoint: member.clientUrl },
    'get',
    '/registry/',
    '--prefix',
    '--print-value-only',
  );
  assert.equal(keys.stdout, 'value\n'.repeat(50));
});
