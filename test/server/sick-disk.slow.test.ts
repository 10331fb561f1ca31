/** What clients see while one disk of three is slow or hangs, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { Findings } from '../../src/findings/index.js';
import {
  KV,
  Lease,
  Cluster as Members,
  Watch,
  WatchRequest,
  WatchResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { RaftCore } from '../../src/raft/core.js';
import { MessageType } from '../../src/raft/index.js';
import { ReadOnlyQueue } from '../../src/raft/read-only.js';
import { Inflights } from '../../src/raft/tracker/inflights.js';
import { Progress } from '../../src/raft/tracker/progress.js';
import { Backlog } from '../../src/server/backlog.js';
import { DurableLog } from '../../src/server/replication/durable-log.js';
import { RaftDriver } from '../../src/server/replication/raft-driver.js';
import { UnappliedBytes } from '../../src/server/replication/unapplied-bytes.js';
import { Backend } from '../../src/storage/backend/index.js';
import type { SimMachine } from '../sim/member.js';
import { instead } from '../sim/planted/plant.js';
import { SERVES_AT_ONCE, STORE_IS_AHEAD } from '../sim/planted/service.js';
import { trap } from '../sim/planted/trap.js';
import { SimCluster } from '../start/sim-cluster.js';
import { key, MIB, SHORT_LOG, serverOf, start } from './sick-scene.js';

const reportOf = (machine: SimMachine) =>
  new Findings({ server: serverOf(machine), logger: silentLogger }).report();
const findingsOf = (machine: SimMachine) => reportOf(machine).findings;

const { send } = RaftCore.prototype;
const { scan } = Backend.prototype;
const { begin, end } = DurableLog.prototype;
/** Every entry counts as durable once it is in the log. */
const NOTHING_WAITS = instead(DurableLog.prototype, 'begin', {
  value(this: DurableLog, first: number, last: number) {
    begin.call(this, first, last);
    end.call(this);
    begin.call(this, last + 1, last);
  },
});

for (const role of ['leader', 'follower'] as const) {
  test(`a ${role} whose flushes take 300 ms answers as soon as the others`, async () => {
    const { load, third, [role]: sick } = await start();
    sick.disk.slownessMs = 600;
    const [own, healthy] = [await load(3000, () => [sick]), await load(3000, () => [third])];
    assert.ok(own.medianMs <= 2 * healthy.medianMs && own.longestMs < 50, JSON.stringify(own));
  });
}

trap(
  'a follower whose disk hangs answers, stays ready, and names the disk',
  {
    'the window counts appends that have arrived': instead(Inflights.prototype, 'receivedUpTo', {
      value() {},
    }),
    'an announcement replaces the commit index': instead(Progress.prototype, 'commitsByItself', {
      value(this: Progress, index: number) {
        return this.announced >= index;
      },
    }),
  },
  async () => {
    const { cluster, follower, at, load } = await start();
    follower.disk.hang();
    const startMs = cluster.scheduler.nowMs;
    await cluster.settle(at(follower).call(Lease.methods.leaseGrant, { id: 7n, ttl: 60 }));
    assert.ok(cluster.scheduler.nowMs - startMs < 15);
    assert.ok((await load(20_000, () => [follower])).longestMs < 50);
    assert.equal(await cluster.settle(serverOf(follower).leases.requests.renew(7n)), 60);
    assert.ok(await cluster.settle(follower.askReady()));
    assert.ok(findingsOf(follower).some(({ name }) => name === 'disk_hangs'));
    assert.ok(serverOf(follower).metrics.logHungMs > 19_000);
    assert.equal(reportOf(follower).verdict, '3 of 3 members; one loss stops writes');
  },
);

trap(
  'a leader whose disk hangs hands over, and goes on answering',
  {
    'only an acknowledgement ends a probe': instead(RaftCore.prototype, 'send', {
      value(this: RaftCore, fields: Parameters<typeof send>[0]) {
        const isReceipt = fields.type === MessageType.heartbeatResponse;
        send.call(this, isReceipt ? { ...fields, commit: 0 } : fields);
      },
    }),
    'it keeps the leadership': instead(RaftDriver.prototype, 'transferLeader', { value() {} }),
  },
  async () => {
    const { cluster, leader, load } = await start();
    leader.disk.hang();
    assert.ok((await load(5000, () => [...cluster.machines])).longestMs < 300);
    assert.equal(serverOf(leader).isLeader, false);
  },
);

trap(
  'a follower whose disk hangs gets what it has missed during a change of leader',
  {
    'a rejection waits for the disk': instead(RaftCore.prototype, 'send', {
      value(this: RaftCore, fields: Parameters<typeof send>[0]) {
        send.call(this, fields);
        const isRejection = fields.type === MessageType.appendResponse && fields.reject;
        if (isRejection) this.messagesAfterAppend.push(...this.messages.splice(-1));
      },
    }),
  },
  async () => {
    const { cluster, leader, follower, third, load } = await start({ snapshotCount: 1000 });
    const { memberId } = serverOf(follower);
    follower.disk.hang();
    cluster.network.loses = ({ to }) => to === memberId;
    await load(200, () => [third]);
    await cluster.settle(serverOf(leader).leadership.moveTo(serverOf(third).memberId));
    cluster.network.healAll();
    assert.ok((await load(1000, () => [follower])).longestMs < 500);
  },
);

trap(
  'a watch gets the past from the disk and from memory while the disk hangs',
  {
    'it waits for a flush': instead(Backend.prototype, 'scan', {
      value(this: Backend, ...[bucket, range]: Parameters<typeof scan>) {
        return scan.call(this, bucket, { ...range, isUrgent: false });
      },
    }),
  },
  async () => {
    const { cluster, follower, at, load } = await start({ backendCacheBytes: 0 });
    await load(1000, () => [follower], 30_000);
    follower.disk.hang();
    await load(2000, () => [follower], 30_000);
    const revisions: number[] = [];
    const stream = at(follower).open(Watch.methods.watch.path, {
      take(message) {
        revisions.push(...WatchResponse.decode(message).events.map(({ kv }) => kv?.version ?? 0));
      },
      ended() {},
    });
    stream?.send(WatchRequest.encode({ createRequest: { key, startRevision: 1 } }));
    await cluster.run(1000);
    assert.deepEqual(
      revisions,
      Array.from({ length: 150 }, (_, at) => at + 1),
    );
  },
);

trap(
  'after a power failure, a member starts from its WAL, and serves no less than before',
  { 'its store is ahead of the WAL': STORE_IS_AHEAD, 'it serves at once': SERVES_AT_ONCE },
  async () => {
    const { cluster, follower, load } = await start({ snapshotCount: 1000, backendBatchLimit: 1 });
    follower.disk.hang({ isOnlyWal: true });
    await load(7000, () => [follower]);
    const { memberId, store } = serverOf(follower);
    const { revision } = store;
    void serverOf(follower).backend.sync();
    await cluster.run(100);
    follower.losePower();
    follower.disk.heal();
    cluster.network.latencyMs = 100;
    follower.start();
    await cluster.until(() => follower.service !== undefined || !follower.isAlive);
    assert.equal(serverOf(follower).memberId, memberId);
    assert.equal(serverOf(follower).store.revision, revision);
  },
);

trap(
  'a change of members waits for the own disk',
  { 'it is applied from memory': NOTHING_WAITS },
  async () => {
    const { cluster, leader, follower, at } = await start({ strictReconfigCheck: false });
    follower.disk.hang();
    const learner = { peerUrls: ['http://d:2380'], isLearner: true };
    await cluster.settle(at(leader).call(Members.methods.memberAdd, learner));
    await cluster.run(3000);
    assert.equal(serverOf(follower).cluster.memberCount, 3);
    assert.equal(await cluster.settle(follower.askReady()), undefined);
    await cluster.until(() => serverOf(follower).isOutOfService);
    follower.disk.heal();
    await cluster.until(() => !serverOf(follower).isOutOfService);
    assert.equal(serverOf(follower).cluster.memberCount, 4);
  },
);

trap(
  'a survivor reports the end of its WAL, not of its memory',
  { 'it reports its memory': NOTHING_WAITS },
  async () => {
    const { follower, load } = await start();
    const before = serverOf(follower).logEnd;
    follower.disk.hang();
    await load(200, () => [follower]);
    assert.equal(serverOf(follower).logEnd.index, before.index);
    assert.equal(serverOf(follower).appliedIndex, before.index + 10);
  },
);

trap(
  'a backup gets only entries that are in the WAL',
  { 'it gets them from memory': NOTHING_WAITS },
  async () => {
    const { cluster, follower, load } = await start();
    follower.disk.hang();
    await load(20, () => [follower]);
    const { backupSource, appliedIndex } = serverOf(follower);
    const entries = () => cluster.settle(backupSource.entries(appliedIndex, appliedIndex, MIB));
    await assert.rejects(entries(), /disk hangs/);
    follower.disk.heal();
    assert.equal((await entries())?.length, 1);
  },
);

for (const role of ['leader', 'follower'] as const) {
  trap(
    `a ${role} leaves service before its memory is full, so no call fails, and it returns`,
    {
      'it stays': instead(Backlog.prototype, 'tick', { value() {} }),
      'its memory has no limit': instead(UnappliedBytes.prototype, 'sizeBytes', { get: () => 0 }),
    },
    async () => {
      const {
        cluster,
        load,
        serving,
        third,
        [role]: sick,
      } = await start({ maxUnappliedBytes: 4 * MIB });
      sick.disk.hang();
      assert.ok((await load(20_000, serving, 500)).longestMs < 300);
      const { raft, appliedIndex } = serverOf(sick);
      assert.equal(raft.service.phase, 'out');
      assert.ok(appliedIndex < serverOf(third).appliedIndex);
      const detail = findingsOf(sick).find(({ name }) => name === 'out_of_service')?.detail;
      assert.equal(detail, 'its disk is too slow');
      assert.match(JSON.stringify(findingsOf(third)), /out of service: its disk is too slow/);
      sick.disk.heal();
      assert.ok((await load(3000, serving, 500)).longestMs < 300);
      await cluster.run(2000);
      assert.equal(serving().length, 3);
      assert.ok(!serverOf(third).raft.isOutOfService(serverOf(sick).memberId));
    },
  );
}

test('reads go on when the third member is silent and a follower with a hung disk writes', async () => {
  const { cluster, leader, follower, third, at } = await start();
  third.pause();
  await cluster.run(300);
  follower.disk.hang();
  at(follower)
    .call(KV.methods.put, { key })
    .catch(() => {});
  await cluster.run(500);
  for (const machine of [leader, follower])
    assert.equal((await cluster.settle(at(machine).call(KV.methods.range, { key }))).count, 0);
});

trap(
  'a read does not miss a write that a member has shown before it fell silent',
  {
    'it trusts the commit index': instead(ReadOnlyQueue.prototype, 'durableSince', {
      value: () => 1,
    }),
  },
  async () => {
    const { cluster, leader, follower, third, at } = await start();
    const { memberId } = serverOf(third);
    const countAt = async (machine: SimMachine, serializable: boolean) =>
      (await cluster.settle(at(machine).call(KV.methods.range, { key, serializable }))).count;
    follower.disk.hang();
    cluster.network.loses = ({ from }) => from === memberId;
    const put = at(follower).call(KV.methods.put, { key });
    await cluster.run(50);
    assert.equal(await countAt(third, true), 1);
    cluster.scheduler.after(2000, () => follower.disk.heal());
    assert.equal(await countAt(leader, false), 1);
    await cluster.settle(put);
  },
);

test('a follower whose disk hangs, and that needs a snapshot, leaves service and returns', async () => {
  const { cluster, leader, follower, load } = await start(SHORT_LOG);
  const { memberId } = serverOf(follower);
  follower.disk.hang();
  await load(2000, () => [follower]);
  cluster.network.loses = ({ to }) => to === memberId;
  await load(900, () => [leader, leader]);
  cluster.network.healAll();
  await cluster.run(10_000);
  assert.ok(serverOf(follower).isOutOfService);
  follower.disk.heal();
  await cluster.until(() => !serverOf(follower).isOutOfService);
  assert.equal(serverOf(follower).store.revision, serverOf(leader).store.revision);
});

test('small writes count with the memory that each append takes', async () => {
  const { follower, load } = await start({ maxUnappliedBytes: MIB });
  follower.disk.hang();
  await load(4000, () => [follower], 1);
  assert.ok(serverOf(follower).raft.driver.aheadShare > (200 * 2000) / MIB);
});

test('a member whose memory is nearly full stays while nothing is written', async () => {
  const { cluster, follower, load } = await start({ maxUnappliedBytes: MIB });
  follower.disk.hang();
  await load(1000, () => [follower], 18_500);
  await cluster.run(15_000);
  assert.ok(serverOf(follower).raft.driver.aheadShare > 0.85);
  assert.ok((await load(20, () => [follower])).longestMs < 50);
});

test('a stall that fills the memory and ends within the time of a request cuts no client off', async () => {
  const { cluster, follower, load } = await start({
    maxUnappliedBytes: 100_000,
    snapshotCount: 1000,
  });
  follower.disk.hang();
  cluster.scheduler.after(4000, () => follower.disk.heal());
  const { longestMs } = await load(5000, () => [follower], 2000);
  assert.ok(longestMs > 2000 && longestMs < 4000, `${longestMs} ms`);
  assert.ok(!cluster.log.some((line) => line.includes('out of service')));
});

test('a member that is out for a slow disk raises no alarm when the third one is down', async () => {
  const { cluster, leader, follower, third, load } = await start({ maxUnappliedBytes: 10_000 });
  follower.disk.hang();
  await load(10_000, () => [leader], 2000);
  assert.ok(serverOf(leader).raft.isOutOfService(serverOf(follower).memberId));
  third.kill();
  await cluster.run(8000);
  assert.equal(serverOf(leader).refusesPuts, false);
  follower.disk.heal();
  await cluster.put('after', leader);
});

test('a new member whose first write to the WAL never ends can start again', async () => {
  const cluster = new SimCluster({ server: { autoReplace: false } });
  const { a, b, c } = cluster;
  cluster.onLine = (machine, message) => {
    if (machine === c && message === 'starting etcd server') c.disk.hang({ isOnlyWal: true });
  };
  cluster.startAll();
  await cluster.until(() => a.service !== undefined && b.service !== undefined);
  await cluster.run(2000);
  assert.equal(serverOf(c).raft.driver.durable.index, 0);
  cluster.onLine = () => {};
  c.losePower();
  c.disk.heal();
  c.start();
  await cluster.untilWhole();
});
