import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KeepAliveFlood } from '../../src/api/keep-alive-flood.js';
import { ManualClock } from '../support/manual-clock.js';

const FLOODED = 7n;

/** One lease is renewed 50,000 times a second, for two seconds, beside a writer. */
function startFlood() {
  const clock = new ManualClock();
  const store = { revision: 1 };
  const flood = new KeepAliveFlood({ clock, store });
  for (let passedMs = 0; passedMs < 2000; passedMs++) {
    store.revision++;
    clock.advance(1);
    for (let count = 0; count < 50; count++) flood.count(FLOODED);
  }
  return { clock, flood };
}

describe('A flood of keep-alives', () => {
  it('is delayed, but not those who renew their leases in time', () => {
    const { flood } = startFlood();
    const others = Array.from({ length: 2000 }, (_, number) => BigInt(100 + number));
    assert.equal(flood.count(FLOODED), true);
    assert.deepEqual(
      others.filter((id) => flood.count(id)),
      [],
    );
  });

  it('does not delay a lease whose last renewal was a while ago', () => {
    const { clock, flood } = startFlood();
    clock.advance(300);
    assert.deepEqual([flood.count(FLOODED), flood.count(FLOODED)], [false, true]);
  });

  it('is forgotten when it has ended', () => {
    const { clock, flood } = startFlood();
    clock.advance(2000);
    assert.deepEqual([flood.count(FLOODED), flood.count(FLOODED)], [false, false]);
  });
});
