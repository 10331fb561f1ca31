import assert from 'node:assert/strict';
import test from 'node:test';
import { ApplyTimes } from '../../src/backup/apply-times.js';

test('after a day without the storage, all its times are known to some seconds', () => {
  const applyTimes = new ApplyTimes();
  const daySeconds = 86_400;
  for (let index = 0; index <= daySeconds; index++) {
    applyTimes.add({ index, revision: index, unixMs: index * 1000 }, index * 1000);
  }
  const marks = applyTimes.upTo(daySeconds);
  const seconds = marks.map(({ index }, storage) => index - (marks[storage - 1]?.index ?? 0));
  assert.ok(Math.max(...seconds) <= 15, `${Math.max(...seconds)} s between two marks`);
  assert.ok(marks.length < 20_000, `${marks.length} marks`);
  assert.deepEqual([marks[0]?.index, marks.at(-1)?.index], [0, daySeconds]);
});

test('only entries that are not saved yet tell where the clock was set back', () => {
  const applyTimes = new ApplyTimes();
  const times = [10_000, 20_000, 1000, 2000, 500_000, 3000];
  for (const [index, unixMs] of times.entries()) {
    applyTimes.add({ index, revision: index, unixMs }, index);
  }
  const ends = [0, 1, 2, 4, 5].map((first) => applyTimes.lastBeforeSetBack(first));
  assert.deepEqual(ends, [1, 1, 4, 4, undefined]);
});
