/** A leader whose disk hangs while a follower waits for a snapshot from it, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { HealthReport, Intake, type MemberHealth } from '../../src/proto/generated/healthpb.js';
import { type Message, MessageType, reportOf, withReport } from '../../src/raft/index.js';
import { Health } from '../../src/server/leadership/health.js';
import { PeerLink } from '../../src/server/peer-link.js';
import { RaftDriver } from '../../src/server/replication/raft-driver.js';
import { DatabaseSnapshot } from '../../src/server/snapshots/database-snapshot.js';
import { Wal } from '../../src/storage/wal/index.js';
import { instead } from '../sim/planted/plant.js';
import { trap } from '../sim/planted/trap.js';
import type { SimOptions } from '../sim/server-options.js';
import { SimTransport } from '../sim/transport.js';
import { key, SHORT_LOG, serverOf, start } from './sick-scene.js';

type Scene = Awaited<ReturnType<typeof start>>;

const { received } = Health.prototype;
/** The leader gets each report of a follower with these changes. */
const reportsSay = (changes: Partial<MemberHealth>) =>
  instead(Health.prototype, 'received', {
    value(this: Health, message: Message) {
      const bytes = message.type === MessageType.heartbeatResponse && reportOf(message);
      if (!bytes) return received.call(this, message);
      const members = HealthReport.decode(bytes).members.map((each) => ({ ...each, ...changes }));
      received.call(this, withReport(message, HealthReport.encode({ members })));
    },
  });
const WAITS_FOR_COMMIT = reportsSay({ intake: Intake.LAGGING });
const { transferLeader } = RaftDriver.prototype;

/** A snapshot has to wait until the last write is in the store. */
async function hangLeader({ cluster, leader, at }: Scene): Promise<void> {
  await cluster.settle(at(leader).call(KV.methods.put, { key }));
  leader.disk.hang();
}

/** The follower needs a snapshot, and its disk hangs although it has nothing to write. The leader's hangs too. */
async function startWithTwoHungDisks(server: Partial<SimOptions> = {}) {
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
  'its successor is elected although it has no memory for the end of the log',
  {
    'it only offers': instead(RaftDriver.prototype, 'transferLeader', {
      value(this: RaftDriver, id: bigint) {
        transferLeader.call(this, id);
      },
    }),
  },
  async () => {
    const { follower, third, load } = await startWithTwoHungDisks({ maxUnappliedBytes: 10_000 });
    await load(1000, () => [third], 1000);
    follower.disk.heal();
    assert.ok((await load(1000, () => [third])).longestMs < 4500);
  },
);

trap(
  'it stays for reads, until that member has free space',
  {
    'free space does not count': reportsSay({ freeSpace: 2, intake: Intake.NONE }),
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

async function hangDuringSnapshot(scene: Scene): Promise<void> {
  const { cluster, leader, follower, third, load } = scene;
  const { sendSnapshot } = SimTransport.prototype;
  let isOnItsWay = false;
  // 30 pieces take 6 s.
  async function* inPieces(database: AsyncIterable<Uint8Array>) {
    const parts: Buffer[] = [];
    for await (const part of database) parts.push(Buffer.from(part));
    const whole = Buffer.concat(parts);
    const pieceBytes = Math.ceil(whole.length / 30);
    for (let at = 0; at < whole.length; at += pieceBytes) yield whole.subarray(at, at + pieceBytes);
  }
  const delayMs = cluster.network.delayMs.bind(cluster.network);
  cluster.network.delayMs = (way) => (way.endsWith('snapshot') ? 200 : delayMs(way));
  const takeOut = instead(SimTransport.prototype, 'sendSnapshot', {
    value(this: SimTransport, snapshot: Parameters<typeof sendSnapshot>[0]) {
      isOnItsWay = true;
      sendSnapshot.call(this, { ...snapshot, database: inPieces(snapshot.database) });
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
}

trap(
  'it lets a snapshot arrive that is on its way',
  { 'it gives way at once': instead(PeerLink.prototype, 'partialBytesFrom', { value: () => 0 }) },
  async () => hangDuringSnapshot(await start(SHORT_LOG)),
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

test('it stays for reads if the disk of that member is too slow for an election', async (_context) => {
  const scene = await startWithTwoHungDisks();
  const { cluster, leader, follower } = scene;
  follower.disk.heal();
  follower.disk.flushMs = 1200;
  await cluster.run(8000);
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
