/**
 * Records the data directory of an etcd for `recorded.slow.test.ts`, with what that etcd said of it:
 *
 *     node dist/test/recovery/migration/record.js <path of an etcd>
 *
 * It is killed after its last answers, and has been restarted once, compacted, and truncated its WAL.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { Permission_Type } from '../../../src/proto/generated/authpb.js';
import {
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
} from '../../../src/proto/generated/etcdserverpb.js';
import { CleanupList } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { startMember } from '../../support/member.js';
import { etcdVersion, programAt } from '../../support/programs.js';
import { testDataPath } from '../../support/repository.js';
import { type Expected, withoutPreallocation } from './support.js';

const PASSWORDS = new Map([
  ['root', 'of root'],
  ['alice', 'second'],
]);

async function writeBeforeRestart(client: EtcdClient): Promise<void> {
  await client.call(Lease.methods.leaseGrant, { id: 4369n, ttl: 36_000 });
  await client.call(Lease.methods.leaseGrant, { id: 4370n, ttl: 36_000 });
  for (const lease of [4369n, 4370n]) {
    const key = Buffer.from(`leased/${lease}`);
    await client.call(KV.methods.put, { key, value: Buffer.from('1'), lease });
  }
  await client.call(Lease.methods.leaseRevoke, { id: 4370n });
  for (let count = 0; count < 30; count++) await client.put(`key/${count % 20}`, `${count}`);
  await client.delete('key/7');
  const revision = await client.put('binary/\0ü', '');
  await client.call(KV.methods.compact, { revision: revision - 5, physical: true });
  const learner = { peerUrls: ['http://127.0.0.1:9'], isLearner: true };
  const { member } = await client.call(Cluster.methods.memberAdd, learner);
  await client.call(Cluster.methods.memberRemove, { id: member?.id ?? 0n });
}

async function writeAfterRestart(client: EtcdClient): Promise<void> {
  for (const name of ['root', 'developer']) await client.call(Auth.methods.roleAdd, { name });
  const perm = {
    permType: Permission_Type.READWRITE,
    key: Buffer.from('key/'),
    rangeEnd: Buffer.from('key0'),
  };
  await client.call(Auth.methods.roleGrantPermission, { name: 'developer', perm });
  await client.call(Auth.methods.userAdd, { name: 'root', password: 'of root' });
  await client.call(Auth.methods.userAdd, { name: 'alice', password: 'first' });
  await client.call(Auth.methods.userChangePassword, { name: 'alice', password: 'second' });
  await client.call(Auth.methods.userAdd, { name: 'bob', options: { noPassword: true } });
  await client.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(Auth.methods.userGrantRole, { user: 'alice', role: 'developer' });
  for (let count = 0; count < 20; count++) await client.put(`key/${count}`, `later ${count}`);
}

async function describeMember(client: EtcdClient): Promise<Expected> {
  const { kvs, header } = await client.range('');
  const revision = header?.revision ?? 0;
  const hashKV = [];
  for (const wanted of [revision, revision - 10]) {
    const answer = await client.call(Maintenance.methods.hashKv, { revision: BigInt(wanted) });
    hashKV.push({ revision: wanted, hash: answer.hash, compactRevision: answer.compactRevision });
  }
  const { members } = await client.call(Cluster.methods.memberList, {});
  const { raftAppliedIndex } = await client.call(Maintenance.methods.status, {});
  const { grantedTtl, keys } = await client.call(Lease.methods.leaseTimeToLive, {
    id: 4369n,
    keys: true,
  });
  const { users } = await client.call(Auth.methods.userList, {});
  const roleOf = new Map([
    ['root', ['root']],
    ['alice', ['developer']],
  ]);
  return {
    memberId: `${header?.memberId}`,
    clusterId: `${header?.clusterId}`,
    revision,
    hashKV,
    consistentIndex: Number(raftAppliedIndex),
    keys: kvs.map(({ key, value }) => ({ key: key.toString('base64'), value: value.toString() })),
    leases: [
      { id: '4369', grantedTTL: grantedTtl, keys: keys.map((key) => key.toString('base64')) },
    ],
    users: users.map((name) => ({
      name,
      roles: roleOf.get(name) ?? [],
      password: PASSWORDS.get(name) ?? null,
    })),
    roles: [
      {
        name: 'developer',
        permissions: [{ type: 'READWRITE', key: 'a2V5Lw==', rangeEnd: 'a2V5MA==' }],
      },
      { name: 'root', permissions: [] },
    ],
    members: members.map(({ id, name, peerUrls }) => ({ id: `${id}`, name, peerURLs: peerUrls })),
  };
}

/** Gzipped, and without what is only reserved. */
function save(dataDirectory: string, target: string): void {
  for (const directory of ['wal', 'snap']) {
    const source = join(dataDirectory, 'member', directory);
    const saved = join(target, 'data-dir', 'member', directory);
    mkdirSync(saved, { recursive: true });
    for (const name of readdirSync(source).filter((file) => !file.endsWith('.tmp'))) {
      const bytes = withoutPreallocation(readFileSync(join(source, name)), directory);
      writeFileSync(join(saved, `${name}.gz`), gzipSync(bytes, { level: 9 }));
    }
  }
}

async function record(path: string): Promise<void> {
  const program = programAt(path);
  const cleanup = new CleanupList();
  try {
    const dataDirectory = join(temporaryDirectory(cleanup), 'data');
    const member = await startMember(cleanup, {
      program,
      dataDirectory,
      name: 'm1',
      flags: ['--snapshot-count=20'],
    });
    const client = new EtcdClient(member.clientAddress);
    cleanup.after(() => client.close());
    await writeBeforeRestart(client);
    await member.stop();
    await member.start();
    await writeAfterRestart(client);
    const expected = await describeMember(client);
    await member.kill();
    const target = testDataPath('etcd-data', etcdVersion(program));
    save(dataDirectory, target);
    writeFileSync(join(target, 'expected.json'), `${JSON.stringify(expected, undefined, 1)}\n`);
    process.stdout.write(`${target}\n`);
  } finally {
    await cleanup.run();
  }
}

const [, , path] = process.argv;
if (path === undefined) throw new Error('name an etcd');
await record(path);
