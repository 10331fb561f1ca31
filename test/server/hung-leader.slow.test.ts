/** A leader whose disk hangs while a follower waits for a snapshot from it, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { RawNode } from '../../src/raft/index.js';
import type { ServerOptions } from '../../src/server/index.js';
import { RaftDriver } from '../../src/server/replication/raft-driver.js';
import { DatabaseSnapshot } from '../../src/server/snapshots/database-snapshot.js';
import { OutgoingSnapshots } from '../../src/server/snapshots/outgoing-snapshots.js';
import { Wal } from '../../src/storage/wal/index.js';
import { SimTransport } from '../sim/network.js';
import { all, instead } from '../sim/planted/plant.js';
import { trap } from '../sim/planted/trap.js';
import { key, SHORT_LOG, serverOf, start } from './sick-scene.js';

type Scene = Awaited<ReturnType<typeof start>>;

const { reportStarved } = RawNode.prototype;
const WAITS_FOR_COMMIT = instead(RawNode.prototype, 'reachableIndex', { value: () => 0 });
const IS_ALWAYS_HELD_UP = instead(OutgoingSnapshots.prototype, 'isHeldUp', { value: () => true });

/** A snapshot has to wait until the last write is in the store. */
async function hangLeader({ cluster, leader, at }: Scene): Promise<void> {
  await cluster.settle(at(leader).call(KV.methods.put, { key }));
  leader.disk.hang();
}

/** The follower needs a snapshot, and its disk hangs although it has nothing to write. The leader's hangs too. */
async function startWithTwoHungDisks(server: Partial<ServerOptions> = {}) {
  const scene = await start({ ...SHORT_LOG, ...server });
  const { cluster, follower, third, load } = scene;
  const { memberId } = serverOf(follower);
  cluster.network.loses = ({ to }) => to === memberId;
  await load(3000, () => [third]);
  follower.disk.hang();
  await hangLeader(scene);
  await cluster.run(200);
  cluster.network.healAll();
  return scene;
}

async function assertReadsGoOn({ cluster, third, at }: Scene): Promise<void> {
  for (let seconds = 0; seconds < 10; seconds++) {
    await cluster.run(1000);
    await cluster.settle(at(third).call(KV.methods.range, { key }, { timeoutMs: 100 }));
  }
}

trap(
  'it gives way when that member returns',
  { 'it waits for a commit': WAITS_FOR_COMMIT },
  async () => {
    const scene = await start(SHORT_LOG);
    const { cluster, leader, follower, third, load } = scene;
    follower.kill();
    await load(3000, () => [third]);
    await hangLeader(scene);
    await cluster.run(3000);
    assert.ok(serverOf(leader).isLeader);
    follower.start();
    await cluster.until(() => follower.server?.hasRecentLeader === true);
    assert.ok((await load(1000, () => [leader, third])).longestMs < 2000);
    await cluster.until(() => follower.service !== undefined);
  },
);

trap(
  "it stays for reads, until that member's disk works",
  {
    'an idle disk counts as working': instead(Wal.prototype, 'probe', {
      value: (done: (error: null) => void) => done(null),
    }),
    'it waits for a commit': WAITS_FOR_COMMIT,
  },
  async () => {
    const scene = await startWithTwoHungDisks();
    await assertReadsGoOn(scene);
    scene.follower.disk.heal();
    assert.ok((await scene.load(1000, () => [scene.third])).longestMs < 2000);
  },
);

trap(
  'it steps down if its successor has no memory for the end of the log',
  { 'it only offers': instead(RaftDriver.prototype, 'stepDown', { value() {} }) },
  async () => {
    const { follower, third, load } = await startWithTwoHungDisks({ maxUnappliedBytes: 10_000 });
    await load(1000, () => [third], 1000);
    follower.disk.heal();
    assert.ok((await load(1000, () => [third])).longestMs < 4500);
  },
);

trap(
  'it stays for reads, until that member has room',
  {
    'room does not count': all(
      IS_ALWAYS_HELD_UP,
      instead(RawNode.prototype, 'reportStarved', {
        value(this: RawNode) {
          reportStarved.call(this, true);
        },
      }),
    ),
    'it waits for a commit': WAITS_FOR_COMMIT,
  },
  async () => {
    const scene = await start({ ...SHORT_LOG, logMemoryBytes: 1 });
    const { cluster, follower, third, load } = scene;
    follower.disk.freeBytes = 1000;
    await cluster.run(3000);
    // More than the leader's window of 512 appends.
    await load(16_000, () => [third], 100);
    assert.ok(serverOf(follower).isOutOfService);
    await hangLeader(scene);
    await load(20, () => [third]);
    await assertReadsGoOn(scene);
    follower.disk.heal();
    await cluster.run(5000);
    assert.ok((await load(1000, () => [third])).longestMs < 50);
  },
);

trap(
  'it lets a snapshot arrive that is on its way',
  { 'it gives way at once': IS_ALWAYS_HELD_UP },
  async () => {
    const scene = await start(SHORT_LOG);
    const { cluster, leader, follower, third, load } = scene;
    const { sendSnapshot } = SimTransport.prototype;
    let isOnItsWay = false;
    const takeOut = instead(SimTransport.prototype, 'sendSnapshot', {
      value(this: SimTransport, snapshot: Parameters<typeof sendSnapshot>[0]) {
        isOnItsWay = true;
        cluster.scheduler.after(6000, () => sendSnapshot.call(this, snapshot));
      },
    })();
    try {
      follower.kill();
      await load(3000, () => [third]);
      follower.start();
      await cluster.until(() => isOnItsWay);
      await hangLeader(scene);
      await cluster.run(4000);
      assert.ok(serverOf(leader).isLeader);
      await cluster.until(() => !serverOf(leader).isLeader);
      assert.ok((await load(1000, () => [third])).longestMs < 500);
    } finally {
      takeOut();
    }
  },
);

test('it gives way if the snapshot breaks on its way, and its files cannot be removed', async (context) => {
  const scene = await start(SHORT_LOG);
  const { cluster, leader, follower, third, load } = scene;
  follower.kill();
  await load(3000, () => [third]);
  const sent = context.mock.method(SimTransport.prototype, 'sendSnapshot', () => {});
  follower.start();
  await cluster.until(() => sent.mock.callCount() > 0);
  const [snapshot] = sent.mock.calls[0]?.arguments ?? [];
  assert.ok(snapshot?.areFiles === false);
  sent.mock.restore();
  await hangLeader(scene);
  context.mock.method(DatabaseSnapshot.prototype, 'close', () => new Promise(() => {}), {
    times: 1,
  });
  snapshot.closed(new Error('connection reset'));
  assert.ok((await load(1000, () => [leader, third])).longestMs < 3000);
});

test('it stays for reads if the disk of that member is too slow for an election', async (context) => {
  const scene = await startWithTwoHungDisks();
  const { cluster, leader, follower } = scene;
  const { probe } = Wal.prototype;
  context.mock.method(
    Wal.prototype,
    'probe',
    function (this: Wal, done: (error: Error | null) => void) {
      probe.call(this, (error) => cluster.scheduler.after(350, () => done(error)));
    },
  );
  follower.disk.heal();
  await cluster.run(4000);
  assert.ok(serverOf(leader).isLeader);
});

test('it stays for reads if its successor may not campaign', async () => {
  const scene = await start(SHORT_LOG);
  const { follower, third, load } = scene;
  follower.kill();
  await load(3000, () => [third]);
  await hangLeader(scene);
  serverOf(third).raft.driver.allowCampaigns(false, 'disk hangs');
  follower.start();
  await assertReadsGoOn(scene);
  await assertReadsGoOn(scene);
  serverOf(third).raft.driver.allowCampaigns(true, 'disk hangs');
  assert.ok((await load(1000, () => [third])).longestMs < 3000);
});
