import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import type { Member } from '../../../src/membership/index.js';
import { Intake, type MemberHealth, WalSpeed } from '../../../src/proto/generated/healthpb.js';
import { Lapses } from '../../../src/server/leadership/lapses.js';
import { Leadership } from '../../../src/server/leadership/leadership.js';
import { unsavedCluster } from '../../membership/unsaved-cluster.js';
import { ManualClock } from '../../support/manual-clock.js';
import { well } from './members.js';

const member = (id: bigint, isLearner = false): Member => ({
  id,
  peerUrls: [`http://127.0.0.1:${id}`],
  isLearner,
  name: `m${id}`,
  clientUrls: [],
});

const SLOW = { walStallMs: 300 };

/** Member 1, which leads, and those that are heard; what is transferred to whom. */
function createLeadership(
  heard: ReadonlyMap<bigint, Partial<MemberHealth>>,
  members: readonly Member[],
) {
  const clock = new ManualClock();
  const cluster = unsavedCluster(members);
  const raft = {
    leader: 1n,
    get isLeader() {
      return raft.leader === 1n;
    },
    leadsAlone: false,
    hasStandIn: false,
    committedIndex: 10,
    transferees: [] as bigint[],
    testCount: 0,
    read: Promise.resolve(),
  };
  const healthOf = ({ id, isLearner }: Member) =>
    well(id, [1n, ...heard.keys()], {
      isLearner,
      isHeard: heard.has(id) || id === 1n || id === raft.leader,
      isReported: raft.isLeader || id === 1n,
      ...heard.get(id),
    });
  const leadership = new Leadership(
    { memberId: 1n, tickMs: 100, electionTicks: 10, timeoutMs: 7000, priority: 0 },
    {
      scope: clock.scope,
      logger: silentLogger,
      cluster,
      node: raft,
      driver: { transferLeader: (transferee) => void raft.transferees.push(transferee) },
      health: { members: () => members.map(healthOf), lacksReports: false },
      tests: { ask: () => void raft.testCount++ },
      lapses: new Lapses(1000, clock),
      reads: { ready: () => raft.read },
      freeSpace: { decision: { betterOff: [] } },
      queries: { testLink: () => assert.fail('nobody has a priority') },
    },
  );
  clock.setInterval(() => leadership.tick(), 100);
  return { clock, leadership, raft };
}

/** Moves the time on, tick by tick, and says how the promise has ended. */
async function after(clock: ManualClock, durationMs: number, promise: Promise<void>) {
  let end = 'waits';
  promise.then(
    () => {
      end = 'done';
    },
    (error: Error) => {
      end = error.message;
    },
  );
  for (let passedMs = 0; passedMs < durationMs; passedMs += 100) {
    await new Promise((resolve) => setImmediate(resolve));
    clock.advance(100);
  }
  await new Promise((resolve) => setImmediate(resolve));
  return end;
}

const members = [member(1n), member(2n), member(3n), member(4n, true)];

describe('moving the leadership', () => {
  it('ends when the other member leads', async () => {
    const { clock, leadership, raft } = createLeadership(new Map(), members);
    const moving = leadership.moveTo(3n);
    assert.equal(await after(clock, 500, moving), 'waits');
    assert.deepEqual(raft.transferees, [3n]);
    raft.leader = 0n;
    assert.equal(await after(clock, 500, moving), 'waits');
    raft.leader = 3n;
    assert.equal(await after(clock, 200, moving), 'done');
  });

  it('takes too long at some time', async () => {
    const { clock, leadership } = createLeadership(new Map(), members);
    const moving = leadership.moveTo(3n);
    assert.equal(await after(clock, 6900, moving), 'waits');
    assert.equal(
      await after(clock, 200, moving),
      'etcdserver: request timed out, leader transfer took too long',
    );
  });

  it('is for the leader only, and to voters only', async () => {
    const { leadership, raft } = createLeadership(new Map(), members);
    const bad = { message: 'etcdserver: bad leader transferee' };
    await assert.rejects(leadership.moveTo(4n), bad);
    await assert.rejects(leadership.moveTo(5n), bad);
    await leadership.moveTo(1n);
    raft.leader = 2n;
    await assert.rejects(leadership.moveTo(2n), { message: 'etcdserver: not leader' });
  });
});

describe('leaving the leadership before a stop', () => {
  it('goes to the best voter', async () => {
    const heard = new Map<bigint, Partial<MemberHealth>>([
      [2n, SLOW],
      [3n, {}],
      [4n, {}],
    ]);
    const { clock, leadership, raft } = createLeadership(heard, members);
    const leaving = leadership.transferOnStop();
    assert.equal(await after(clock, 100, leaving), 'waits');
    assert.deepEqual(raft.transferees, [3n]);
    raft.leader = 3n;
    assert.equal(await after(clock, 200, leaving), 'done');
  });

  it('waits for an election timeout if the successor serves no read', async () => {
    const heard = new Map([
      [2n, {}],
      [3n, {}],
    ]);
    const { clock, leadership, raft } = createLeadership(heard, members);
    raft.read = new Promise(() => {});
    const leaving = leadership.transferOnStop();
    assert.equal(await after(clock, 100, leaving), 'waits');
    raft.leader = raft.transferees[0] ?? assert.fail();
    assert.equal(await after(clock, 900, leaving), 'waits');
    assert.equal(await after(clock, 300, leaving), 'done');
  });

  for (const [state, behind] of [
    ['lags', { intake: Intake.LAGGING, logIndex: 1 }],
    ['has a priority, and has begun to get a snapshot', { isBehind: true, priority: 1 }],
  ] as const) {
    it(`waits for the tests of a voter that is better than one that ${state}`, async () => {
      const heard = new Map<bigint, Partial<MemberHealth>>([
        [2n, behind],
        [3n, { wal: WalSpeed.UNTESTED }],
      ]);
      const { clock, leadership, raft } = createLeadership(heard, members);
      const leaving = leadership.transferOnStop();
      await after(clock, 300, leaving);
      heard.set(3n, {});
      await after(clock, 100, leaving);
      assert.deepEqual(raft.transferees, [3n]);
    });
  }

  it('goes to a worse voter if the tests of the best do not end', async () => {
    const heard = new Map<bigint, Partial<MemberHealth>>([
      [2n, SLOW],
      [3n, { wal: WalSpeed.UNTESTED }],
    ]);
    const { clock, leadership, raft } = createLeadership(heard, members);
    await after(clock, 1400, leadership.transferOnStop());
    assert.deepEqual(raft.transferees, [2n]);
  });

  it('does not hold up a member for long', async () => {
    const { clock, leadership } = createLeadership(new Map([[2n, {}]]), members);
    assert.equal(await after(clock, 2200, leadership.transferOnStop()), 'done');
  });

  it('is nothing for one that does not lead, is alone, or reaches nobody', async () => {
    const alone = createLeadership(new Map(), [member(1n), member(4n, true)]);
    await alone.leadership.transferOnStop();
    const cut = createLeadership(new Map(), members);
    assert.equal(await after(cut.clock, 300, cut.leadership.transferOnStop()), 'done');
    const follower = createLeadership(new Map([[2n, {}]]), members);
    follower.raft.leader = 2n;
    await follower.leadership.transferOnStop();
    for (const { raft } of [alone, cut, follower]) assert.deepEqual(raft.transferees, []);
  });
});

describe('taking the leadership from a member that is to be removed', () => {
  it('makes this member the leader', async () => {
    const { clock, leadership, raft } = createLeadership(new Map([[3n, {}]]), members);
    raft.leader = 2n;
    const taking = leadership.takeFrom(2n);
    assert.equal(await after(clock, 100, taking), 'waits');
    assert.deepEqual(raft.transferees, [1n]);
    raft.leader = 1n;
    assert.equal(await after(clock, 200, taking), 'done');
  });

  it('finds another one if this member is the one to go, also of two', async () => {
    const pair = [member(1n), member(2n)];
    const { clock, leadership, raft } = createLeadership(new Map([[2n, {}]]), pair);
    const taking = leadership.takeFrom(1n);
    assert.equal(await after(clock, 100, taking), 'waits');
    raft.leader = 2n;
    assert.equal(await after(clock, 200, taking), 'done');
    assert.deepEqual(raft.transferees, [2n]);
  });

  it('does not hold up the removal of one that does not let go', async () => {
    const { clock, leadership } = createLeadership(new Map([[2n, {}]]), members);
    assert.equal(await after(clock, 2200, leadership.takeFrom(1n)), 'done');
  });

  it('is nothing if another one leads, or nobody is there', async () => {
    const { clock, leadership, raft } = createLeadership(new Map(), members);
    await leadership.takeFrom(2n);
    assert.equal(await after(clock, 300, leadership.takeFrom(1n)), 'done');
    assert.deepEqual(raft.transferees, []);
  });
});

describe('a leader that has a better member', () => {
  const preferred = () =>
    new Map<bigint, Partial<MemberHealth>>([
      [2n, { priority: 1 }],
      [3n, {}],
    ]);
  const forever = new Promise<void>(() => {});

  it('hands over only if that lasts for an election timeout', async () => {
    const heard = preferred();
    const { clock, raft } = createLeadership(heard, members);
    await after(clock, 1000, forever);
    heard.set(2n, {});
    await after(clock, 3000, forever);
    assert.deepEqual([raft.transferees, raft.testCount], [[], 10]);
    heard.set(2n, { priority: 1 });
    await after(clock, 1100, forever);
    assert.deepEqual(raft.transferees, [2n]);
  });

  it('counts that time anew for another successor', async () => {
    const heard = preferred();
    const { clock, raft } = createLeadership(heard, members);
    for (const [better, other] of [
      [3n, 2n],
      [2n, 3n],
      [3n, 2n],
    ] as const) {
      await after(clock, 900, forever);
      heard.set(better, { priority: 1 }).set(other, {});
    }
    assert.deepEqual(raft.transferees, []);
  });

  it('pauses longer after each transfer, up to a minute', async () => {
    const { clock, raft } = createLeadership(preferred(), members);
    const seconds: number[] = [];
    for (let second = 1; second <= 205; second++) {
      await after(clock, 1000, forever);
      if (raft.transferees.splice(0).length > 0) seconds.push(second);
    }
    assert.deepEqual(seconds, [2, 8, 19, 40, 81, 142, 203]);
  });
});
