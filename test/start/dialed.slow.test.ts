/** A member that was added to a cluster, and is started without the settings that `member add` has printed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { Findings } from '../../src/findings/index.js';
import { Cluster } from '../../src/proto/generated/etcdserverpb.js';
import type { ServerOptions } from '../../src/server/index.js';
import { SimClient } from '../sim/client.js';
import { SimCluster } from './sim-cluster.js';
import { alone, assertStayOut, SAVE_MS, start } from './steps.js';

const DEFAULT_URLS = ['http://localhost:2380'];
const WITHOUT_SETTINGS = {
  mayLackPeerUrl: true,
  advertisePeerUrls: DEFAULT_URLS,
  initialMembers: [{ name: 'b', peerUrls: DEFAULT_URLS }],
};
const NAMES_THE_SETTINGS =
  /dials this member at b:2380, but it advertises http:\/\/localhost:2380.*--initial-advertise-peer-urls.*--initial-cluster-state=existing.*a new --initial-cluster-token/;

/** `a` serves the key `kept`; `b` has these settings, and is neither started nor added. */
async function withJoiner(settings: Partial<ServerOptions>, seed = 1): Promise<SimCluster> {
  const server = {
    autoReplace: false,
    initialClusterToken: 'etcd-cluster',
    strictReconfigCheck: true,
  };
  const cluster = new SimCluster({ names: ['a', 'b'], server, seed });
  const { a, b } = cluster;
  cluster.isSplit = true;
  a.configure(alone(a));
  b.configure({ ...alone(b), ...settings });
  await start(cluster, a);
  await cluster.put('kept');
  return cluster;
}

async function add(cluster: SimCluster, isLearner = true): Promise<void> {
  const request = { peerUrls: [cluster.b.peerUrl], isLearner };
  const client = new SimClient(cluster.a, cluster.scheduler);
  await cluster.settle(client.call(Cluster.methods.memberAdd, request));
}

async function assertJoins(cluster: SimCluster): Promise<void> {
  const { a, b } = cluster;
  b.kill();
  b.configure({
    advertisePeerUrls: [b.peerUrl],
    initialClusterState: 'existing',
    initialMembers: [a, b].map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] })),
  });
  b.start();
  await untilJoined(cluster);
}

async function untilJoined(cluster: SimCluster): Promise<void> {
  const { a, b } = cluster;
  await cluster.until(() => Boolean(b.service) && b.server?.clusterId === a.server?.clusterId);
  assert.equal(b.server?.store.revision, a.server?.store.revision);
}

for (const isLearner of [true, false]) {
  test(`a ${isLearner ? 'learner' : 'voter'} without its peer URL names what it lacks, and joins with it`, async () => {
    const cluster = await withJoiner({ ...WITHOUT_SETTINGS, listenForCallsMs: 1500 });
    await add(cluster, isLearner);
    await assertStayOut(cluster, cluster.b);
    assert.match(String(cluster.b.failure), NAMES_THE_SETTINGS);
    assert.ok(!cluster.plans.includes('b: found'));
    await assertJoins(cluster);
  });
}

test('a member that advertises the address of its machine is told the URL that was added', async () => {
  const peerUrls = ['http://10.0.0.4:2380'];
  const cluster = await withJoiner({
    mayLackPeerUrl: true,
    advertisePeerUrls: peerUrls,
    initialMembers: [{ name: 'b', peerUrls }],
    listenForCallsMs: 1500,
  });
  await add(cluster);
  await assertStayOut(cluster, cluster.b);
  assert.match(
    String(cluster.b.failure),
    /waits for a new member at http:\/\/b:2380; if that is this one/,
  );
  await assertJoins(cluster);
});

test('it stays out while its cluster is silent, until it gets a new token', async () => {
  const cluster = await withJoiner({ ...WITHOUT_SETTINGS, listenForCallsMs: 1500 });
  const { a, b } = cluster;
  await add(cluster);
  await assertStayOut(cluster, b);
  a.kill();
  await assertStayOut(cluster, b);
  assert.match(String(b.failure), NAMES_THE_SETTINGS);
  b.configure({ initialClusterToken: 'new' });
  await start(cluster, a, b);
  await cluster.run(5000);
  assert.deepEqual(await cluster.keysAt(b), []);
});

test('it forgets the cluster that has dialed it when it is told another peer URL', async () => {
  const cluster = await withJoiner({ ...WITHOUT_SETTINGS, listenForCallsMs: 1500 });
  const { b } = cluster;
  await add(cluster);
  await assertStayOut(cluster, b);
  const peerUrls = ['http://10.0.0.4:2380'];
  const initialMembers = [{ name: 'b', peerUrls }];
  b.configure({ mayLackPeerUrl: false, advertisePeerUrls: peerUrls, initialMembers });
  await start(cluster, b);
  await cluster.run(5000);
  assert.deepEqual(await cluster.keysAt(b), []);
});

for (const walDir of ['', '/wal']) {
  test(`a late call ends an unused cluster of one, with --wal-dir=${walDir}`, async () => {
    const cluster = await withJoiner({ ...WITHOUT_SETTINGS, walDir });
    const { a, b } = cluster;
    await start(cluster, b);
    await add(cluster);
    await cluster.until(() => !b.isAlive);
    assert.match(String(b.failure), NAMES_THE_SETTINGS);
    a.kill();
    await assertStayOut(cluster, b);
    await start(cluster, a);
    await assertJoins(cluster);
  });
}

test('after a late call, a member that has its peer URL joins by itself', async () => {
  const cluster = await withJoiner({});
  await start(cluster, cluster.b);
  await add(cluster);
  await untilJoined(cluster);
  assert.doesNotMatch(cluster.log.join('\n'), /fatal/);
});

test('a member that is dialed during its bootstrap never serves the empty store', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const cluster = await withJoiner(seed % 2 ? WITHOUT_SETTINGS : {}, seed);
    const { a, b } = cluster;
    await add(cluster);
    // The bootstrap then takes long enough for a call to arrive.
    b.disk.slownessMs = 100;
    b.start();
    await cluster.until(() => !b.isAlive || Boolean(b.service));
    assert.ok(cluster.plans.includes('b: found'));
    if (seed % 2) assert.match(String(b.failure), NAMES_THE_SETTINGS);
    else assert.equal(b.server?.clusterId, a.server?.clusterId);
  }
});

for (const slownessMs of [30, 150, 600]) {
  test(`an unused cluster of one gives way at its next start, with a disk of ${slownessMs} ms`, async () => {
    const cluster = await withJoiner({});
    const { b } = cluster;
    await start(cluster, b);
    await cluster.run(SAVE_MS);
    b.kill();
    await add(cluster);
    b.disk.slownessMs = slownessMs;
    const earlier = cluster.plans.length;
    const plans = () => cluster.plans.slice(earlier);
    b.start();
    await cluster.until(() => plans().length >= 2);
    assert.deepEqual(plans().slice(0, 2), ['b: restart', 'b: set-aside']);
    await untilJoined(cluster);
  });
}

test('an unused cluster of one that was never called joins with the right settings', async () => {
  const cluster = await withJoiner(WITHOUT_SETTINGS);
  await start(cluster, cluster.b);
  cluster.b.kill();
  await add(cluster);
  await assertJoins(cluster);
});

test('a power failure at any moment after a late call leaves a member that can join', async () => {
  for (let seed = 1; seed <= 40; seed++) {
    const cluster = await withJoiner({ ...WITHOUT_SETTINGS, walDir: seed % 2 ? '' : '/wal' }, seed);
    const { b } = cluster;
    await start(cluster, b);
    await add(cluster);
    await cluster.until(() => cluster.plans.includes('b: set-aside'));
    let steps = seed >> 1;
    await cluster.until(() => steps-- <= 0 || !b.isAlive);
    b.kill();
    b.disk.losePower();
    await assertJoins(cluster);
  }
});

test('a cluster of one that has keys keeps them, and reports the call', async () => {
  const cluster = await withJoiner(WITHOUT_SETTINGS);
  const { a, b } = cluster;
  await start(cluster, b);
  await cluster.put('own', b);
  await add(cluster);
  await cluster.run(2000);
  const findings = new Findings({ server: b.server ?? assert.fail(), logger: silentLogger });
  const [finding] = findings.report().findings;
  assert.equal(finding?.name, 'listed_elsewhere');
  assert.match(finding.detail, /at http:\/\/a:2380 dials it at b:2380/);
  assert.deepEqual(await cluster.keysAt(b), ['own']);
  a.kill();
  await cluster.run(60_000);
  assert.deepEqual(findings.report().findings, []);
});

test('a member on a port that the system has chosen ignores calls', async () => {
  const cluster = await withJoiner({ ...WITHOUT_SETTINGS, hasRandomPeerPort: true });
  await start(cluster, cluster.b);
  const { server } = cluster.b;
  await add(cluster);
  await cluster.run(5000);
  assert.ok(cluster.b.server === server);
});
