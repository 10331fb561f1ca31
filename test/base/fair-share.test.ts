import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FairShare } from '../../src/base/fair-share.js';
import { ManualClock } from '../support/manual-clock.js';

function createShare() {
  const clock = new ManualClock();
  const store = { revision: 1 };
  const share = new FairShare({ clock, store });
  /** Time passes in steps of 10 ms, of which the work takes a part. Returns whether it must give way then. */
  const work = (durationMs: number, { part = 1, isWritten = true } = {}): boolean => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 10) {
      if (isWritten) store.revision++;
      clock.advance(10);
      share.count(10 * part);
    }
    return share.mustGiveWay;
  };
  return { work };
}

describe('Work that clients can ask for without end', () => {
  it('runs at full speed for half a second, and then gives way to writers', () => {
    const { work } = createShare();
    assert.deepEqual([work(500), work(100)], [false, true]);
  });

  it('never gives way if it takes a small part of the time', () => {
    assert.equal(createShare().work(60_000, { part: 0.09 }), false);
  });

  it('gives way only while somebody writes', () => {
    const { work } = createShare();
    const quiet = { isWritten: false };
    assert.deepEqual([work(5000, quiet), work(10), work(1000, quiet)], [false, true, false]);
  });

  it('goes on giving way after a short break, but not after a long one', () => {
    const { work } = createShare();
    work(60_000);
    assert.deepEqual([work(500, { part: 0 }), work(1000, { part: 0 })], [true, false]);
  });
});
