/** The model proves something about the code only if both take the same steps. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sized } from '../support/size.js';
import { replay } from './support/model/replay.js';
import type { Bug } from './support/model/state.js';

const STEPS = 500;
const SEEDS = Array.from({ length: sized({ quick: 40, full: 1000 }) }, (_, at) => at + 1);

test('each random run of the code is a run of the model', () => {
  const arrived = new Set(SEEDS.flatMap((seed) => [...replay(seed, STEPS)]));
  const types = 'ack announcement append grant heartbeat heartbeatResponse proposal rejection vote';
  assert.equal([...arrived].sort().join(' '), types);
});

const BUGS: Bug[] = [
  'commit before the sync',
  'count a receipt as an acknowledgement',
  'keep an announcement across terms',
];

for (const bug of BUGS) {
  test(`the code differs from a model that would ${bug}`, () => {
    assert.throws(() => {
      for (let seed = 1; seed <= 2000; seed++) replay(seed, STEPS, bug);
    }, /deep-equal/);
  });
}
