import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DurableLog } from '../../../src/server/replication/durable-log.js';
import { UnappliedBytes } from '../../../src/server/replication/unapplied-bytes.js';
import { entry } from '../../raft/support/lone-node.js';

test('entries that a leader replaces do not count as durable, even when their write ends', () => {
  const log = new DurableLog(5);
  log.begin(6, 8);
  log.begin(9, 10);
  log.begin(4, 7);
  const indexes = [log.index];
  for (let ended = 0; ended < 3; ended++) {
    log.end();
    indexes.push(log.index);
  }
  assert.deepEqual(indexes, [3, 3, 3, 7]);
});

test('a wait ends with the write of its entry, or with the failure of the WAL', async () => {
  const log = new DurableLog(5);
  log.begin(6, 6);
  log.begin(7, 7);
  const waits = [5, 6, 7].map((index) => log.reaches(index));
  log.end();
  log.fail(new Error('EIO'));
  const outcomes = await Promise.allSettled([...waits, log.reaches(6), log.reaches(7)]);
  assert.deepEqual(
    outcomes.map(({ status }) => status === 'fulfilled'),
    [true, true, false, true, false],
  );
});

test('appends that are done are forgotten even if nobody asks for the size', () => {
  let doneIndex = 0;
  const unapplied = new UnappliedBytes(() => doneIndex);
  for (; doneIndex < 100; doneIndex++) unapplied.add([entry(1, doneIndex + 1)]);
  // Only what is still listed can count again.
  doneIndex = 0;
  const one = new UnappliedBytes(() => 0);
  one.add([entry(1, 1)]);
  assert.equal(unapplied.sizeBytes, one.sizeBytes);
});
