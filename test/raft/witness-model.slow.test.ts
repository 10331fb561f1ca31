import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Omission, search } from './support/witness-model.js';

const BOUNDS = { terms: process.env.KVORUM_TEST_LONG === '1' ? 4 : 3, entries: 3 } as const;

const OMISSIONS: readonly Omission[] = [
  'wait for the write',
  'be listed',
  'write on a condition',
  'stop being alone first',
  'wait until the other is complete',
  'respect a later term',
  'stop at a change',
  'no claim with a change',
];

test('the rules of the witness are safe in every state of the model', (t) => {
  const { states, violation } = search(BOUNDS);
  assert.equal(violation, undefined);
  t.diagnostic(`${states} states`);
});

for (const without of OMISSIONS) {
  test(`they are not without the rule "${without}"`, (t) => {
    const { violation } = search({ ...BOUNDS, without });
    assert.ok(violation !== undefined);
    t.diagnostic(violation);
  });
}
