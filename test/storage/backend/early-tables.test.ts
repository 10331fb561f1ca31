import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EarlyTables, LEAST_STEP_BYTES } from '../../../src/storage/backend/early-tables.js';
import { ManualClock } from '../../support/manual-clock.js';
import { turns } from '../../support/wait.js';

/** How often the memtable is written early during ten of the smallest steps. */
async function earlyWrites(stepMs: number, write = async () => {}, openedMs = 0) {
  const clock = new ManualClock();
  clock.advance(openedMs);
  let count = 0;
  const tables = new EarlyTables(clock, () => {
    count++;
    return write();
  });
  for (let batch = 0; batch < 160; batch++) {
    clock.advance(stepMs / 16);
    tables.written(LEAST_STEP_BYTES / 16);
    await turns();
  }
  return count;
}

test('light writes make small tables, and heavy ones fill the memtable', async () => {
  assert.deepEqual([await earlyWrites(5000), await earlyWrites(200)], [10, 0]);
});

test('members that opened at different moments do not keep step', async () => {
  assert.equal(await earlyWrites(5000, undefined, 0.5), 8);
});

test('a write that hangs takes one thread, and one that fails does no harm', async () => {
  assert.equal(await earlyWrites(5000, () => new Promise(() => {})), 1);
  assert.equal(await earlyWrites(5000, () => Promise.reject(new Error('closed'))), 10);
});
