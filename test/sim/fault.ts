/** What a fault is, and how faults end. */
import type { Dice } from '../support/dice.js';
import type { SimMachine } from './member.js';
import type { Simulation } from './simulation.js';

export interface Fault {
  /** How often it happens, beside the others. */
  readonly weight: number;
  /** Resolves, if it is not at once, when it has come about. */
  strike(machine: SimMachine, simulation: Simulation, dice: Dice): Promise<void> | void;
}

export function later({ scheduler, scenario }: Simulation, dice: Dice, end: () => void): void {
  scheduler.after(dice.exponential(scenario.faultMs), end);
}

export function startLater(simulation: Simulation, dice: Dice, machine: SimMachine): void {
  later(simulation, dice, () => {
    if (!machine.isInCare) machine.start();
  });
}

/** The machine has been given long work to do, and may end in the middle of it. */
export function endSoon(machine: SimMachine, simulation: Simulation, dice: Dice): void {
  if (!dice.chance(30)) return;
  const { process } = machine;
  simulation.scheduler.after(dice.exponential([1, 50]), () => {
    if (process === undefined || machine.process !== process || machine.isInCare) return;
    if (simulation.areFaultsOver) return;
    machine.kill();
    startLater(simulation, dice, machine);
  });
}
