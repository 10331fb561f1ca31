import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as rules from '../../src/server/space/space-state.js';
import { freeSpaceFor } from '../../src/storage/space-budget.js';
import fc from '../support/fast-check.js';

const MIB = 2 ** 20;
const { CHECK_MS, FULL_AFTER_MS, PATIENCE_MS } = rules;
type Facts = Partial<rules.Measurements> & { readonly freeMib: number };

const other = (id: bigint, state?: 'ample' | 'tight' | 'full', snapshotBytes = 40 * MIB) =>
  state === undefined ? { id } : { id, state, snapshotBytes };

function measured({ freeMib, ...facts }: Facts): rules.Measurements {
  return {
    freeSpaceFor: (work) => freeSpaceFor(work, { freeBytes: freeMib * MIB, sizeBytes: Infinity }),
    isAmple: freeMib >= 256,
    promisedBytes: 0,
    wantedBytes: 0,
    isOutOfService: false,
    isFreeing: false,
    hasReader: false,
    refusedIndex: 0,
    lastIndex: 0,
    isOutpaced: false,
    nowMs: 0,
    phase: 'serving',
    role: 'follower',
    others: [other(2n, 'ample'), other(3n, 'ample')],
    quorumSize: 2,
    ...facts,
  };
}

function after(durationMs: number, facts: Facts, from: rules.SpaceCondition = rules.START) {
  let condition = from;
  for (let ms = 0; ms < durationMs; ms += CHECK_MS)
    condition = rules.nextCondition(condition, measured(facts));
  return condition;
}

test('a member is full when freeing has not helped for a while, and until optional work has free space', () => {
  assert.equal(after(60_000, { freeMib: 40, isFreeing: true }).state, 'tight');
  assert.equal(after(FULL_AFTER_MS - CHECK_MS, { freeMib: 40 }).state, 'tight');
  const full = after(FULL_AFTER_MS, { freeMib: 40 });
  assert.equal(full.state, 'full');
  assert.equal(after(60_000, { freeMib: 50 }, full).state, 'full');
  assert.equal(after(CHECK_MS, { freeMib: 57 }, full).state, 'tight');
});

test('it cannot follow when it refuses a committed entry, and may return when puts have free space', () => {
  const refusing = { freeMib: 20, refusedIndex: 7 };
  assert.equal(after(FULL_AFTER_MS - CHECK_MS, refusing).fitness, 'unwell');
  const leaving = after(FULL_AFTER_MS, refusing);
  assert.deepEqual([leaving.state, leaving.fitness], ['full', 'cannot follow']);
  assert.equal(
    rules.followerWork(leaving, measured({ ...refusing, phase: 'leaving' })),
    'deletion',
  );
  const out = after(60_000, { freeMib: 47, phase: 'out' }, leaving);
  assert.deepEqual([out.state, out.fitness], ['full', 'unwell']);
  const returning = after(60_000, { freeMib: 300, phase: 'out' }, out);
  assert.deepEqual([returning.state, returning.fitness], ['tight', 'follows']);
  assert.equal(after(CHECK_MS, { freeMib: 300 }, returning).state, 'ample');
  assert.equal(after(CHECK_MS, { freeMib: 50 }, returning).state, 'full');
});

test('while it frees space, it leaves only if an entry that was committed seconds ago is missing', () => {
  const freeing = { freeMib: 20, isFreeing: true };
  let condition = rules.START as rules.SpaceCondition;
  for (let lastIndex = 0; lastIndex < 100; lastIndex += 10)
    condition = after(
      PATIENCE_MS,
      { ...freeing, lastIndex, refusedIndex: lastIndex + 10 },
      condition,
    );
  assert.equal(condition.state, 'tight');
  const next = (facts: Partial<Facts>) =>
    after(CHECK_MS, { ...freeing, ...facts }, condition).fitness;
  assert.equal(next({ lastIndex: 99, refusedIndex: 110 }), 'cannot follow');
  assert.equal(next({ lastIndex: 100, refusedIndex: 110 }), 'unwell');
});

test('a member that is behind for another reason gets its patience back', () => {
  const behind = { freeMib: 20, isFreeing: true, lastIndex: 1 };
  const refusing = after(PATIENCE_MS, { ...behind, refusedIndex: 100 });
  assert.equal(
    after(CHECK_MS, { ...behind, refusedIndex: 100 }, refusing).fitness,
    'cannot follow',
  );
  const later = after(PATIENCE_MS, behind, refusing);
  assert.deepEqual([later.state, later.refusedMs], ['tight', 0]);
  assert.equal(after(CHECK_MS, { ...behind, freeMib: 300 }, refusing).refusedMs, 0);
});

test('it asks puts to wait only while it refuses them for lack of space that it can free', () => {
  const outpaced = { freeMib: 20, refusedIndex: 7, isOutpaced: true, isFreeing: true };
  const asking = after(CHECK_MS, outpaced);
  const asks = (facts: Partial<Facts>) =>
    after(CHECK_MS, { ...outpaced, ...facts }, asking).asksToWait;
  assert.ok(asks({}) && asks({ isFreeing: false, hasReader: true }));
  const others = [
    { isFreeing: false },
    { isOutpaced: false },
    { refusedIndex: 0 },
    { freeMib: 60 },
  ];
  assert.deepEqual(others.map(asks), [false, false, false, false]);
});

test('puts wait for another member by the clock, however few checks there are', () => {
  const others = [{ ...other(2n, 'tight'), asksToWait: true }, other(3n, 'ample')];
  let condition: rules.SpaceCondition = rules.START;
  const bytes = [500, 499 + PATIENCE_MS, 500 + PATIENCE_MS, 60_000].map((nowMs) => {
    const now = measured({ freeMib: 300, role: 'leader', others, nowMs });
    condition = rules.nextCondition(condition, now);
    return rules.underWayBytes(condition, now);
  });
  assert.deepEqual(bytes, [0, 0, Infinity, Infinity]);
});

test('a quorum lacks free space only if a full member is missing from it', () => {
  const lacks = (facts: Facts): boolean =>
    after(FULL_AFTER_MS, { role: 'leader', ...facts }).noQuorumMs > 0;
  assert.equal(lacks({ freeMib: 20 }), false);
  assert.equal(lacks({ freeMib: 20, others: [other(2n, 'ample')] }), true);
  assert.equal(lacks({ freeMib: 20, others: [other(2n, 'ample')], quorumSize: 1 }), false);
  assert.equal(lacks({ freeMib: 20, others: [], quorumSize: 1 }), true);
  assert.equal(lacks({ freeMib: 300, others: [] }), false);
  assert.equal(lacks({ freeMib: 300, others: [other(2n, 'full'), other(3n)] }), false);
  assert.equal(lacks({ freeMib: 300, others: [other(2n, 'full'), other(3n, 'full')] }), true);
  assert.equal(lacks({ freeMib: 20, role: 'learner', others: [other(2n, 'ample')] }), false);
});

test('a leader hands over only to a quorum that is better off', () => {
  const successors = (durationMs: number, facts: Facts): bigint[] => {
    const leading = { ...facts, role: 'leader' } as const;
    return rules.successors(after(durationMs, leading), measured(leading));
  };
  const tight = [other(2n, 'tight'), other(3n, 'ample', 900 * MIB)];
  assert.deepEqual(successors(CHECK_MS, { freeMib: 40 }), [2n, 3n]);
  assert.deepEqual(successors(CHECK_MS, { freeMib: 40, others: tight }), []);
  assert.deepEqual(successors(FULL_AFTER_MS, { freeMib: 40, others: tight }), [2n, 3n]);
  assert.deepEqual(
    successors(FULL_AFTER_MS, { freeMib: 40, others: [other(2n), other(3n, 'ample')] }),
    [],
  );
  const large = { freeMib: 300, wantedBytes: 500 * MIB, others: tight };
  assert.deepEqual(successors(CHECK_MS, large), []);
  assert.deepEqual(successors(CHECK_MS, { ...large, quorumSize: 1 }), [3n]);
});

test('whatever is measured, the invariants hold, and a member that is well ends up in service', async () => {
  const facts = fc.record({
    freeMib: fc.constantFrom(0, 13, 20, 30, 50, 60, 300),
    wantedBytes: fc.constantFrom(0, 0, 100 * MIB),
    isFreeing: fc.boolean(),
    refusedIndex: fc.nat(2),
    lastIndex: fc.nat(2),
    phase: fc.constantFrom('serving', 'leaving', 'out'),
    role: fc.constantFrom('leader', 'follower', 'follower', 'learner'),
    others: fc.subarray([other(2n, 'full'), other(3n, 'ample')]),
  });
  const steps = fc.array(fc.tuple(fc.constantFrom(CHECK_MS, 500, 3500), facts));
  await fc.assert(
    fc.property(steps, (all) => {
      const last = all.reduce<rules.SpaceCondition>(
        (from, [ms, each]) => after(ms, each, from),
        rules.START,
      );
      const { state, fitness } = after(CHECK_MS, { freeMib: 300 }, last);
      assert.deepEqual([state, fitness], ['ample', 'follows']);
    }),
  );
});

test('what puts must leave free grows with the store, from 24 to 48 MiB', () => {
  const leftMib = (storeMib: number): number =>
    -freeSpaceFor('put', { freeBytes: 0, sizeBytes: Infinity }, storeMib * MIB) / MIB;
  assert.deepEqual([0, 8, 16, 32, 1000].map(leftMib), [24, 24, 32, 48, 48]);
});
