import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.js';
import { Sorter } from '../../src/mvcc/sorter.js';

test('items come in their order, from one run or many', () => {
  const random = seededRandom(1);
  for (const count of [1, 2, 8191, 8192, 8193, 50_000]) {
    const values = Array.from({ length: count }, () => random.below(count));
    const sorter = new Sorter({ isBefore: (a, b) => (values[a] ?? 0) < (values[b] ?? 0) });
    for (const item of values.keys()) sorter.add(item);
    const items = values.map(() => sorter.take());
    assert.equal(new Set(items).size, count);
    assert.deepEqual(
      items.map((item) => values[item]),
      values.toSorted((a, b) => a - b),
    );
  }
});
