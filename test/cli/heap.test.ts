import assert from 'node:assert/strict';
import { test } from 'node:test';
import { growthPercent } from '../../src/cli/heap.js';

const MIB = 2 ** 20;

test('a small heap may become three times as large before it is collected, a large one twice', () => {
  const percents = [10, 28, 40, 56, 1000].map((size) => growthPercent(size * MIB));
  assert.deepEqual(percents, [200, 200, 140, 100, 100]);
});
