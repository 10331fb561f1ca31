import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertLives, planOf } from './lives.js';
import { PLANTED_BUGS } from './planted/index.js';
import { simulate } from './run.js';
import { searchBug } from './search.js';

/** Lives that have ended badly once. */
const FAILED_ONCE: readonly number[] = [856569017, 95816897, 55665806, 543140271];
/**
 * A planted bug shows in one of 25 such clusters or more. That none of these shows it then happens less than once in
 * 10^17 runs.
 */
const MOST_SEEDS = 1000;

test('a seed gives the same lives again', async () => {
  const [first, second] = [await simulate(planOf(7)), await simulate(planOf(7))];
  assert.deepEqual(first.transcript, second.transcript);
  assert.equal(first.simulation.scheduler.happenings, second.simulation.scheduler.happenings);
});

test('clusters that have ended badly once live', async () => {
  for (const seed of FAILED_ONCE) await assertLives(seed);
});

for (const name of Object.keys(PLANTED_BUGS)) {
  test(`simulations find that ${name}`, async (context) => {
    const first = Date.now() % 1_000_000_000;
    const isOver = (seeds: number): boolean => seeds >= MOST_SEEDS;
    const { seeds, error } = await searchBug(name, { isBiased: true, first, isOver });
    assert.ok(error !== undefined, `nothing shows in ${seeds} clusters from ${first} on`);
    context.diagnostic(`in cluster ${seeds}: ${String(error).split('\n')[0]}`);
  });
}
