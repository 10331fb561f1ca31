import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Intake, type MemberHealth, WalSpeed } from '../../../src/proto/generated/healthpb.js';
import { chooseLeader, type Situation } from '../../../src/server/leadership/choose-leader.js';
import fc from '../../support/fast-check.js';
import { well } from './members.js';

type Changes = Partial<MemberHealth>;

const HANGS = { wal: WalSpeed.TOO_SLOW, diskHangs: true, mayLead: false, walStallMs: 1000 };
const STARVED = { intake: Intake.NONE, logIndex: 5 };
const UNHEARD = { ...STARVED, isHeard: false, isReported: false, connected: [], reached: [] };
const OF_ETCD = { isReported: false, connected: [], reached: [], storing: [] };

const situationOf = (members: MemberHealth[], given: Partial<Situation>): Situation => ({
  members,
  leaderId: 1n,
  quorumSize: (members.filter(({ isLearner }) => !isLearner).length >> 1) + 1,
  committedIndex: 5,
  hasStandIn: false,
  electionTimeoutMs: 1000,
  mustGo: false,
  betterOff: [],
  isTested: true,
  isLastChance: false,
  failedId: 0n,
  lapses: { isWell: () => true, patienceMs: () => 0 },
  ...given,
});

/** Member 1 leads. As in a real cluster, no link to it is tested while entries arrive. */
function choose(changes: Changes[], given: Partial<Situation> = {}): string {
  const followers = changes.slice(1).map((_, at) => BigInt(at + 2));
  const members = changes.map((each, at) =>
    well(BigInt(at + 1), followers, {
      connected: [1n, ...followers],
      ...(at === 0 && { reached: [] }),
      ...each,
    }),
  );
  const [choice] = chooseLeader(situationOf(members, given));
  return choice ? `${choice.id}: ${choice.reason}${choice.isForced ? ', forced' : ''}` : 'stays';
}

describe('a leader that must go', () => {
  const mustGo = { mustGo: true };

  it('leaves a member that can be elected', () => {
    assert.equal(choose([{}, {}, {}]), 'stays');
    assert.equal(choose([{}, HANGS, {}], mustGo), '3: must go');
    assert.equal(choose([{}, { wal: WalSpeed.UNTESTED }, {}], mustGo), '3: must go');
    assert.equal(choose([{}, { mayLead: false }, UNHEARD], mustGo), 'stays');
    assert.equal(choose([{}, { isLearner: true }], mustGo), 'stays');
  });

  it("needs a quorum's syncs", () => {
    assert.equal(choose([HANGS, HANGS, {}], mustGo), 'stays');
    assert.equal(choose([{}, HANGS, HANGS, HANGS, {}], mustGo), 'stays');
  });

  it('tries the best at last, although it may not be elected', () => {
    const slow = { ...HANGS, mayLead: true };
    const lastChance = { ...mustGo, isLastChance: true };
    assert.equal(
      choose([slow, { ...slow, walStallMs: 2000 }, slow], lastChance),
      '3: must go, forced',
    );
    assert.equal(choose([{}, slow, { freeSpace: 1 }], lastChance), '3: must go');
    assert.equal(choose([{}, { mayLead: false }, UNHEARD], lastChance), 'stays');
  });

  it('prefers one that keeps up, has free space, reaches all, has not failed, and has a priority', () => {
    for (const worse of [
      { intake: Intake.LAGGING },
      { freeSpace: 1 },
      { walStallMs: 300 },
      OF_ETCD,
    ])
      assert.equal(choose([{}, worse, {}], mustGo), '3: must go');
    const apart = [
      {},
      { connected: [1n, 3n, 5n], reached: [] },
      {},
      { connected: [1n, 3n, 5n], reached: [] },
      {},
    ];
    assert.equal(choose(apart, mustGo), '3: must go');
    assert.equal(choose([{}, {}, {}], { ...mustGo, failedId: 2n }), '3: must go');
    assert.equal(choose([{}, {}, { priority: 1 }], mustGo), '3: must go');
  });
});

describe('a leader whose disk hangs', () => {
  it('hands over if the others commit without it', () => {
    assert.equal(choose([HANGS, {}, { logIndex: 11 }]), '3: disk');
    assert.equal(choose([HANGS, OF_ETCD, OF_ETCD]), '2: disk');
    assert.equal(choose([HANGS, {}], { hasStandIn: true }), '2: disk, forced');
  });

  it('stays if they cannot', () => {
    for (const third of [
      HANGS,
      { ...UNHEARD, storing: [] },
      { intake: Intake.LAGGING, logIndex: 5 },
    ])
      assert.equal(choose([HANGS, { storing: [] }, third]), 'stays');
    assert.equal(choose([HANGS, {}]), 'stays');
  });

  it('gives way to a member that waits for this disk, if that could store entries', () => {
    assert.equal(choose([HANGS, {}, STARVED]), '2: disk, forced');
    assert.equal(choose([HANGS, { intake: Intake.LAGGING }, STARVED]), '2: disk, forced');
    assert.equal(choose([HANGS, {}, { ...STARVED, freeSpace: 0 }]), 'stays');
    assert.equal(choose([HANGS, {}, { ...STARVED, wal: WalSpeed.UNTESTED }]), 'stays');
  });

  it('stays among disks of its own kind', () => {
    const store = { diskHangs: true, mayLead: false, storeStallMs: 6000 };
    assert.equal(choose([store, { storeStallMs: 2000 }, { storeStallMs: 4000 }]), 'stays');
    assert.equal(choose([store, { storeStallMs: 2000 }, { storeStallMs: 1000 }]), '3: disk');
  });
});

describe('a link that passes nothing', () => {
  it('makes the member lead that reaches most voters', () => {
    assert.equal(choose([{}, UNHEARD, {}]), '3: link');
    assert.equal(choose([{}, STARVED, {}]), '3: link');
    const partly = { reached: [4n, 5n] };
    assert.equal(choose([{}, UNHEARD, UNHEARD, partly, {}]), '5: link');
  });

  it('moves nothing if the fault is at that member, or only in its stream', () => {
    assert.equal(choose([{}, { ...STARVED, reached: [] }, { reached: [] }]), 'stays');
    assert.equal(choose([{ reached: [2n] }, STARVED, {}]), 'stays');
    assert.equal(choose([{ reached: [2n, 3n] }, STARVED, STARVED]), 'stays');
  });

  it('moves nothing to a member that is worse in another way', () => {
    for (const worse of [{ freeSpace: 1 }, { isBehind: true }, { walStallMs: 800 }, OF_ETCD])
      assert.equal(choose([{}, UNHEARD, worse]), 'stays');
  });

  it('ends a leader that commits nothing, in favour of the longest log', () => {
    assert.equal(choose([{}, STARVED, { ...STARVED, logIndex: 6 }]), '3: commits nothing, forced');
    assert.equal(choose([{}, STARVED, { ...STARVED, ...HANGS }]), 'stays');
    assert.equal(choose([{}, STARVED]), 'stays');
  });

  it('makes no member the leader that lacks committed entries', () => {
    const receiving = { intake: Intake.LAGGING, reached: [3n] };
    assert.equal(choose([{}, receiving, UNHEARD]), '2: commits nothing, forced');
    assert.equal(choose([{}, { ...receiving, logIndex: 4 }, UNHEARD]), 'stays');
  });

  it('ends a leader that the others cannot dial', () => {
    const undialed = { connected: [2n, 3n] };
    assert.equal(choose([{}, undialed, undialed]), '2: link');
    assert.equal(choose([{}, { ...undialed, reached: [1n, 3n] }, {}]), 'stays');
  });

  it('moves nothing before a test with the missed member has passed', () => {
    assert.equal(choose([{}, UNHEARD, { reached: [] }], { isTested: false }), 'stays');
  });

  it('moves nothing for a member whose own disk fails, or for which it has moved', () => {
    assert.equal(choose([{}, { ...STARVED, freeSpace: 0 }, {}]), 'stays');
    assert.equal(choose([{}, { ...STARVED, ...HANGS }, {}]), 'stays');
    const lapses = { isWell: () => true, patienceMs: () => Infinity };
    assert.equal(choose([{}, UNHEARD, {}], { lapses }), 'stays');
  });

  it('moves nothing to a member that the leader has missed lately', () => {
    const lapses = { isWell: (id: bigint) => id !== 3n, patienceMs: () => 0 };
    assert.equal(choose([{}, UNHEARD, {}], { lapses }), 'stays');
    assert.equal(choose([{}, {}, { priority: 1 }], { lapses }), 'stays');
  });

  it('is not a slow link', () => {
    const receiving = { intake: Intake.LAGGING, logIndex: 5 };
    assert.equal(choose([{}, receiving, receiving]), 'stays');
  });
});

describe('free space and a priority', () => {
  it('move the leadership to a member that is as good otherwise', () => {
    assert.equal(choose([{ freeSpace: 1 }, {}, {}], { betterOff: [3n] }), '3: space');
    assert.equal(choose([{ priority: 1 }, { priority: 2 }, { priority: 3 }]), '3: priority');
    assert.equal(choose([{ priority: 2 }, { priority: 2 }, {}]), 'stays');
  });

  it('do not take a leader from any member', () => {
    const apart = { reached: [] };
    assert.equal(choose([{}, { ...apart, priority: 1 }, apart]), 'stays');
    assert.equal(choose([{}, { ...apart, priority: 1 }, { ...apart, isLearner: true }]), 'stays');
    assert.equal(choose([{}, { ...apart, priority: 1 }, UNHEARD]), '2: priority');
  });
});

it('whatever the links, disks and priorities are, the leadership moves at most twice', async () => {
  const ids = [1n, 2n, 3n, 4n, 5n];
  const pairs = ids.flatMap((a) => ids.flatMap((b) => (a < b ? `${a}-${b}` : [])));
  const traits = fc.record({
    hangs: fc.constantFrom(false, false, false, true),
    priority: fc.nat(2),
  });
  const world = fc.tuple(fc.subarray(pairs), fc.array(traits, { minLength: 5, maxLength: 5 }));
  let movedCount = 0;
  await fc.assert(
    fc.property(world, ([cut, all]) => {
      const isLinked = (a: bigint, b: bigint) => !cut.includes(a < b ? `${a}-${b}` : `${b}-${a}`);
      const leaders = [1n];
      for (let leaderId: bigint | undefined = 1n; leaderId !== undefined;) {
        const leader: bigint = leaderId;
        const members = all.map(({ hangs, priority }, at) => {
          const id = BigInt(at + 1);
          const reached = ids.filter((other) => other !== id && isLinked(id, other));
          const storing = reached.filter((other) => !all[Number(other) - 1]?.hangs);
          const isHeard = id === leader || isLinked(id, leader);
          return well(id, reached, {
            priority,
            storing,
            ...(hangs && HANGS),
            ...(!isHeard && UNHEARD),
          });
        });
        leaderId = chooseLeader(situationOf(members, { leaderId: leader }))[0]?.id;
        if (leaderId !== undefined) leaders.push(leaderId);
        assert.ok(leaders.length <= 3, leaders.join());
      }
      movedCount += leaders.length - 1;
    }),
    { numRuns: 5000, seed: 1 },
  );
  assert.ok(movedCount > 1000, `${movedCount} moves`);
});
