import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { repositoryRoot } from '../support/repository.js';
import { PLANTED_BUGS } from './planted/index.js';
import { searchBug } from './search.js';

/**
 * A planted bug shows in one of 25 such clusters or more, so it is found in these whatever
 * becomes of the scenarios.
 */
const MOST_SEEDS = 1000;

/** A search begins with the seed that has found its bug before. KVORUM_TEST_RECORD=1 stores them. */
const SEEDS_PATH = join(repositoryRoot, 'test', 'data', 'sim', 'planted-seeds.json');
const stored: Record<string, number> = JSON.parse(readFileSync(SEEDS_PATH, 'utf8'));

after(() => {
  if (process.env.KVORUM_TEST_RECORD !== '1') return;
  writeFileSync(SEEDS_PATH, `${JSON.stringify(stored, Object.keys(PLANTED_BUGS), 2)}\n`);
});

for (const name of Object.keys(PLANTED_BUGS)) {
  test(`simulations find that ${name}`, async (context) => {
    const first = stored[name] ?? 1;
    const isOver = (seeds: number): boolean => seeds >= MOST_SEEDS;
    const { seeds, error } = await searchBug(name, { isBiased: true, first, isOver });
    assert.ok(error !== undefined, `nothing shows in ${seeds} clusters from ${first} on`);
    stored[name] = first + seeds - 1;
    context.diagnostic(`in cluster ${seeds}: ${String(error).split('\n')[0]}`);
  });
}
