/** Who stops when two timelines meet. */
import assert from 'node:assert/strict';
import test from 'node:test';
import fc from 'fast-check';
import { forkOf, type Timeline } from '../../src/base/timeline.js';
import { meet, type OtherSide, type OwnSide, type Verdict } from '../../src/start/meeting.js';

const begun = (id: string, parent: Timeline | undefined, kind: Timeline['kind']): Timeline => ({
  ...forkOf(parent, kind, 0),
  id,
  token: 'ours',
});

const FIRST = begun('first', undefined, 'bootstrap');
const RESTORE = begun('restore', FIRST, 'restore');
const SIBLING = begun('sibling', FIRST, 'restore');
const FORCED = begun('forced', FIRST, 'force');
const UPGRADED = begun('upgraded', undefined, 'upgrade');
const OF_OLD_SNAPSHOT = begun('of an old snapshot', undefined, 'restore');
const EMPTY = begun('empty', undefined, 'bootstrap');

const [BEFORE, BEGAN, AFTER] = [1000, 2000, 3000];
const NOW = 100_000;
const JUST_NOW = NOW - 500;

/** A cluster that has restarted, and has had no write since the other began. */
const OWN: OwnSide = {
  timeline: FIRST,
  token: 'ours',
  restoredRevision: 0,
  lastWriteUnixMs: BEFORE,
  isComplete: true,
  isQuorate: true,
  hasOutlasted: false,
  servingSinceUnixMs: undefined,
};
/** Its restore, at the address of one of its voters, with clients. */
const OTHER: OtherSide = {
  timeline: RESTORE,
  restoredRevision: 77,
  beganUnixMs: BEGAN,
  servesSinceUnixMs: BEGAN,
  hasWrites: true,
  hasLeader: true,
  contact: 'at-voter',
};
const REMOVAL = { timeline: FORCED, contact: 'removed-us' } as const;
const OLD_REMOVAL = { timeline: undefined, contact: 'removed-us' } as const;
const DIALS = { timeline: undefined, contact: 'lists-us' } as const;

// biome-ignore format: a table
const TABLE: readonly [string, Partial<OwnSide>, Partial<OtherSide>, Verdict][] = [
  ['a cluster meets its restore', {}, {}, 'yield'],
  ['… that has no write yet', {}, { hasWrites: false }, 'yield'],
  ['… but has had a write since', { lastWriteUnixMs: AFTER }, {}, 'keep'],
  ['… but has had one before the restore had a leader', { lastWriteUnixMs: AFTER }, { servesSinceUnixMs: JUST_NOW }, 'keep'],
  ['… but has had a write at that very moment', { lastWriteUnixMs: BEGAN }, {}, 'keep'],
  ['… but a quorum may have writes that nobody here knows', { isComplete: false }, {}, 'doubt'],
  ['… but has outlasted it before', { hasOutlasted: true }, {}, 'keep'],
  ['… and only one of its members is up', { isQuorate: false }, {}, 'yield'],
  ['… the same, and the restore has no write yet', { isQuorate: false }, { hasWrites: false }, 'doubt'],
  ['… that has lost its leader', {}, { hasLeader: false }, 'doubt'],
  ['… that has no id yet', {}, { timeline: undefined }, 'doubt'],
  ['… that has another token', { token: 'another' }, {}, 'doubt'],
  ['… at the address of a learner, or elsewhere', {}, { contact: 'none' }, 'doubt'],

  ['a paused cluster wakes up beside its restore', { servingSinceUnixMs: NOW }, { servesSinceUnixMs: JUST_NOW }, 'yield'],
  ['… that has no write', { servingSinceUnixMs: NOW }, { hasWrites: false }, 'keep'],
  ['an idle cluster sees a restore begin beside it', { servingSinceUnixMs: BEFORE }, { servesSinceUnixMs: JUST_NOW }, 'keep'],
  ['an idle cluster that was cut off finds its restore', { servingSinceUnixMs: BEFORE }, {}, 'yield'],

  ['a restore meets its parent', { timeline: RESTORE, lastWriteUnixMs: AFTER }, { timeline: FIRST }, 'keep'],
  ['… even if the clocks say that the parent is younger', { timeline: RESTORE }, { timeline: FIRST }, 'doubt'],
  ['… and that was restored, too', { timeline: begun('again', RESTORE, 'restore') }, {}, 'doubt'],
  ['a restore meets a later one of the same cluster', { timeline: SIBLING }, {}, 'yield'],
  ['… but has not begun itself', { timeline: { ...SIBLING, id: '' } }, {}, 'doubt'],
  ['a cluster meets an empty one', {}, { timeline: EMPTY }, 'doubt'],
  ["a cluster meets another cluster's restore", { timeline: EMPTY }, {}, 'doubt'],
  ['a cluster meets the restore of a snapshot without an id', {}, { timeline: OF_OLD_SNAPSHOT }, 'doubt'],
  ['… and is older than its own id', { timeline: UPGRADED }, { timeline: OF_OLD_SNAPSHOT }, 'yield'],
  ['… and has no id', { timeline: undefined }, { timeline: OF_OLD_SNAPSHOT }, 'yield'],
  ['a cluster meets one that was restored under an earlier version', { timeline: undefined }, { timeline: UPGRADED }, 'doubt'],

  ['a member meets the forced start that has removed it', {}, REMOVAL, 'yield'],
  ['… alone', { isComplete: false }, REMOVAL, 'yield'],
  ['… but has had a write since', { lastWriteUnixMs: AFTER }, REMOVAL, 'keep'],
  ['… but has outlasted it before', { hasOutlasted: true }, REMOVAL, 'keep'],
  ['an empty cluster meets the forced survivor that has removed it', { timeline: EMPTY }, REMOVAL, 'yield'],
  ['an earlier version has removed a member', { timeline: UPGRADED }, OLD_REMOVAL, 'yield'],
  ['… that was restored since', { timeline: RESTORE }, OLD_REMOVAL, 'doubt'],
  ['… under an earlier version, too', { timeline: UPGRADED, restoredRevision: 78 }, OLD_REMOVAL, 'doubt'],
  ['… and has no leader', { timeline: UPGRADED }, { ...OLD_REMOVAL, hasLeader: false }, 'doubt'],

  ['an empty cluster of one is dialed by its old cluster', { unused: 'empty' }, { ...DIALS, hasLeader: false }, 'yield'],
  ['a restored cluster of one is dialed before it serves', { unused: 'restored' }, DIALS, 'yield'],
  ['… by members without a leader', { unused: 'restored' }, { ...DIALS, hasLeader: false }, 'doubt'],
  ['a cluster of one is dialed after it has served', { timeline: RESTORE }, DIALS, 'doubt'],
];

for (const [row, [name, own, other, verdict]] of TABLE.entries()) {
  test(`row ${row + 1}, ${name}: ${verdict}`, () => {
    assert.equal(meet({ ...OWN, ...own }, { ...OTHER, ...other }, NOW), verdict);
  });
}

const timelines = fc.constantFrom(
  FIRST,
  RESTORE,
  SIBLING,
  FORCED,
  UPGRADED,
  OF_OLD_SNAPSHOT,
  EMPTY,
);
const times = fc.constantFrom(BEFORE, BEGAN, AFTER, JUST_NOW);

test('a timeline with a write since the other began never yields', () => {
  const own = fc.record({
    timeline: fc.option(timelines, { nil: undefined }),
    token: fc.constant('ours'),
    restoredRevision: fc.nat(2),
    lastWriteUnixMs: times,
    isComplete: fc.boolean(),
    isQuorate: fc.boolean(),
    hasOutlasted: fc.boolean(),
    servingSinceUnixMs: fc.option(times, { nil: undefined }),
  });
  const other = fc.record({
    timeline: timelines,
    restoredRevision: fc.nat(2),
    beganUnixMs: times,
    servesSinceUnixMs: times,
    hasWrites: fc.boolean(),
    hasLeader: fc.boolean(),
    contact: fc.constantFrom('lists-us', 'removed-us', 'at-voter', 'none'),
  });
  fc.assert(
    fc.property(own, other, (ours, theirs) => {
      fc.pre(ours.lastWriteUnixMs >= theirs.beganUnixMs);
      assert.notEqual(meet(ours, theirs, NOW), 'yield');
    }),
    { numRuns: 2000 },
  );
});
