import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startLongTimer, systemClock } from '../../src/base/clock.js';
import { ManualClock } from '../support/manual-clock.js';

const DAY_MS = 86_400_000;

test('a timer of 30 days does not fire at once', async () => {
  let hasFired = false;
  const cancel = systemClock.setTimeout(() => {
    hasFired = true;
  }, 30 * DAY_MS);
  // Node fires a timer that is too long after 1 ms, so before this one.
  await new Promise((resolve) => setTimeout(resolve, 20));
  cancel();
  assert.equal(hasFired, false);
});

test('a long timer fires in time, and can be cancelled in each of its parts', () => {
  const clock = new ManualClock();
  const fired: string[] = [];
  const start = (name: string) =>
    startLongTimer(
      (callback, delayMs) => clock.setTimeout(callback, delayMs),
      () => fired.push(name),
      30 * DAY_MS,
    );
  start('kept');
  const cancelSoon = start('cancelled soon');
  const cancelLate = start('cancelled late');
  clock.advance(DAY_MS);
  cancelSoon();
  clock.advance(28 * DAY_MS);
  cancelLate();
  assert.deepEqual(fired, []);
  clock.advance(DAY_MS);
  assert.deepEqual(fired, ['kept']);
});
