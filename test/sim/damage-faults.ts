/** Faults that damage what a member has on its disk. They strike a minority only. */
import type { Dice } from '../support/dice.js';
import { endSoon, type Fault, later, startLater } from './fault.js';
import { damageFile, type FileDamage } from './file-changes.js';
import type { SimMachine } from './member.js';
import type { Reader } from './scenario.js';
import type { Simulation } from './simulation.js';
import { damageStore, type StoreDamage } from './store-changes.js';

/**
 * A compaction may drop lost records unnoticed, or raise CORRUPT with `CompactHashCheck`, and no judge expects either.
 * So beside these clients, no records are lost here.
 */
const COMPACTING: ReadonlySet<Reader> = new Set(['whole KV API', 'whole Watch API']);

/** Damages the store of a member that runs, or is at rest; no operator comes for that. */
function ofStore(kind: StoreDamage, weight: number): Fault {
  return {
    weight,
    strike(machine, simulation, dice) {
      if (!simulation.canLose(machine) || !machine.hasServed) return;
      if (kind === 'records' && simulation.scenario.readers.some((name) => COMPACTING.has(name)))
        return;
      if (kind === 'directory' || dice.chance(40)) {
        machine.kill();
        startLater(simulation, dice, machine);
      }
      damageStore(machine, kind, dice);
      endSoon(machine, simulation, dice);
    },
  };
}

/** Damages any other file. An operator replaces the member if it refuses to start. */
function ofFile(kind: FileDamage, weight: number): Fault {
  return {
    weight,
    async strike(machine, simulation, dice) {
      if (!simulation.canLose(machine)) return;
      const end = dice.pick(['none', 'none', 'kill', 'power', 'stop'] as const);
      if (end === 'kill') machine.kill();
      else if (end === 'power') machine.losePower();
      else if (end === 'stop') await machine.stop();
      // A stop takes time, in which much may have changed.
      const isTooLate =
        end === 'stop' && (simulation.areFaultsOver || !simulation.canLose(machine));
      if (!isTooLate) damageFile(machine, kind, dice);
      if (end !== 'none') startLater(simulation, dice, machine);
      else if (dice.chance(70)) restartLater(machine, simulation, dice);
    },
  };
}

/** Most files are read only by a start. */
function restartLater(machine: SimMachine, simulation: Simulation, dice: Dice): void {
  later(simulation, dice, () => {
    if (simulation.areFaultsOver || machine.isInCare) return;
    machine.kill();
    machine.start();
  });
}

export const DAMAGE_FAULTS = {
  'a bit of a file turns over': ofFile('bit', 2),
  'a page of a file is zeroed': ofFile('page', 1),
  'a file is cut': ofFile('cut', 1),
  'a file is missing': ofFile('missing', 1),
  'a bit of its store turns over': ofStore('bit', 2),
  'a page of its store is zeroed': ofStore('page', 1),
  'a table of its store is cut or missing': ofStore('file', 1),
  'its store is gone': ofStore('directory', 1),
  // Only in its theme: after a compaction or an upgrade, nothing but a read or a comparison finds it.
  'a merge loses records of its store': ofStore('records', 0),
} satisfies Readonly<Record<string, Fault>>;
