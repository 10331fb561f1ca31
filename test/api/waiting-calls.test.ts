import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitingCallsAllowance } from '../../src/api/limits/limits.js';
import { DEFAULT_CLIENT_LIMITS } from '../../src/base/client-limits.js';

test('one address cannot take all places in which calls wait for locks', () => {
  const calls = waitingCallsAllowance(DEFAULT_CLIENT_LIMITS);
  const ends: (() => void)[] = [];
  const fill = (address: string): void => {
    for (;;) ends.push(calls.take(address, 10));
  };
  assert.throws(() => fill('10.0.0.1'), /too many requests/);
  assert.equal(ends.length, 5000);
  calls.take('10.0.0.2', 10)();
  ends.pop()?.();
  ends.push(calls.take('10.0.0.1', 10));
  assert.throws(() => fill('10.0.0.2'), /too many requests/);
  assert.throws(() => calls.take('10.0.0.3', 10), /too many requests/, 'all are taken');
});
