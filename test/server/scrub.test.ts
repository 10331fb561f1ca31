import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { Scrub } from '../../src/server/services/corruption/scrub.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

/** A store of two tables of 8 MB. */
async function startScrub() {
  const clock = new ManualClock();
  const store = { tablesRead: 0, failure: undefined as Error | undefined };
  async function* checkTables() {
    for (const checkedBytes of [8e6, 16e6]) {
      if (store.failure !== undefined) throw store.failure;
      store.tablesRead++;
      yield { checkedBytes, totalBytes: 16e6 };
    }
  }
  const backend = { checkTables };
  const scrub = new Scrub(24 * 3_600_000, { backend, scope: clock.scope, logger: silentLogger });
  const after = async (delayMs: number) => {
    clock.advance(delayMs);
    await turns();
    return [store.tablesRead, scrub.progress, scrub.completedPasses];
  };
  scrub.start();
  assert.deepEqual(await after(59_999), [0, 0, 0]);
  await after(1);
  return { clock, scrub, store, after };
}

test('the store is read at 8 MB/s, and again after a day', async () => {
  const { clock, after } = await startScrub();
  assert.deepEqual(await after(999), [1, 0.5, 0]);
  assert.deepEqual(await after(1), [2, 1, 0]);
  assert.deepEqual(await after(1000), [2, 1, 1]);
  assert.deepEqual(await after(24 * 3_600_000), [3, 0.5, 1]);
  clock.scope.close();
  assert.deepEqual(await after(48 * 3_600_000), [3, 0.5, 1]);
});

test('a pass that cannot read begins anew after a minute', async () => {
  const { store, after } = await startScrub();
  store.failure = new Error('too many open files');
  assert.deepEqual(await after(1000), [1, 0.5, 0]);
  store.failure = undefined;
  assert.deepEqual(await after(60_000), [2, 0.5, 0]);
});
