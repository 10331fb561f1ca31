import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { Cluster as ClusterService, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { restoreSnapshot } from '../../src/recovery/restore/index.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { sampled, UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';
import { ClusterRun } from './support/run.js';

for (const size of sampled([3, 5], 2)) {
  test(`${size} members of one --initial-cluster serve as one`, async (context) => {
    const run = await ClusterRun.start(context, { size, leader: 0 });
    const { cluster } = run;
    const leader = await cluster.waitForLeader();
    for (const member of cluster.members) {
      const { header, members } = await member.client.call(ClusterService.methods.memberList, {});
      assert.deepEqual(members.map(({ name }) => name).sort(), namesOf(cluster.members));
      assert.equal(header?.memberId, member.id);
      const status = await member.client.call(Maintenance.methods.status, {});
      assert.equal(status.leader, leader.id);
      assert.equal(status.isLearner, false);
    }
    await run.finish();
  });
}

test('a member that was started before its --initial-cluster was set says that it is alone', async (context) => {
  const dataDirectory = join(temporaryDirectory(context), 'data');
  const early = await startMember(context, { dataDirectory });
  assert.doesNotMatch(early.output, /is a cluster of its own/);
  await early.stop();
  const flags = ['--initial-cluster=default=http://127.0.0.1:1,other=http://127.0.0.1:2'];
  const { output } = await startMember(context, { dataDirectory, flags });
  assert.match(output, /is a cluster of its own and does not join the others in --initial-cluster/);
});

test('a member whose data is gone is not let in with its old flags, but told the way', {
  skip: UNLESS_FULL,
}, async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const lost = await cluster.follower();
  await lost.kill();
  rmSync(lost.dataDirectory, { recursive: true });
  const members = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  const id = lost.id.toString(16);
  for (const state of ['new', 'existing'] as const) {
    lost.create(members, state);
    const told = `member ${id} has already been bootstrapped.*etcdctl member remove ${id}`;
    await assert.rejects(lost.start(), new RegExp(told));
  }
});

test('a member whose data is gone does not help to elect one that lacks writes', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const stale = await cluster.follower();
  await stale.kill();
  const [one, other] = cluster.others(stale);
  assert.ok(one !== undefined && other !== undefined);
  await one.client.put('key', 'acknowledged');
  // All lose power, and one of the two that have the write gets a new disk.
  await one.kill();
  await other.kill();
  rmSync(other.dataDirectory, { recursive: true });
  const members = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  other.create(members, 'new');
  const refused = assert.rejects(
    other.start(),
    /has already been bootstrapped, and its data is gone/,
  );
  // At first it can ask nobody, then only the one that may not know that it has served.
  const reasonsAbout = ({ peerUrl }: typeof stale): string[] =>
    other.output
      .split('\n')
      .filter((line) => line.includes('waiting for other members') && line.includes(peerUrl));
  await waitUntil('a question to nobody', () => reasonsAbout(stale).length > 0);
  const returning = stale.start();
  // If that one does know, its answer ends the start.
  await waitUntil('its answer', () => reasonsAbout(stale).length > 1 || !other.isServing);
  await one.start();
  await Promise.all([returning, refused]);
  assert.equal((await stale.client.get('key'))?.value.toString(), 'acknowledged');
  // The data directory that it has created does not keep it from joining again, whatever has changed meanwhile.
  await cluster.remove(other);
  const another = await cluster.add('another');
  const added = { peerUrls: [other.peerUrl] };
  await cluster.reconfigure((client) => client.call(ClusterService.methods.memberAdd, added));
  other.create(`${members},another=${another.peerUrl}`, 'existing');
  await other.start();
  assert.equal((await other.client.get('key'))?.value.toString(), 'acknowledged');
});

test('a member that has begun anew alone stops when the others of its old cluster return', {
  skip: UNLESS_FULL,
}, async (context) => {
  const cluster = await Cluster.start(context, { size: 1 });
  const first = await cluster.waitForLeader();
  const others = [await cluster.add('second'), await cluster.add('third')];
  await first.client.put('key', 'old');
  for (const member of cluster.members) await member.kill();
  rmSync(first.dataDirectory, { recursive: true });
  // Its first settings name nobody whom it could ask.
  first.create(`${first.name}=${first.peerUrl}`, 'new');
  await first.start();
  await Promise.all(others.map((member) => member.start()));
  await first.waitForOwnEnd();
  assert.match(first.output, /this data directory was emptied or restored/);
  // A supervisor starts it again, and then the others reach it before it leads. It may end before it is ready.
  for (let start = 0; start < 3; start++) {
    await first.start().catch(() => {});
    await first.waitForOwnEnd();
  }
  assert.equal((await others[0]?.client.get('key'))?.value.toString(), 'old');
});

test('a member that was not restored gets the restored data from the others', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const { client } = await cluster.waitForLeader();
  await client.put('key', 'value');
  const parts = await client.collect(Maintenance.methods.snapshot, {});
  const snapshotPath = join(temporaryDirectory(context), 'snapshot.db');
  writeFileSync(snapshotPath, Buffer.concat(parts.map(({ blob }) => blob)));
  for (const member of cluster.members) await member.kill();
  const initialMembers = cluster.members.map(({ name, peerUrl }) => ({
    name,
    peerUrls: [peerUrl],
  }));
  const members = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  const [forgotten, ...others] = cluster.members;
  assert.ok(forgotten !== undefined);
  for (const member of cluster.members) {
    const { name, dataDirectory: dataDir } = member;
    rmSync(dataDir, { recursive: true });
    member.create(members, 'new');
    if (member === forgotten) continue;
    const options = { snapshotPath, dataDir, walDir: '', name, initialMembers, revisionBump: 0 };
    await restoreSnapshot(
      { ...options, initialClusterToken: 'etcd-cluster', skipHashCheck: false },
      { clock: systemClock, logger: silentLogger },
    );
  }
  await Promise.all(others.map((member) => member.start()));
  await forgotten.start();
  assert.equal((await forgotten.client.get('key'))?.value.toString(), 'value');
});

test('--force-new-cluster is refused while the others have a quorum, and works when it is lost', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const { client } = await cluster.waitForLeader();
  await client.put('key', 'value');
  const [first, ...others] = cluster.members;
  assert.ok(first !== undefined);
  await first.stop();
  const { name, dataDirectory, peerUrl } = first;
  const forced = () =>
    startMember(context, {
      name,
      dataDirectory,
      peerPort: Number(new URL(peerUrl).port),
      flags: ['--force-new-cluster'],
    });
  await assert.rejects(forced(), /2 of the 2 other members answer.*remove --force-new-cluster/);
  for (const member of others) await member.kill();
  const alone = new EtcdClient((await forced()).clientAddress);
  context.after(() => alone.close());
  assert.equal((await alone.get('key'))?.value.toString(), 'value');
  await alone.put('key', 'other');
});

test('--force-new-cluster has no effect on an empty data directory, as in etcd', async (context) => {
  const member = await startMember(context, { flags: ['--force-new-cluster'] });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await client.put('key', 'value');
});

function namesOf(members: readonly { name: string }[]): string[] {
  return members.map(({ name }) => name).sort();
}
