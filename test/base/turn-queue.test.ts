import assert from 'node:assert/strict';
import test from 'node:test';
import { TurnQueue } from '../../src/base/turn-queue.js';
import { ManualClock } from '../support/manual-clock.js';

test('short actions share a turn, the first ones at once, and keep their order', () => {
  const clock = new ManualClock();
  const queue = new TurnQueue({ clock }, 2);
  const done: string[] = [];
  for (const name of 'abcde') queue.run(() => done.push(name));
  done.push('|');
  clock.setImmediate(() => done.push('|'));
  clock.runImmediates();
  for (const name of 'fgh') queue.run(() => done.push(name));
  assert.equal(done.join(''), 'ab|cd|efg');
});
