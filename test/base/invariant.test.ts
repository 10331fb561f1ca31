import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checks, InvariantError, invariant, takeViolation } from '../../src/base/invariant.js';

test('a violated rule throws with its numbers, and is remembered though it was caught', () => {
  invariant(true, 'this holds');
  assert.equal(takeViolation(), undefined);
  const message = 'invariant violated: revisions rise (3 against 5)';
  assert.throws(() => invariant(false, 'revisions rise', 3, 5), { message });
  assert.throws(() => invariant(false, 'a later one'), InvariantError);
  assert.equal(takeViolation()?.message, message);
  assert.equal(takeViolation(), undefined);
});

test('the test runner switches the costly checks on', () => {
  assert.equal(checks.areCostlyOn, true, 'run this file with scripts/run-tests.mjs');
});
