import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { TimeShare } from '../../src/base/time-share.js';
import { ManualClock } from '../support/manual-clock.js';

/** The steps that run in each of some turns, in which other work takes so long. */
function stepsPerTurn(othersMs: readonly number[], stepMs: number): number[] {
  const clock = new ManualClock();
  let turn: (() => void)[] = [];
  clock.setImmediate = (callback) => void turn.push(callback);
  const share = new TimeShare(clock);
  const order: number[] = [];
  for (let step = 0; step < 500; step++) {
    share.run(() => {
      order.push(step);
      clock.advance(stepMs);
    });
  }
  const counts = othersMs.map((tookMs) => {
    const [callbacks, before] = [turn, order.length];
    turn = [];
    clock.advance(tookMs);
    for (const callback of callbacks) callback();
    return order.length - before;
  });
  assert.deepEqual(order, [...order.keys()]);
  return counts;
}

describe('TimeShare', () => {
  it('gives its steps as much time as the rest of the turn, within limits', () => {
    assert.deepEqual(stepsPerTurn([0, 10, 15, 500], 1), [4, 10, 15, 20]);
  });

  it('runs one step in each turn, however long it is', () => {
    assert.deepEqual(stepsPerTurn([0, 10], 100), [1, 1]);
  });

  it('ends a turn in which the clock stands still', () => {
    assert.deepEqual(stepsPerTurn([0, 0], 0), [64, 64]);
  });

  it('runs a step at once that follows from another, while there is time', () => {
    const clock = new ManualClock();
    const share = new TimeShare(clock);
    let steps = 0;
    const step = (): void => {
      steps++;
      clock.advance(1);
    };
    share.run(step);
    assert.equal(steps, 0);
    clock.runImmediates();
    for (let count = 0; count < 10; count++) share.run(step);
    assert.equal(steps, 4);
  });
});
