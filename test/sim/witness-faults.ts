/** What goes wrong with a witness, and with the two members that have one. */
import type { Dice } from '../support/dice.js';
import { type Fault, later, startLater } from './fault.js';
import type { Simulation } from './simulation.js';
import type { SimWitness } from './witness.js';

/** Longer than a member waits for an answer. */
const TOO_LATE_MS = 6000;

/** Only runs with a witness have these, so their weight among the others is 0. */
function ofWitness(change: (witness: SimWitness, dice: Dice, name: string) => void): Fault {
  return {
    weight: 0,
    strike({ name }, simulation, dice) {
      change(simulation.witness, dice, name);
      later(simulation, dice, () => simulation.witness.heal());
    },
  };
}

function cutApart({ network, machines }: Simulation): void {
  for (const one of machines) for (const other of machines) network.cut(one.name, other.name);
}

export const WITNESS_FAULTS = {
  'the witness is away': ofWitness((witness) => {
    witness.isAway = true;
  }),
  'it does not reach the witness': ofWitness((witness, _, name) => witness.cutOff.add(name)),
  'the witness is slow': ofWitness((witness, dice) => {
    witness.requestMs = dice.between(20, 1000);
    witness.answerMs = dice.between(20, 1000);
  }),
  'the witness answers too late': ofWitness((witness) => {
    witness.answerMs = TOO_LATE_MS;
  }),
  'calls reach the witness too late': ofWitness((witness) => {
    witness.requestMs = TOO_LATE_MS;
  }),
  'the witness answers with old records': ofWitness((witness, dice) => {
    witness.stalePercent = dice.between(10, 90);
  }),
  'the witness is emptied': ofWitness((witness) => witness.empty()),
  'it runs without the witness for a while': {
    weight: 0,
    strike(machine, simulation, dice) {
      const restart = (hasWitness: boolean): void => {
        if (machine.isInCare || simulation.areFaultsOver) return;
        machine.hasWitness = hasWitness;
        machine.kill();
        machine.start();
      };
      restart(false);
      later(simulation, dice, () => restart(true));
    },
  },
  'nobody hears anybody': {
    weight: 0,
    strike(_, simulation, dice) {
      cutApart(simulation);
      later(simulation, dice, () => simulation.network.healAll());
    },
  },
  'it is cut off, from the witness too': {
    weight: 0,
    strike({ name }, simulation, dice) {
      const { witness, network } = simulation;
      cutApart(simulation);
      (dice.chance(50) ? witness.cutOff : witness.mayOnlyRead).add(name);
      later(simulation, dice, () => {
        witness.heal();
        network.healAll();
      });
    },
  },
  'it is lost, and the other is when it returns': {
    weight: 0,
    async strike(machine, simulation, dice) {
      const other = simulation.machines.find((each) => each !== machine) ?? machine;
      machine.losePower();
      await simulation.when(
        () => other.server?.witness?.status.state === 'alone',
        dice.between(1, 500),
        () => {
          if (!machine.isInCare) machine.start();
          simulation.scheduler.after(dice.exponential([1, 1500]), () => {
            if (simulation.areFaultsOver) return;
            if (dice.chance(50)) other.losePower();
            else cutApart(simulation);
            startLater(simulation, dice, other);
            later(simulation, dice, () => simulation.network.healAll());
          });
        },
      );
      startLater(simulation, dice, machine);
    },
  },
} satisfies Readonly<Record<string, Fault>>;

type Weights = Readonly<Partial<Record<keyof typeof WITNESS_FAULTS, number>>>;

const OUTAGES: Weights = {
  'the witness is away': 3,
  'it does not reach the witness': 3,
  'the witness is slow': 4,
  'the witness answers too late': 2,
  'calls reach the witness too late': 2,
  'nobody hears anybody': 6,
  'it is cut off, from the witness too': 5,
  'it is lost, and the other is when it returns': 6,
};

/** After these the witness is of no use for a while, so no disk may be lost in the same run. */
const MEDDLING: Weights = {
  'the witness answers with old records': 3,
  'the witness is emptied': 3,
  'it runs without the witness for a while': 3,
};

export const WITNESS_WEIGHTS = { kept: OUTAGES, meddled: { ...OUTAGES, ...MEDDLING } } as const;
