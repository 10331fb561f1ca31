import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { sized } from '../support/size.js';

/** The slow tier has two such processes, so that both processors of a small machine are at it. */
export const SEEDS_PER_PROCESS = sized({ quick: 100, full: 1000, long: 20_000 });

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
