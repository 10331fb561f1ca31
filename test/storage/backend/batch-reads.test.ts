import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { BatchReads } from '../../../src/storage/backend/batch-reads.js';

for (const [poolThreads, readers] of [
  [1, 1],
  [4, 2],
  [12, 8],
] as const) {
  test(`${readers} of ${poolThreads} threads read, in turns with the writes`, async () => {
    const turns = new BatchReads(poolThreads);
    const running = { r: 0, w: 0 };
    let order = '';
    let mostReads = 0;
    let overlaps = 0;
    const work = (kind: 'r' | 'w') => async () => {
      running[kind]++;
      order += kind;
      mostReads = Math.max(mostReads, running.r);
      overlaps += running.r * running.w;
      await setImmediate();
      running[kind]--;
      if (order.length % 5 === 0) throw new Error('a failure holds nobody up');
    };
    const reads = Promise.allSettled(
      Array.from({ length: 10 * readers }, () => turns.read(work('r'))),
    );
    for (let times = 0; times < 10; times++) await turns.write(work('w')).catch(() => {});
    await reads;
    assert.deepEqual([overlaps, mostReads], [0, readers]);
    assert.equal(order, `${'r'.repeat(readers)}w`.repeat(10));
  });
}
