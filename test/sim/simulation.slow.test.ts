import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { sized } from '../support/size.js';
import { keptNames, readKept, textToKeep } from './kept.js';
import { simulate } from './run.js';
import type { Bias } from './scenario.js';

/** The timing within the steps moves with the code, so a scenario is played with several timings. */
const TIMINGS = sized({ quick: 1, full: 25, long: 1000 });

const loggerOf = () => silentLogger;

test('a seed gives the same runs again', async () => {
  const plan = { seed: 7, loggerOf };
  const [first, second] = [await simulate(plan), await simulate(plan)];
  assert.deepEqual(first.transcript, second.transcript);
  assert.equal(first.simulation.scheduler.happenings, second.simulation.scheduler.happenings);
});

test('clusters that restore themselves live through lost disks, the same way each time', async () => {
  const bias: Bias = {
    hasDisasters: true,
    features: ['initial restore', 'standby'],
    steps: 3,
    faults: { 'all disks are lost': 2, 'a recovery loses power': 1 },
  };
  for (let seed = 1; seed <= sized({ quick: 2, full: 5, long: 500 }); seed++) {
    const plan = { seed, bias, loggerOf };
    const [first, second] = [await simulate(plan), await simulate(plan)];
    assert.equal(first.error, undefined, [seed, ...first.transcript, first.error].join('\n'));
    assert.equal(first.simulation.scheduler.happenings, second.simulation.scheduler.happenings);
  }
});

test('a kept scenario repeats its run, although the seed would now draw other faults', async () => {
  const first = await simulate({ seed: 7, bias: { steps: 4 }, without: new Set('1'), loggerOf });
  const { seed, scenario } = JSON.parse(textToKeep(7, first));
  const changed = { ...scenario, faults: { 'nothing happens': 1 }, stepMs: [1, 2] };
  const second = await simulate({ seed, scenario: changed, loggerOf });
  assert.deepEqual(second.transcript, first.transcript);
  assert.equal(second.simulation.scheduler.happenings, first.simulation.scheduler.happenings);
});

for (const name of keptNames()) {
  test(`a cluster lives through the scenario ${name}`, async () => {
    const { seed: first, scenario } = readKept(name);
    for (let seed = first; seed < first + TIMINGS; seed++) {
      const { error, script, transcript } = await simulate({ seed, scenario, loggerOf });
      const again = `npm run sim -- --scenario ${name} --seed ${seed}`;
      assert.equal(error, undefined, [again, ...transcript, error].join('\n'));
      assert.deepEqual(script, scenario.script);
    }
  });
}
