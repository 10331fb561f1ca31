import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { defaultConfig } from '../../src/config/index.js';
import { localAddress, mayBeSwappedOut, warnOfOldNode } from '../../src/embed/machine.js';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import {
  Health,
  HealthCheckResponse,
  HealthCheckResponse_ServingStatus as Status,
} from '../../src/proto/generated/grpc_health_v1.js';
import { listen } from '../../src/transport/index.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { until } from '../support/wait.js';

test('memory is out of danger without swap, and where the service may not use it', () => {
  const machine = (files: Record<string, string>) => (path: string) => {
    const text = files[path];
    if (text === undefined) throw new Error('no such file');
    return text;
  };
  const titles = 'Filename Type Size Used Priority\n';
  const swap = { '/proc/swaps': `${titles}/dev/sda2 partition 1000 0 -2\n` };
  const group = { '/proc/self/cgroup': '0::/system.slice/etcd.service\n' };
  const limit = '/sys/fs/cgroup/system.slice/etcd.service/memory.swap.max';
  assert.equal(mayBeSwappedOut(machine({ '/proc/swaps': titles })), false);
  assert.equal(mayBeSwappedOut(machine({ ...swap, ...group, [limit]: '0\n' })), false);
  assert.equal(mayBeSwappedOut(machine({ ...swap, ...group, [limit]: 'max\n' })), true);
  assert.equal(mayBeSwappedOut(machine(swap)), true);
});

test('an older Node.js than the package needs gets a warning, but Bun and Deno do not', () => {
  const { engines } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'));
  const [major, minor] = engines.node.replace('>=', '').split('.').map(Number);
  const isWarned = (versions: Record<string, string>): boolean => {
    const warnings: string[] = [];
    warnOfOldNode(versions, { warn: (message) => warnings.push(message) });
    return warnings.length > 0;
  };
  const old = [`${major - 1}.99.0`, `${major}.${minor - 1}.9`];
  const all = [...old, `${major}.${minor}.0`, `${major + 1}.0.0`];
  assert.deepEqual(
    all.filter((node) => isWarned({ node })),
    old,
  );
  for (const runtime of ['bun', 'deno']) assert.ok(!isWarned({ node: '24.0.0', [runtime]: '2' }));
});

test('ports are shared between processes', async (context) => {
  const listenAt = (port: number) =>
    listen(
      { address: { kind: 'tcp', address: '127.0.0.1', port }, sharesPort: true },
      { handlers: { http1() {}, http2() {} }, logger: silentLogger },
    );
  const first = await listenAt(0);
  context.after(() => first.close());
  const second = await listenAt(Number(first.boundAddress.split(':')[1]));
  context.after(() => second.close());
  assert.equal(second.boundAddress, first.boundAddress);
});

test('with SetMemberLocalAddr connections come from the first advertised address', () => {
  const { featureGates } = defaultConfig();
  const address = (initialAdvertisePeerUrls: string[], SetMemberLocalAddr = true) => {
    const gates = { ...featureGates, SetMemberLocalAddr };
    const config = defaultConfig({ featureGates: gates, initialAdvertisePeerUrls });
    return localAddress(config, silentLogger);
  };
  const urls = ['http://127.0.0.1:2380', 'http://m1.example:2380', 'https://10.0.0.7:2380'];
  assert.equal(address(urls), '10.0.0.7');
  assert.equal(address(['http://[::1]:2380', 'http://[fd00::7]:2380']), 'fd00::7');
  assert.equal(address(['http://localhost:2380']), undefined);
  assert.equal(address(urls, false), undefined);
});

test('with StopGRPCServiceOnDefrag health checks send clients away meanwhile', async (context) => {
  const flags = ['--feature-gates=StopGRPCServiceOnDefrag=true'];
  const member = await startMember(context, { flags });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.grpc.close());
  const seen: Status[] = [];
  const watch = client.grpc.serverStream(Health.methods.watch.path, Buffer.alloc(0));
  watch.on('data', (bytes: Buffer) => seen.push(HealthCheckResponse.decode(bytes).status));
  watch.on('error', () => {});
  await until(() => seen.length === 1);
  await client.call(Maintenance.methods.defragment, {});
  await until(() => seen.length === 3);
  assert.deepEqual(seen, [Status.SERVING, Status.NOT_SERVING, Status.SERVING]);
  watch.cancel();
});

test('a start defragments if that frees as much as was asked for', async (context) => {
  const flags = ['--bootstrap-defrag-threshold-megabytes=2'];
  const member = await startMember(context, { flags });
  assert.match(member.output, /Skipping defragmentation/);
  const client = new EtcdClient(member.clientAddress);
  // More than the threshold, but less than the 4 MiB from which a running member frees space by itself.
  for (const key of ['a', 'b', 'c']) await client.put(key, 'x'.repeat(1 << 20));
  const { header } = await client.call(KV.methods.deleteRange, {
    key: Buffer.from('a'),
    rangeEnd: Buffer.from('z'),
  });
  await client.call(KV.methods.compact, { revision: header?.revision ?? 0, physical: true });
  client.grpc.close();
  await member.stop();
  await member.start();
  assert.match(member.output, /defragmenting at startup/);
  const sizeAfter = /"msg":"defragmented","current-db-size-bytes":(\d+)/.exec(member.output)?.[1];
  assert.ok(Number(sizeAfter) < 1 << 20, `${sizeAfter} bytes are left`);
});
