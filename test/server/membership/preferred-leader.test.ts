import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { PreferredLeader } from '../../../src/server/membership/preferred-leader.js';
import { unsavedCluster } from '../../membership/unsaved-cluster.js';
import { telling } from '../../support/facts.js';
import { ManualClock } from '../../support/manual-clock.js';
import { turns } from '../../support/wait.js';

const members = [1n, 2n, 3n].map((id) => ({
  id,
  peerUrls: ['http://unreachable:2380', `http://127.0.0.1:${id}`],
  isLearner: false,
  name: `m${id}`,
  clientUrls: [],
}));

/** Member 1 with a priority of 5, while member 2 leads without one. */
function createPreferredLeader() {
  const clock = new ManualClock();
  const member = {
    leader: 2n,
    takeOvers: 0,
    /** How long this member takes to apply what is committed. */
    lagMs: 0,
    /** Whether Raft makes it the leader. */
    canLead: true,
    /** Whom it reaches, and whom the leader reaches. */
    reached: [2n, 3n],
    reachedByLeader: [1n, 3n],
  };
  const preferred = new PreferredLeader(
    { localId: 1n, priority: 5, electionTimeoutMs: 1000 },
    {
      scope: clock.scope,
      logger: silentLogger,
      cluster: unsavedCluster(members),
      driver: member,
      queries: telling(async (url) => {
        if (url.includes('unreachable')) throw new Error('connection refused');
        return { leaderPriority: 0, reachable: member.reachedByLeader };
      }),
      peers: { activeSinceMs: (id) => (member.reached.includes(id) ? 0 : undefined) },
      reads: {
        ready: () => new Promise<void>((resolve) => clock.setTimeout(resolve, member.lagMs)),
      },
      leadership: {
        async takeOver() {
          member.takeOvers++;
          if (!member.canLead) throw new Error('leader transfer took too long');
          member.leader = 1n;
        },
      },
      metrics: { logHungMs: 0, storeHungMs: 0 },
    },
  );
  preferred.start();
  const pass = async (durationMs: number): Promise<void> => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 100) {
      clock.advance(100);
      await turns();
    }
  };
  return { member, pass };
}

test('a member that loses the leadership at once does not take it again for a minute', async () => {
  const { member, pass } = createPreferredLeader();
  await pass(6000);
  assert.equal(member.leader, 1n);
  member.leader = 2n;
  await pass(55_000);
  assert.equal(member.takeOvers, 1);
  await pass(15_000);
  assert.equal(member.takeOvers, 2);
});

test('a member that is far behind does not stop all writes to take over', async () => {
  const { member, pass } = createPreferredLeader();
  member.lagMs = 3000;
  await pass(60_000);
  assert.equal(member.takeOvers, 0);
  member.lagMs = 0;
  await pass(10_000);
  assert.equal(member.leader, 1n);
});

test('a member that cannot take over does not try every few seconds', async () => {
  const { member, pass } = createPreferredLeader();
  member.canLead = false;
  await pass(60_000);
  assert.equal(member.takeOvers, 2);
});

test('a member that does not reach another one leaves it its leader, unless that has lost it, too', async () => {
  const { member, pass } = createPreferredLeader();
  member.reached = [2n];
  await pass(60_000);
  assert.equal(member.leader, 2n);
  member.reachedByLeader = [1n];
  await pass(10_000);
  assert.equal(member.leader, 1n);
});
