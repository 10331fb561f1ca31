/** Disasters, which do not spare the quorum, and what goes wrong with backups, standbys and quotas. */
import type { Dice } from '../../support/dice.js';
import { type Fault, later, startLater } from '../fault.js';
import { damageFile } from '../file-changes.js';
import type { SimMachine } from '../member.js';
import type { Simulation } from '../simulation.js';
import { damageStore } from '../store-changes.js';
import { resetPassword } from './first-files.js';

const STANDBY_PATH = '/data/standby';
const STORE_DAMAGE = ['bit', 'page', 'file', 'directory'] as const;
const FILE_DAMAGE = ['bit', 'page', 'cut', 'missing'] as const;
/** Longer than a start waits for an answer. */
const SILENCE_MS = [3000, 15_000] as const;
/** Until a backup has the last writes. */
const SAVED_MS = 4000;

type Strike = (machine: SimMachine, simulation: Simulation, dice: Dice) => void;

/** Only some runs have these, so their weight among the others is 0. */
const special = (strike: Fault['strike']): Fault => ({ weight: 0, strike });

/** The next fault comes during the recovery, or after it. */
function disaster(strike: Strike): Fault {
  return special(async (machine, simulation, dice) => {
    const { scheduler, rescuer } = simulation;
    if (dice.chance(60)) await scheduler.sleep(SAVED_MS);
    if (simulation.areFaultsOver) return;
    strike(machine, simulation, dice);
    if (dice.chance(40)) return;
    while (rescuer?.isDone === false) await scheduler.sleep(100);
  });
}

function loseDisks(lost: readonly SimMachine[], simulation: Simulation, dice: Dice): void {
  simulation.note(`lost: ${lost.map(({ name }) => name).join(', ')}`);
  simulation.rescuer?.loseDisks(lost);
  for (const each of simulation.machines) if (!each.isAlive) startLater(simulation, dice, each);
}

const loseDisk: Strike = (machine, simulation, dice) => loseDisks([machine], simulation, dice);

const harmStore: Strike = (machine, simulation, dice) => {
  if (!machine.hasServed || machine.isInCare) return;
  const kind = dice.pick(STORE_DAMAGE) ?? 'bit';
  if (kind === 'directory') {
    machine.kill();
    startLater(simulation, dice, machine);
  }
  damageStore(machine, kind, dice);
  simulation.note(`damaged: a ${kind} of the store of ${machine.name}`);
  simulation.rescuer?.alert();
};

const harmFile: Strike = (machine, simulation, dice) => {
  if (!machine.hasServed || machine.isInCare) return;
  machine.kill();
  damageFile(machine, dice.pick(FILE_DAMAGE) ?? 'bit', dice);
  simulation.rescuer?.alert();
  startLater(simulation, dice, machine);
};

/** Something happens to a machine that reaches no other one for a long time. */
function inSilence(strike: Strike): Fault {
  const { strike: begin } = disaster((machine, simulation, dice) => {
    const { network, machines, scheduler } = simulation;
    for (const other of machines) network.cut(machine.name, other.name);
    scheduler.after(dice.between(...SILENCE_MS), () => network.healAll());
    strike(machine, simulation, dice);
  });
  return special(async (machine, simulation, dice) => {
    await begin(machine, simulation, dice);
    await simulation.scheduler.sleep(dice.between(...SILENCE_MS));
  });
}

/** Strikes at some write of one of the next starts or commands, on whichever machine that is. */
function duringRecovery(strike: Strike): Fault {
  return special((_, simulation, dice) => {
    const { coverage } = simulation;
    const { fault } = coverage;
    const listener = (machine: SimMachine): void => {
      if (dice.chance(40)) return;
      coverage.listeners.delete(listener);
      const isOfNames = dice.chance(50);
      const run = (): void => {
        simulation.note(`${machine.name}: ${fault}, now`);
        coverage.struck(machine, fault);
        strike(machine, simulation, dice);
        if (simulation.machines.includes(machine)) startLater(simulation, dice, machine);
      };
      const writesBefore = Math.floor(dice.exponential([2, isOfNames ? 40 : 100])) - 2;
      void simulation.duringWrite(machine, { writesBefore, isOfNames, run });
    };
    coverage.listeners.add(listener);
  });
}

function ofStandby(strike: Strike): Fault {
  return special((_, simulation, dice) => {
    const standby = dice.pick(simulation.standbys);
    if (standby !== undefined) strike(standby, simulation, dice);
  });
}

export const RECOVERY_FAULTS = {
  'its disk is lost': disaster(loseDisk),
  'its disk is lost, and the others are silent': inSilence(loseDisk),
  'most disks are lost': disaster((_, simulation, dice) => {
    const { machines } = simulation;
    const chosen = dice.distinct(Math.ceil(machines.length / 2), machines.length);
    loseDisks(
      machines.filter((_, at) => chosen.includes(at)),
      simulation,
      dice,
    );
  }),
  'all disks are lost': disaster((_, simulation, dice) =>
    loseDisks(simulation.machines, simulation, dice),
  ),
  'its store is damaged': disaster(harmStore),
  'its store is damaged, and the others are silent': inSilence(harmStore),
  'all stores are damaged': disaster((_, simulation, dice) => {
    for (const machine of simulation.machines) harmStore(machine, simulation, dice);
  }),
  'one of its files is damaged': disaster(harmFile),
  'files of all members are damaged': disaster((_, simulation, dice) => {
    for (const machine of simulation.machines) harmFile(machine, simulation, dice);
  }),
  'a recovery is killed': duringRecovery((machine) => machine.kill()),
  'a recovery loses power': duringRecovery((machine) => machine.losePower()),
  'a recovery loses its disk': duringRecovery((machine, simulation, dice) => {
    if (simulation.machines.includes(machine)) loseDisk(machine, simulation, dice);
    else machine.loseDisk();
  }),
  'the size changes': special((_, simulation, dice) => {
    const resized = simulation.resize(dice);
    // The operator of disasters counts the machines, so other faults but no disasters meet the change.
    return simulation.scenario.hasDisasters || dice.chance(40) ? resized : undefined;
  }),
  'all addresses change': special((_, simulation, dice) => {
    const moved = simulation.move(dice);
    return dice.chance(40) ? moved : undefined;
  }),
  'the backup is away': special((_, simulation, dice) => {
    const { bucket } = simulation;
    if (bucket !== undefined) bucket.isAway = true;
    later(simulation, dice, () => bucket?.heal());
  }),
  'the backup is slow': special((_, simulation, dice) => {
    const { bucket } = simulation;
    if (bucket !== undefined) bucket.callMs = dice.between(20, 1000);
    later(simulation, dice, () => bucket?.heal());
  }),
  'a standby loses power while it writes': ofStandby((standby, simulation, dice) => {
    const run = (): void => standby.losePower();
    void simulation.duringWrite(standby, { writesBefore: dice.below(12), isOfNames: false, run });
  }),
  'a standby loses its disk': ofStandby((standby) => standby.loseDisk()),
  'the store of a standby is damaged': ofStandby((standby, _, dice) => {
    const directory = standby.disk.find(STANDBY_PATH);
    const store =
      directory?.kind === 'directory' && directory.names.find((name) => name.startsWith('store-'));
    if (!store || standby.plan !== 'backup follow') return;
    const kind = dice.pick(STORE_DAMAGE) ?? 'bit';
    if (kind === 'directory' || dice.chance(50)) standby.kill();
    damageStore(standby, kind, dice, `${STANDBY_PATH}/${store}/backend`);
  }),
  "root's password is reset": special((machine, _, dice) => {
    resetPassword(machine, 'new', dice.below(2 ** 32)).catch(() => {});
  }),
  'it has too little memory for a while': special((machine, simulation, dice) => {
    const restart = (isShort: boolean): void => {
      if (machine.isInCare || simulation.areFaultsOver) return;
      machine.isShortOfMemory = isShort;
      machine.kill();
      machine.start();
    };
    restart(true);
    later(simulation, dice, () => restart(false));
  }),
} satisfies Readonly<Record<string, Fault>>;

type Weights = Readonly<Partial<Record<keyof typeof RECOVERY_FAULTS, number>>>;

const DISASTERS: Weights = {
  'its disk is lost': 20,
  'its disk is lost, and the others are silent': 20,
  'most disks are lost': 40,
  'all disks are lost': 40,
  'its store is damaged': 15,
  'its store is damaged, and the others are silent': 20,
  'all stores are damaged': 10,
  'one of its files is damaged': 20,
  'files of all members are damaged': 15,
  'a recovery is killed': 20,
  'a recovery loses power': 30,
  'a recovery loses its disk': 10,
};

/** The faults that a run has for its features, beside the usual ones. */
export function recoveryWeights(simulation: Simulation): Weights {
  return {
    ...(simulation.scenario.hasDisasters && DISASTERS),
    ...(simulation.resizer && { 'the size changes': 150 }),
    ...(simulation.scenario.moves && { 'all addresses change': 200 }),
    ...(simulation.bucket && { 'the backup is away': 15, 'the backup is slow': 10 }),
    ...(simulation.has('standby') && {
      'a standby loses power while it writes': 15,
      'a standby loses its disk': 5,
      'the store of a standby is damaged': 10,
    }),
    ...(simulation.has('root password') && { "root's password is reset": 20 }),
    ...(simulation.has('memory quota') && { 'it has too little memory for a while': 30 }),
  };
}
