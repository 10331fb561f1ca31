import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { Dice } from '../support/dice.js';
import { sized } from '../support/size.js';
import { strike } from './faults.js';
import { scenarioOf } from './scenario.js';
import { Simulation } from './simulation.js';

const LIVES = sized({ quick: 2, full: 30, long: 2000 });

async function live(seed: number): Promise<void> {
  const dice = new Dice(seed);
  const bias = { members: dice.pick([3, 3, 5]) ?? 3, server: { autoReplace: true } };
  const scenario = scenarioOf(seed, bias);
  const simulation = new Simulation({ seed, scenario, loggerOf: () => silentLogger });
  await simulation.recover();
  const machine = dice.pick(simulation.machines);
  for (let step = 0; step < 4; step++) {
    if (machine !== undefined && (step === 0 || dice.chance(30)) && simulation.canLose(machine)) {
      machine.renew({});
      machine.start();
    }
    await simulation.run(dice.exponential([1, 6000]), undefined);
    await simulation.run(dice.exponential([1, 500]), strike(simulation, dice).struck);
  }
  await simulation.recover();
  await simulation.finish();
}

test('members that lose their disks replace themselves amid other faults', async () => {
  for (let seed = 1; seed <= LIVES; seed++) {
    await live(seed).catch((cause: unknown) => {
      throw new Error(`seed ${seed}`, { cause });
    });
  }
});
