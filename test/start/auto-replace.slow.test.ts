import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readinessChecks } from '../../src/http/health-checks.js';
import { MessageType } from '../../src/raft/index.js';
import type { SimMachine } from '../sim/member.js';
import { SimCluster } from './sim-cluster.js';

const idOf = ({ server }: SimMachine): bigint => server?.memberId ?? assert.fail('it is not open');
const idsOf = ({ members }: SimCluster): bigint[] => members.map(({ id }) => id);

test('a member that has lost its data comes back as a voter with a new id', async () => {
  const cluster = await SimCluster.serving({ server: { strictReconfigCheck: true } });
  const oldId = idOf(cluster.c);
  cluster.wipe(cluster.c);
  await cluster.until(() => cluster.c.server !== undefined);
  assert.notEqual(idOf(cluster.c), oldId);
  await cluster.untilWhole();
  assert.ok(cluster.a.server?.cluster.isRemoved(oldId));
  assert.deepEqual(await cluster.keysAt(cluster.c), ['kept']);
});

test('a member that joins passes the check for learners only after its promotion', async () => {
  const cluster = await SimCluster.serving();
  const { c } = cluster;
  cluster.wipe(c);
  await cluster.until(() => c.server !== undefined);
  const server = c.server ?? assert.fail();
  const check = readinessChecks(server).non_learner ?? assert.fail();
  assert.equal(server.cluster.member(server.memberId), undefined);
  await assert.rejects(check, /does not know whether it has a vote/);
  await cluster.until(() => server.isLearner);
  await assert.rejects(check, /not supported for learner/);
  await cluster.untilWhole();
  await check();
});

/** Who logs which line when a step of the replacement of `c` is done. */
const STEPS = [
  ['the request', 'a', 'replacing a member that has no data'],
  ['the removal', 'a', 'removed member'],
  ['the addition', 'a', 'added member'],
  ['the answer', 'c', 'this member has no data, so it joins as a learner with a new id'],
  ['the creation of its log', 'c', 'starting local member'],
  ['its publication', 'c', 'published local member to cluster through raft'],
  ['the promotion', 'a', 'promote member'],
] as const;

const BLOWS: Readonly<Record<string, (cluster: SimCluster) => void>> = {
  'it loses power': ({ c }) => c.losePower(),
  'it loses its disk again': ({ c }) => c.renew({}),
  'all lose power': ({ machines }) => {
    for (const machine of machines) machine.losePower();
  },
};

for (const [step, name, line] of STEPS) {
  for (const [blow, strike] of Object.entries(BLOWS)) {
    test(`a replacement is completed if ${blow} after ${step}`, async () => {
      const cluster = await SimCluster.serving({ server: { electionTicks: 10 } });
      let isDue = false;
      cluster.onLine = (machine, message) => {
        const isWitness = name === 'c' ? machine === cluster.c : machine !== cluster.c;
        isDue ||= isWitness && message === line;
      };
      cluster.wipe(cluster.c);
      await cluster.until(() => isDue);
      strike(cluster);
      cluster.startAll();
      await cluster.untilWhole();
      assert.deepEqual(await cluster.keysAt(cluster.c), ['kept']);
    });
  }
}

test('a learner that loses its disk before it has published itself gets another id', async () => {
  const cluster = await SimCluster.serving();
  cluster.network.loses = ({ type, from }) =>
    type === MessageType.propose && from === cluster.c.server?.memberId;
  cluster.wipe(cluster.c);
  await cluster.until(() => (cluster.c.server?.committedIndex ?? 0) > 0);
  const learnerId = idOf(cluster.c);
  assert.deepEqual(cluster.a.server?.cluster.member(learnerId)?.clientUrls, []);
  cluster.network.healAll();
  cluster.wipe(cluster.c);
  await cluster.untilWhole();
  assert.notEqual(idOf(cluster.c), learnerId);
});

test('two of five members replace themselves, one after the other', async () => {
  const cluster = await SimCluster.serving({ names: ['a', 'b', 'c', 'd', 'e'] });
  cluster.wipe(cluster.b, cluster.c);
  await cluster.untilWhole();
  assert.deepEqual(await cluster.keysAt(cluster.b), ['kept']);
});

test('a replacement waits while the quorum is missing', async () => {
  const cluster = await SimCluster.serving();
  const ids = idsOf(cluster);
  cluster.b.kill();
  cluster.wipe(cluster.c);
  await cluster.run(30_000);
  assert.deepEqual([cluster.c.server, idsOf(cluster)], [undefined, ids]);
  assert.match(cluster.log.join('\n'), /^c: .* cannot join its cluster yet/m);
  cluster.b.start();
  await cluster.untilWhole();
});

test('two members without data wait until the survivor gets --force-new-cluster', async () => {
  const cluster = await SimCluster.serving();
  const { a, b, c } = cluster;
  a.kill();
  cluster.wipe(b, c);
  await cluster.run(20_000);
  assert.match(cluster.log.join('\n'), /^b: .* bootstrapped only when all answer/m);
  a.start();
  await cluster.run(20_000);
  assert.deepEqual([b.server, c.server], [undefined, undefined]);
  const { disk } = a;
  a.renew({ forceNewCluster: true });
  a.disk = disk;
  a.start();
  await cluster.untilWhole();
  assert.deepEqual(await cluster.keysAt(c), ['kept']);
});

test('a member that was removed and has its data stays away', async () => {
  const cluster = await SimCluster.serving();
  const { a, c } = cluster;
  const id = idOf(c);
  c.kill();
  await cluster.settle(a.server?.membershipChanges.remove(id) ?? assert.fail());
  for (let start = 0; start < 3; start++) {
    c.start();
    await cluster.until(() => !c.isAlive);
  }
  assert.equal(cluster.members.length, 2);
});

test('members without the flag refuse a replacement', async () => {
  const cluster = await SimCluster.serving({ server: { autoReplace: false } });
  const ids = idsOf(cluster);
  cluster.c.renew({ autoReplace: true });
  cluster.c.start();
  await cluster.run(10_000);
  assert.deepEqual([cluster.c.server, idsOf(cluster)], [undefined, ids]);
  assert.match(cluster.log.join('\n'), /^c: .* runs without --auto-replace/m);
});

test('a member with another token replaces nobody', async () => {
  const cluster = await SimCluster.serving();
  const ids = idsOf(cluster);
  cluster.c.renew({ initialClusterToken: 'other' });
  cluster.c.start();
  await cluster.run(10_000);
  assert.deepEqual([cluster.c.server, idsOf(cluster)], [undefined, ids]);
  assert.match(cluster.log.join('\n'), /^c: .* has another --initial-cluster or token/m);
});

test('an initial member with --learner-reads gets its vote back', async () => {
  const cluster = await SimCluster.serving({ server: { learnerReads: true } });
  cluster.wipe(cluster.c);
  await cluster.untilWhole();
  assert.equal(cluster.c.server?.isLearner, false);
});

test('a later member with --learner-reads stays a learner', async () => {
  const cluster = await SimCluster.serving();
  cluster.c.renew({ learnerReads: true, initialClusterState: 'existing' });
  cluster.c.start();
  await cluster.until(() => cluster.c.service !== undefined);
  await cluster.run(5000);
  assert.equal(cluster.c.server?.isLearner, true);
});

test('a member that was started with --initial-cluster-state=existing replaces itself', async () => {
  const cluster = await SimCluster.serving();
  cluster.c.renew({ initialClusterState: 'existing' });
  cluster.c.start();
  await cluster.untilWhole();
  assert.deepEqual(await cluster.keysAt(cluster.c), ['kept']);
});

test('an initial member that loses its disk before it has published itself gets a new id', async () => {
  const cluster = new SimCluster();
  const { a, b, c } = cluster;
  cluster.startAll();
  await cluster.until(() => [a, b, c].every(({ server }) => server !== undefined));
  const oldId = idOf(c);
  c.renew({});
  await cluster.until(() => a.service !== undefined && b.service !== undefined);
  assert.deepEqual(a.server?.cluster.member(oldId)?.clientUrls, []);
  c.start();
  await cluster.untilWhole();
  assert.notEqual(idOf(c), oldId);
});

test('an initial member that comes late to members without the flag keeps its id', async () => {
  const cluster = new SimCluster({ server: { autoReplace: false } });
  const { a, b, c } = cluster;
  a.start();
  b.start();
  await cluster.until(() => a.service !== undefined);
  const ids = idsOf(cluster);
  c.renew({ autoReplace: true });
  c.start();
  await cluster.untilWhole();
  assert.deepEqual(idsOf(cluster), ids);
});
