import assert from 'node:assert/strict';
import test from 'node:test';
import { BusyInterval } from '../../src/base/busy-interval.js';
import { CoarseTime } from '../../src/base/coarse-time.js';
import { ManualClock } from '../support/manual-clock.js';

test('a regular task runs while there is something to do', () => {
  const clock = new ManualClock();
  let runs = 0;
  let left = 0;
  const interval = new BusyInterval(clock, 10, () => {
    runs++;
    return --left > 0;
  });
  clock.advance(100);
  assert.equal(runs, 0);
  left = 3;
  interval.wake();
  interval.wake();
  clock.advance(100);
  assert.equal(runs, 3);
  left = 3;
  interval.wake();
  clock.advance(10);
  interval.stop();
  clock.advance(100);
  assert.equal(runs, 4);
});

test('coarse time is late by its precision at most, also after a rest', () => {
  const clock = new ManualClock();
  const time = new CoarseTime(clock.scope, 25);
  for (const stepMs of [0, 10, 10, 10, 24, 1, 1000, 30, 5, 60_000, 1]) {
    clock.advance(stepMs);
    const lateMs = clock.nowMs() - time.nowMs();
    assert.ok(lateMs >= 0 && lateMs < 25, `${lateMs} ms late`);
  }
  clock.scope.close();
});
