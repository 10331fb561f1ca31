/** Whom a member ignores, and whom it does not. In virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { Lease, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { StandingAnswers } from '../../src/start/standing-answers.js';
import { SimClient } from '../sim/client.js';
import { Operator } from '../sim/operator.js';
import type { SimCluster } from './sim-cluster.js';
import {
  assertStayOut,
  LONG_LOG,
  restore,
  SAVE_MS,
  SHORT_LOG,
  serving,
  start,
  writeMany,
} from './steps.js';

function rolesOf({ machines }: SimCluster) {
  const leader = machines.find(({ server }) => server?.isLeader) ?? assert.fail();
  const [follower = assert.fail(), third = assert.fail()] = machines.filter(
    (each) => each !== leader,
  );
  return { leader, follower, third };
}

/** Returns copies of the disks as the restore has left them. */
async function restoreAll(cluster: SimCluster) {
  const { a, b, c } = cluster;
  await cluster.run(SAVE_MS);
  await restore(cluster, [a, b, c]);
  const copies = new Map([a, b, c].map((machine) => [machine, machine.disk.copy()]));
  await start(cluster, a, b, c);
  return copies;
}

for (const [logs, server] of Object.entries({ long: LONG_LOG, short: SHORT_LOG })) {
  for (const isNeeded of [false, true]) {
    test(`a member that is restored again catches up; ${logs} logs; the quorum needs it: ${isNeeded}`, async () => {
      const cluster = await serving({ backup: 'saves', server });
      const restored = await restoreAll(cluster);
      const { leader, follower, third } = rolesOf(cluster);
      await writeMany(cluster, 'k');
      const keys = await cluster.keysAt(follower);
      leader.kill();
      if (isNeeded) third.kill();
      await cluster.run(5000);
      leader.disk = restored.get(leader) ?? assert.fail();
      await start(cluster, leader);
      assert.deepEqual(await cluster.keysAt(leader), keys);
    });
  }
}

test('a follower that is restored again exits as an etcd does, and catches up after "move-leader"', async () => {
  const cluster = await serving({ backup: 'saves' });
  const restored = await restoreAll(cluster);
  const { leader, follower, third } = rolesOf(cluster);
  await writeMany(cluster, 'k');
  follower.kill();
  follower.disk = restored.get(follower) ?? assert.fail();
  await assertStayOut(cluster, follower);
  assert.match(String(follower.failure), /is beyond the last index/);
  const request = { targetId: third.server?.memberId ?? 0n };
  await cluster.settle(
    new SimClient(leader, cluster.scheduler).call(Maintenance.methods.moveLeader, request),
  );
  await start(cluster, follower);
  assert.deepEqual(await cluster.keysAt(follower), await cluster.keysAt(leader));
});

test('a member that is restored again from other data with the same revision stays out', async () => {
  const [cluster, other] = [await serving({ backup: 'saves' }), await serving({ backup: 'saves' })];
  await other.settle(
    new SimClient(other.a, other.scheduler).call(Lease.methods.leaseGrant, { ttl: 600 }),
  );
  const restored = await restoreAll(other);
  await restoreAll(cluster);
  const { leader, follower } = rolesOf(cluster);
  leader.kill();
  await cluster.run(5000);
  leader.disk = restored.get(other.machine(leader.name)) ?? assert.fail();
  await assertStayOut(cluster, leader);
  assert.equal(leader.server?.cluster.restoredRevision, follower.server?.cluster.restoredRevision);
  assert.equal(leader.server?.timelineGuard.others.length, 2);
});

test('writes go on after a lost connection, although no member can be asked for its timeline', async (context) => {
  const cluster = await serving({ server: { tickMs: 100, electionTicks: 50 } });
  await cluster.run(5000);
  const { leader, follower, third } = rolesOf(cluster);
  const term = leader.server?.term;
  context.mock.method(StandingAnswers.prototype, 'answer', () => new Promise(() => {}));
  for (const { name } of [follower, third]) cluster.network.cut(leader.name, name);
  await cluster.run(500);
  cluster.network.healAll();
  const healedMs = cluster.scheduler.nowMs;
  await cluster.put('soon', follower);
  assert.ok(cluster.scheduler.nowMs - healedMs < 1000);
  await cluster.run(20_000);
  assert.equal(leader.server?.term, term);
});

test('a learner does not follow its leader into the same term on an old copy of its disk', async () => {
  const cluster = await serving({ names: ['a', 'b'], server: LONG_LOG });
  const { a, b } = cluster;
  const operator = new Operator(() => cluster.machines, cluster.scheduler);
  await cluster.run(6000);
  await cluster.settle(operator.remove(b).then(() => operator.add(b)));
  await start(cluster, b);
  await cluster.settle(a.stop());
  const older = a.disk.copy();
  await start(cluster, a);
  await cluster.put('only at the learner');
  await cluster.run(3000);
  const { term, logEnd } = b.server ?? assert.fail();
  cluster.isSplit = true;
  cluster.network.cut('a', 'b');
  a.kill();
  a.disk = older;
  await start(cluster, a);
  await writeMany(cluster, 'k');
  assert.equal(a.server?.term, term);
  const { answer } = StandingAnswers.prototype;
  // Only the learner notices the difference, and gets entries before it gets an answer.
  Object.assign(a.server?.standingAnswers ?? {}, {
    async answer(this: StandingAnswers, question: object) {
      await cluster.scheduler.sleep(5 * a.options.tickMs);
      return await answer.call(this, question);
    },
  });
  Object.assign(a.server?.timelineGuard ?? {}, { admit: (messages: unknown) => messages });
  cluster.network.healAll();
  await cluster.run(10_000);
  assert.deepEqual(b.server?.logEnd, logEnd);
  assert.deepEqual(b.server?.timelineGuard.others, [a.server?.memberId]);
});

test('a member keeps ignoring old copies that have gone on, when their WALs are truncated', async () => {
  const cluster = await serving({ server: { ...SHORT_LOG, initialCorruptCheck: false } });
  const { a, b, c } = cluster;
  await cluster.run(1000);
  const copies = [a, b].map((machine) => ({ machine, disk: machine.disk.copy() }));
  await writeMany(cluster, 'newer');
  await cluster.run(1000);
  cluster.isSplit = true;
  for (const machine of [a, b, c]) machine.kill();
  for (const { machine, disk } of copies) machine.disk = disk;
  await start(cluster, a, b);
  c.start();
  await cluster.run(5000);
  const { logEnd } = c.server ?? assert.fail();
  for (const prefix of 'klmn') await writeMany(cluster, prefix);
  await cluster.run(20_000);
  assert.deepEqual(c.server?.logEnd, logEnd);
  assert.equal(c.server?.timelineGuard.others.length, 2);
});
