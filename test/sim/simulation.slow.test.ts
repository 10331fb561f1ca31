import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertLives, planOf } from './lives.js';
import { PLANTED_BUGS } from './planted/index.js';
import { simulate } from './run.js';
import { searchBug } from './search.js';

/** Seeds that once failed. */
const FAILED_ONCE: readonly number[] = [856569017, 95816897, 55665806, 543140271];
/**
 * A planted bug shows in one of 25 such clusters or more, so it is found in these whatever
 * becomes of the scenarios.
 */
const MOST_SEEDS = 1000;

test('a seed gives the same lives again', async () => {
  const [first, second] = [await simulate(planOf(7)), await simulate(planOf(7))];
  assert.deepEqual(first.transcript, second.transcript);
  assert.equal(first.simulation.scheduler.happenings, second.simulation.scheduler.happenings);
});

test('seeds that once failed pass', async () => {
  for (const seed of FAILED_ONCE) await assertLives(seed);
});

for (const name of Object.keys(PLANTED_BUGS)) {
  test(`simulations find that ${name}`, async (context) => {
    const first = 0;
    const isOver = (seeds: number): boolean => seeds >= MOST_SEEDS;
    const { seeds, error } = await searchBug(name, { isBiased: true, first, isOver });
    assert.ok(error !== undefined, `nothing shows in ${seeds} clusters from ${first} on`);
    context.diagnostic(`in cluster ${seeds}: ${String(error).split('\n')[0]}`);
  });
}
