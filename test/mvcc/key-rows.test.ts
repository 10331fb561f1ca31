/** The packed rows against their slow, simple twin: a string and an array for each key. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.js';
import { Histories, MAIN } from '../../src/mvcc/key-index/histories.js';
import { KeyEntry } from '../../src/mvcc/key-index/key-entry.js';
import { KeyRows } from '../../src/mvcc/key-index/key-rows.js';
import { sizeOf } from '../../src/mvcc/sized-code.js';

const versionsOf = (entry: KeyEntry): number[][] =>
  Array.from({ length: entry.olderCount + 1 }, (_, at) => [
    entry.mainAt(at),
    sizeOf(entry.sizedAt(at)),
  ]);

test('rows keep their keys and versions while others come, grow, shrink and go', () => {
  const random = seededRandom(1);
  const rows = new KeyRows();
  const twins: { row: number; key: string; versions: number[][] }[] = [];
  let main = 1;
  const write = ({ row, versions }: (typeof twins)[number], times: number): void => {
    for (let time = 0; time < times; time++) {
      versions.push([++main, main % 1000]);
      new KeyEntry(rows, row).change(main, 0, 2, 1, 0n, 0, main % 1000);
    }
  };
  for (let step = 1; step <= 30_000; step++) {
    const at = random.below(twins.length);
    const twin = twins[at];
    // The rows fill up and empty twice.
    const action = random.below(10) + (step % 15_000 < 9000 ? 0 : 4);
    if (twin === undefined || action < 4) {
      const key = random
        .bytes(random.below(random.below(100) === 0 ? 9000 : 90))
        .toString('latin1');
      const created = { row: rows.add(key), key, versions: [] };
      write(created, 1);
      twins.push(created);
    } else if (action < 8) write(twin, random.below(50) === 0 ? random.below(900) : 1);
    else {
      const count = action === 8 ? random.below(twin.versions.length) : twin.versions.length - 1;
      new KeyEntry(rows, twin.row).dropOldest(count);
      twin.versions.splice(0, count);
      if (action > 8) rows.remove(twins.splice(at, 1)[0]?.row ?? 0);
    }
    if (step % 3000 !== 0) continue;
    for (const { row, key, versions } of twins) {
      assert.equal(rows.keyOf(row), key);
      assert.deepEqual(versionsOf(new KeyEntry(rows, row)), versions);
    }
    const withGarbage: number[] = [];
    for (
      let row = rows.nextWithGarbage(0);
      row < rows.length;
      row = rows.nextWithGarbage(row + 1)
    ) {
      withGarbage.push(row);
    }
    const withHistory = twins.filter(({ versions }) => versions.length > 1).map(({ row }) => row);
    assert.deepEqual(
      withGarbage,
      withHistory.sort((a, b) => a - b),
    );
    const { keyBytes, olderVersions } = rows.totals;
    assert.equal(
      keyBytes,
      twins.reduce((sum, { key }) => sum + key.length, 0),
    );
    assert.equal(
      olderVersions,
      twins.reduce((sum, { versions }) => sum + versions.length - 1, 0),
    );
  }
  assert.ok(
    rows.length > 2048 && rows.length < 4096,
    `${rows.length} rows: freed ones are used again`,
  );
});

test('keys compare as their bytes do', () => {
  const keys = ['', '\0', 'a', 'a\0', 'ab', 'b', '\xff', 'a'.repeat(5000), `${'a'.repeat(5000)}b`];
  const rows = new KeyRows();
  for (const key of keys) rows.add(key);
  for (const [row, key] of keys.entries()) {
    for (const [otherRow, other] of keys.entries()) {
      assert.equal(rows.isBefore(row, otherRow), key < other);
      assert.equal(rows.isBelow(row, other, rows.commonLength(row, other, 0)), key < other);
      assert.equal(rows.hasKey(row, other), key === other);
      assert.equal(rows.startsWith(row, other), key.startsWith(other));
    }
  }
});

test('the bytes of removed keys are given back', () => {
  const rows = new KeyRows();
  for (let row = 0; row < 1024; row++) rows.add('k'.repeat(4000));
  for (let row = 1; row < 1024; row++) rows.remove(row);
  assert.ok(rows.chunkOf(0).keys.bufferOf(0).length <= 8000);
});

test('the space of dropped versions is given back, also if each key keeps one', () => {
  const histories = new Histories(100);
  for (let row = 0; row < 100; row++) {
    for (let main = 1; main <= 200; main++) histories.push(row, main, 0);
    histories.drop(row, 199);
  }
  assert.ok(histories.sharedBytes < 16_000, `${histories.sharedBytes} bytes`);
  for (let row = 0; row < 100; row++) assert.equal(histories.numberAt(row, 0, MAIN), 200);
});
