import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lagFamilies } from '../../src/http/metrics/lag-families.js';

test('the lag of the event loop is how late the ticks since the last scrape were', () => {
  let nowMs = 0;
  let tick = (): void => {};
  const families = lagFamilies({
    nowMs: () => nowMs,
    setInterval(callback) {
      tick = callback;
      return () => {};
    },
  });
  const maximum = families.find(({ name }) => name === 'nodejs_eventloop_lag_max_seconds');
  assert.ok(maximum?.type === 'gauge');
  const maximumAfter = (...ticksMs: number[]): string | undefined => {
    for (nowMs of ticksMs) tick();
    return maximum.sample()[0]?.value.toFixed(2);
  };
  assert.equal(maximumAfter(), '0.00');
  assert.equal(maximumAfter(130, 200, 300), '0.00');
  assert.equal(maximumAfter(650, 700), '0.25');
  assert.equal(maximumAfter(820, 920), '0.02');
});
