import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Semaphore, type SlotUser } from '../../src/base/semaphore.js';

test('when a slot becomes free, any number of waiting calls that end at once are started', () => {
  const slots = new Semaphore(1);
  const watch: SlotUser = { start() {} };
  slots.enter(watch);
  let startedCount = 0;
  for (let index = 0; index < 20_000; index++) {
    const read: SlotUser = {
      start() {
        startedCount++;
        slots.leave(read);
      },
    };
    slots.enter(read);
  }
  slots.leave(watch);
  assert.equal(startedCount, 20_000);
});

test('no more calls are open than there are slots', () => {
  const slots = new Semaphore(2);
  const started: number[] = [];
  const calls = [0, 1, 2, 3, 4].map((index): SlotUser => ({ start: () => started.push(index) }));
  for (const call of calls) slots.enter(call);
  assert.deepEqual(started, [0, 1]);
  slots.leave(calls[1] as SlotUser);
  assert.deepEqual(started, [0, 1, 2]);
  slots.leave(calls[3] as SlotUser);
  slots.leave(calls[0] as SlotUser);
  assert.deepEqual(started, [0, 1, 2, 4]);
});
