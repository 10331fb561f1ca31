import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.js';
import { KeyRows } from '../../src/mvcc/key-index/key-rows.js';
import { KeyTable } from '../../src/mvcc/key-index/key-table.js';
import fc from '../support/fast-check.js';

test('a table finds what a Map would find, after any additions and removals', async () => {
  const property = fc.property(fc.nat(), fc.integer({ min: 10, max: 5000 }), (seed, steps) => {
    const random = seededRandom(seed);
    const rows = new KeyRows();
    const table = new KeyTable(rows);
    const map = new Map<string, number>();
    for (let step = 0; step < steps * 4; step++) {
      const key = `key/${random.below(steps)}`;
      assert.equal(table.find(key), map.get(key));
      if (map.has(key)) {
        const row = table.delete(key);
        assert.equal(row, map.get(key));
        map.delete(key);
        rows.remove(row ?? 0);
        assert.equal(table.find(key), undefined);
      } else {
        const row = rows.add(key);
        table.add(row);
        map.set(key, row);
      }
    }
    for (const [key, row] of map) {
      assert.equal(table.find(key), row);
      assert.equal(rows.keyOf(row), key);
    }
    assert.equal(table.find(''), undefined);
    assert.equal(table.delete('no such key'), undefined);
  });
  await fc.assert(property, { numRuns: 30 });
});

test('a table holds many keys that differ in one place only', () => {
  const rows = new KeyRows();
  const table = new KeyTable(rows);
  const keys = Array.from({ length: 100_000 }, (_, number) => `/registry/pods/${number}/same-end`);
  for (const key of keys) table.add(rows.add(key));
  for (const [row, key] of keys.entries()) assert.equal(table.find(key), row);
});
