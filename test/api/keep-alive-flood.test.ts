import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KeepAliveFlood } from '../../src/api/lease/keep-alive-flood.js';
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

/** How many of so many keep-alives of a lease are delayed. */
function delayedOf(flood: KeepAliveFlood, id: bigint, keepAlives: number): number {
  return Array.from({ length: keepAlives }, () => flood.count(id)).filter(Boolean).length;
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

  it('does not delay a client that renews a lease once for each of its few keys', () => {
    const { flood } = startFlood();
    assert.equal(delayedOf(flood, 100n, 10), 0);
  });

  it('does not delay a lease whose last renewal was a while ago', () => {
    const { clock, flood } = startFlood();
    clock.advance(300);
    assert.deepEqual([delayedOf(flood, FLOODED, 16), delayedOf(flood, FLOODED, 4)], [0, 4]);
  });

  it('is forgotten when it has ended', () => {
    const { clock, flood } = startFlood();
    clock.advance(2000);
    assert.equal(delayedOf(flood, FLOODED, 100), 0);
  });
});
