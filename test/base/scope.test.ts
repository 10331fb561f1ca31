import assert from 'node:assert/strict';
import test from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';
import { sleep } from '../../src/base/clock.js';
import { Scope } from '../../src/base/scope.js';
import { ManualClock } from '../support/manual-clock.js';

const STOPPED = { error: 'Stopped' };

test('a closed scope leaves no timer and starts none', () => {
  const clock = new ManualClock();
  const scope = new Scope(clock);
  const calls: string[] = [];
  scope.setTimeout(() => calls.push('early'), 5);
  scope.setTimeout(() => calls.push('cancelled'), 5)();
  scope.setTimeout(() => calls.push('late'), 50);
  scope.setInterval(() => calls.push('tick'), 10);
  clock.advance(20);
  scope.close();
  scope.setTimeout(() => calls.push('after'), 1);
  scope.setInterval(() => calls.push('after'), 1);
  assert.deepEqual([calls, clock.timerCount], [['early', 'tick', 'tick'], 0]);
});

test('a scope closes with its parent, but not the parent with it', () => {
  const parent = new Scope(new ManualClock());
  new Scope(parent).close();
  const child = new Scope(parent);
  assert.equal(child.isClosed, false);
  parent.close();
  assert.deepEqual([child.signal.aborted, new Scope(parent).isClosed], [true, true]);
});

test('the close ends a sleep, also for one who knows the scope only as a clock', async () => {
  const scope = new Scope(new ManualClock());
  const sleeps = [scope.sleep(10), sleep(scope, 10)];
  scope.spawn(scope.sleep(10));
  scope.close();
  await Promise.all([...sleeps, scope.sleep(0)].map((each) => assert.rejects(each, STOPPED)));
});

test('runs of a periodic task do not overlap', async () => {
  const clock = new ManualClock();
  const scope = new Scope(clock);
  let runs = 0;
  scope.every(10, () => {
    runs++;
    return scope.sleep(25);
  });
  clock.advance(35);
  await settled();
  clock.advance(5);
  assert.equal(runs, 2);
  scope.close();
});

test('the pauses between attempts double up to their limit, until a success or the close', async () => {
  const clock = new ManualClock();
  const scope = new Scope(clock);
  const backOff = { firstMs: 10, longestMs: 30 };
  const pauses: number[] = [];
  const fail = (): Promise<string> => Promise.reject(new Error('not yet'));
  const attempt = async () => (pauses.length < 4 ? fail() : 'done');
  const result = scope.retry(backOff, attempt, (_, pauseMs) => pauses.push(pauseMs));
  const endless = scope.retry(backOff, fail, () => {});
  for (let round = 0; round < 4; round++) {
    await settled();
    clock.advance(30);
  }
  assert.deepEqual([await result, pauses], ['done', [10, 20, 30, 30]]);
  scope.close();
  await assert.rejects(endless, STOPPED);
});
