import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.js';
import { Slice } from '../../src/mvcc/slice.js';
import { Sorter, sortInSteps } from '../../src/mvcc/sorter.js';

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

test('a sort in steps pauses often, and equal items keep their order', () => {
  const random = seededRandom(2);
  for (const count of [0, 1, 513, 20_000]) {
    const values = Array.from({ length: count }, () => random.below(50));
    const compare = (a: number, b: number): number => (values[a] ?? 0) - (values[b] ?? 0);
    let sincePause = 0;
    const counted = (a: number, b: number): number => {
      assert.ok(++sincePause < 10_000);
      return compare(a, b);
    };
    const slice = new Slice(100);
    const sorting = sortInSteps(count, counted, 1, slice);
    let step = sorting.next();
    for (; step.done !== true; step = sorting.next()) {
      sincePause = 0;
      slice.renew();
    }
    assert.deepEqual([...step.value], [...values.keys()].sort(compare));
  }
});
