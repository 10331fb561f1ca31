import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nextTurn } from '../../src/base/clock.js';
import { StoreClosedError } from '../../src/mvcc/errors.js';
import type { MvccStore, Slice, Steps } from '../../src/mvcc/index.js';
import { ManualClock } from '../support/manual-clock.js';
import { MemoryStore } from './memory-store.js';
import { openStore } from './support.js';

/** A read of so many slices that tells when it goes on after the first, and when it ends. */
function* readSlices(slice: Slice, count: number, tell: (event: string) => void): Steps<void> {
  for (let done = 0; done < count; done++) {
    slice.read(1_000_000);
    yield;
    if (done === 0) tell('goes on');
  }
  tell('ends');
}

function begin(store: MvccStore, count: number, tell: (event: string) => void, isUrgent = false) {
  return store.inTurns((slice) => readSlices(slice, count, tell), 1, isUrgent);
}

test('of a thousand large reads only some are under way, and all end', async () => {
  const store = await openStore(new MemoryStore());
  let [underWay, most] = [0, 0];
  const tell = (event: string): void => {
    underWay += event === 'goes on' ? 1 : -1;
    most = Math.max(most, underWay);
  };
  await Promise.all(Array.from({ length: 1000 }, () => begin(store, 3, tell)));
  assert.equal(underWay, 0);
  assert.equal(most, 16);
  await store.close();
});

test('what an entry of the log waits for goes before all that clients read', async () => {
  const store = await openStore(new MemoryStore());
  const ended: string[] = [];
  const telling = (name: string) => (event: string) => event === 'ends' && ended.push(name);
  const reads = Array.from({ length: 40 }, () => begin(store, 5, telling('a client')));
  await Promise.all([begin(store, 8, telling('the log'), true), ...reads]);
  assert.equal(ended[0], 'the log');
  assert.equal(ended.length, 41);
  await store.close();
});

test('reads of clients end while entries of the log keep asking for long reads', async () => {
  const store = await openStore(new MemoryStore());
  let [ended, entries] = [0, 0];
  const tell = (event: string) => event === 'ends' && ended++;
  const reads = Array.from({ length: 40 }, () => begin(store, 5, tell));
  for (; ended < reads.length && entries < 1000; entries++) await begin(store, 4, () => {}, true);
  // The 200 slices of the clients alternate with as many of the entries.
  assert.ok(entries <= 51, `${entries} entries`);
  await Promise.all(reads);
  await store.close();
});

test('reads that wait for their place end when the content goes', async () => {
  const store = await openStore(new MemoryStore());
  const reads = Array.from({ length: 40 }, () => begin(store, 5, () => {}));
  const outcomes = Promise.allSettled(reads);
  await store.close();
  for (const { status } of await outcomes) assert.equal(status, 'rejected');
});

test('a read that rests ends with the store, and leaves no timer', async () => {
  const clock = new ManualClock();
  clock.setImmediate = setImmediate;
  const store = await openStore(new MemoryStore(), {}, { clock });
  const idleTimers = clock.timerCount;
  const read = store.inTurns(function* () {
    for (;;) yield 60_000;
  }, 1);
  const ended = assert.rejects(async () => read, StoreClosedError);
  while (clock.timerCount === idleTimers) await nextTurn(clock);
  await store.close();
  assert.equal(clock.timerCount, 0);
  await ended;
});
