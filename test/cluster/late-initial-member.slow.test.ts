/** While an initial member is missing, the cluster has only a placeholder for its version. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Auth, Cluster as ClusterService } from '../../src/proto/generated/etcdserverpb.js';
import {
  etcdVersion,
  missingProgramNotice,
  oracleServer,
  serverUnderTest,
} from '../support/programs.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';
import type { ClusterMember } from './support/cluster-member.js';

const { methods } = Auth;
const FIRST_PASSWORD = 'correct-horse-battery';
const PASSWORD = 'staple-in-the-log';
const flags = ['--bcrypt-cost=4'];
const etcd = oracleServer();
const skip = etcd === undefined && missingProgramNotice('etcd');

function untilClusterVersion({ clientAddress }: ClusterMember, version: string) {
  return waitUntil(`the cluster version ${version}`, async () => {
    const answer = await fetch(`http://${clientAddress}/version`);
    return (await answer.text()).includes(`"etcdcluster":"${version}"`);
  });
}

async function addRoot(member: ClusterMember): Promise<void> {
  const { client } = member;
  await untilClusterVersion(member, '3.0.0');
  await client.call(methods.userAdd, { name: 'root', password: FIRST_PASSWORD });
  await client.call(methods.userChangePassword, { name: 'root', password: PASSWORD });
  await client.call(methods.userGrantRole, { user: 'root', role: 'root' });
  await client.call(methods.authEnable, {});
}

async function logIn({ client }: ClusterMember, password: string): Promise<string> {
  return (await client.call(methods.authenticate, { name: 'root', password })).token;
}

/** Waits until the member has applied the last step of {@link addRoot}, and accepts the password. */
function untilAccepted(member: ClusterMember) {
  return waitUntil('a login', () => logIn(member, PASSWORD).then(Boolean, () => false));
}

function filesWithPasswords({ dataDirectory }: ClusterMember): string[] {
  return readdirSync(dataDirectory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => {
      const bytes = readFileSync(path);
      return bytes.includes(PASSWORD) || bytes.includes(FIRST_PASSWORD);
    });
}

test('a password that is set before the last initial member comes is in no file', async (t) => {
  const cluster = await Cluster.start(t, { size: 3, lateCount: 1, flags });
  const [first, second, late] = cluster.members;
  assert.ok(first && second && late);
  await addRoot(first);
  const token = await logIn(first, PASSWORD);
  await second.client.put('key', 'value', { metadata: { token } });
  await late.start();
  await untilAccepted(late);
  for (const member of cluster.members) await member.kill();
  assert.deepEqual(cluster.members.flatMap(filesWithPasswords), []);
});

test('an etcd that comes last can read what the others have logged', { skip }, async (t) => {
  assert.ok(etcd);
  const programs = [serverUnderTest(), serverUnderTest(), etcd];
  const cluster = await Cluster.start(t, { size: 3, lateCount: 1, programs });
  const [own, , foreign] = cluster.members;
  assert.ok(own && foreign);
  await untilClusterVersion(own, '3.0.0');
  await own.client.call(methods.authStatus, {});
  await own.client.put('key', 'value');
  await foreign.start();
  const minor = Math.min(Number(etcdVersion(etcd).split('.')[1]), 7);
  await untilClusterVersion(foreign, `3.${minor}.0`);
  await own.client.call(methods.authStatus, {});
  assert.equal(String((await foreign.client.get('key'))?.value), 'value');
  const { members } = await foreign.client.call(ClusterService.methods.memberList, {});
  assert.deepEqual(
    members.map(({ name, clientUrls }) => `${name} ${clientUrls}`).sort(),
    cluster.members.map(({ name, clientAddress }) => `${name} http://${clientAddress}`),
  );
});

for (const [leader, name] of ['kvorum', 'etcd'].entries()) {
  test(`an etcd among the first members knows the password, if ${name} leads`, {
    skip,
  }, async (t) => {
    assert.ok(etcd);
    const programs = [serverUnderTest(), etcd, serverUnderTest()];
    const cluster = await Cluster.start(t, { size: 3, lateCount: 1, leader, flags, programs });
    const [own, foreign] = cluster.members;
    assert.ok(own && foreign);
    await addRoot(own);
    await untilAccepted(foreign);
  });
}

for (const [leader, name] of ['etcd', 'kvorum'].entries()) {
  test(`an etcd that was away does not let root in without a password, if ${name} has led`, {
    skip,
  }, async (t) => {
    assert.ok(etcd);
    const programs = [etcd, ...Array.from({ length: 4 }, () => serverUnderTest())];
    const cluster = await Cluster.start(t, { size: 5, lateCount: 1, leader, flags, programs });
    const [foreign, own] = cluster.members;
    assert.ok(own && foreign);
    await cluster.lead(own);
    await foreign.kill();
    await cluster.waitForLeader();
    await addRoot(own);
    await foreign.start();
    await waitUntil('the etcd to ask for a user', () =>
      foreign.client.get('key').then(
        () => false,
        (error) => /user name is empty/.test(error.message),
      ),
    );
    await assert.rejects(logIn(foreign, ''), /authentication failed/);
  });
}
