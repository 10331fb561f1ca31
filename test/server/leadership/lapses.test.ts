import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Intake } from '../../../src/proto/generated/healthpb.js';
import { Lapses } from '../../../src/server/leadership/lapses.js';
import { ManualClock } from '../../support/manual-clock.js';
import { well } from './members.js';

/** Member 1 leads, and reports on member 2 in each tick. */
function watch() {
  const clock = new ManualClock();
  const lapses = new Lapses(1000, clock);
  const during = (durationMs: number, intake: Intake, term = 1): void => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 100) {
      lapses.note([well(2n, [1n], { intake })], 1n, term);
      clock.advance(100);
    }
  };
  during(100, Intake.CURRENT);
  return { lapses, during };
}

test('a member is well 5 s after a lapse, and twice as late after each further one', () => {
  const { lapses, during } = watch();
  const seconds = Array.from({ length: 6 }, () => {
    during(600, Intake.NONE);
    let count = 0;
    for (; !lapses.isWell(2n); count++) during(1000, Intake.CURRENT);
    return count;
  });
  assert.deepEqual(seconds, [5, 10, 20, 40, 60, 60]);
  during(61_000, Intake.CURRENT);
  during(600, Intake.NONE);
  during(5000, Intake.CURRENT);
  assert.ok(lapses.isWell(2n));
});

test('a lapse of a member that is not well must last as long as its recovery would have', () => {
  const { lapses, during } = watch();
  const patiences = [300, 300, 300, 41_000, 0].map((reachedMs) => {
    during(2000, Intake.NONE);
    const patienceMs = lapses.patienceMs(2n);
    during(reachedMs, Intake.CURRENT);
    return patienceMs;
  });
  assert.deepEqual(patiences, [0, 5000, 10_000, 20_000, 0]);
});

test('lapses that are too short for an election do not lengthen the pause', () => {
  const { lapses, during } = watch();
  for (let count = 0; count < 5; count++) {
    during(300, Intake.NONE);
    assert.ok(!lapses.isWell(2n));
    during(5000, Intake.CURRENT);
    assert.ok(lapses.isWell(2n));
  }
});

test('a member that a new leader has not heard yet stays well', () => {
  const { lapses, during } = watch();
  during(300, Intake.NONE, 2);
  assert.ok(lapses.isWell(2n));
});

test('after a transfer for a member, another one waits until it has been well, whoever leads', () => {
  const { lapses, during } = watch();
  during(2000, Intake.NONE);
  lapses.movedFor(2n);
  during(600_000, Intake.NONE, 2);
  during(4000, Intake.CURRENT, 2);
  during(600_000, Intake.NONE, 3);
  assert.equal(lapses.patienceMs(2n), Infinity);
  during(20_100, Intake.CURRENT, 3);
  assert.equal(lapses.patienceMs(2n), 0);
});
