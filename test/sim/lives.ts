import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { runCommand } from '../support/command.js';
import { type Outcome, type Plan, reduce, simulate } from './run.js';

/** The slow tier has two such processes, so that both processors of a small machine are at it. */
export const SEEDS_PER_PROCESS = process.env.KVORUM_TEST_LONG === '1' ? 20_000 : 1000;

export const planOf = (seed: number): Plan => ({ seed, loggerOf: () => silentLogger });

function storyOf(seed: number, { transcript, error }: Outcome): string {
  const again = `npm run sim -- --seed ${seed}`;
  return `${again}\n${transcript.join('\n')}\n${error instanceof Error ? error.stack : error}`;
}

/** Fails with the shortest story that goes wrong. */
export async function assertLives(seed: number): Promise<void> {
  const outcome = await simulate(planOf(seed));
  if (outcome.error === undefined) return;
  assert.fail(storyOf(seed, await reduce(planOf(seed), outcome)));
}

/**
 * Lets the clusters of these seeds live, all of them, however long it takes. They live in a program
 * of their own: node's test runner follows every promise of its process, which takes a quarter of
 * the time.
 */
export function testSeeds({
  first,
  count,
  every,
}: Record<'first' | 'count' | 'every', number>): void {
  const title = `${count} clusters live through kills, lost power, cut networks, bad disks and lost machines`;
  test(title, async () => {
    const program = join(import.meta.dirname, 'main.js');
    const flags = ['--seed', first, '--every', every, '--count', count];
    const { exitCode, stdout, stderr } = await runCommand(
      process.execPath,
      ['--enable-source-maps', program, ...flags.map(String)],
      { timeoutMs: 0 },
    );
    assert.equal(exitCode, 0, stdout + stderr);
    assert.match(stdout, new RegExp(`^${count} seeds from ${first} on.*, 0 failed$`, 'm'));
  });
}
