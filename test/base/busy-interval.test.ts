import assert from 'node:assert/strict';
import test from 'node:test';
import { BusyInterval } from '../../src/base/busy-interval.js';
import { CoarseTime, MIN_QUESTIONS } from '../../src/base/coarse-time.js';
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

for (const questions of [1, MIN_QUESTIONS.value - 1, 2 * MIN_QUESTIONS.value]) {
  test(`coarse time is late by its precision at most, also after a rest: ${questions} at once`, () => {
    const clock = new ManualClock();
    const time = new CoarseTime(clock.scope, 25);
    let lastMs = 0;
    for (const stepMs of [0, 10, 10, 10, 24, 1, 1000, 30, 5, 60_000, 1]) {
      clock.advance(stepMs);
      for (let count = 0; count < questions; count++) {
        const nowMs = time.nowMs();
        const lateMs = clock.nowMs() - nowMs;
        assert.ok(lateMs >= 0 && lateMs < 25 && nowMs >= lastMs, `${lateMs} ms late`);
        lastMs = nowMs;
      }
    }
    clock.scope.close();
  });
}

test('coarse time has a timer only while it is asked often', () => {
  const clock = new ManualClock();
  const time = new CoarseTime(clock, 25);
  for (let count = 0; count < 1000; count++) {
    clock.advance(1);
    assert.equal(time.nowMs(), clock.nowMs());
    assert.equal(clock.timerCount, 0);
  }
  for (let count = 0; count < MIN_QUESTIONS.value; count++) time.nowMs();
  assert.equal(clock.timerCount, 1);
  clock.advance(50);
  assert.equal(clock.timerCount, 0);
});
