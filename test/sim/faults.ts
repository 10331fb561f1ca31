import assert from 'node:assert/strict';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { FULL_AFTER_MS } from '../../src/server/space/space-state.js';
import { LEAVES_FREE_BYTES } from '../../src/storage/space-budget.js';
import type { Dice } from '../support/dice.js';
import { SimClient } from './client.js';
import { DAMAGE_FAULTS } from './damage-faults.js';
import { turnIntoEtcd } from './etcd-data.js';
import { endSoon, type Fault, later, startLater } from './fault.js';
import { KV_FAULTS, kvWeights } from './kv/faults.js';
import { LOG_FAULTS } from './log-faults.js';
import type { SimMachine } from './member.js';
import type { SimNetwork } from './network.js';
import { RECOVERY_FAULTS, recoveryWeights } from './recovery/faults.js';
import type { Step } from './scenario.js';
import type { Simulation } from './simulation.js';
import { toEarlierFormat } from './store-changes.js';
import { RESTLESS_FAULTS, UNWELL_FAULTS } from './unwell/faults.js';
import { WITNESS_FAULTS, WITNESS_WEIGHTS } from './witness-faults.js';

/** A step lasts at most so much longer for a fault that has not come about. */
const LONGEST_STRIKE_MS = 5000;

/** In the middle of one of its next writes; some of these are long enough to be torn. */
function whileItWrites(
  machine: SimMachine,
  simulation: Simulation,
  dice: Dice,
  run: () => void,
): Promise<void> {
  const { clients, machines } = simulation;
  void clients.writeMuch(() => dice.pick(machines) ?? machine, dice.below(4));
  return simulation.duringWrite(machine, {
    writesBefore: dice.below(8),
    isOfNames: false,
    run,
  });
}

function healLater(simulation: Simulation, dice: Dice): void {
  later(simulation, dice, () => simulation.network.healAll());
}

/** The ways between two groups of machines are gone. */
function cutBetween(
  network: SimNetwork,
  part: readonly SimMachine[],
  rest: readonly SimMachine[],
): void {
  for (const { name } of part) {
    for (const other of rest) {
      network.cut(name, other.name);
      network.cut(other.name, name);
    }
  }
}

/** What goes wrong in a data centre, and what its operators do. */
const FAULTS = {
  'the process is killed': {
    weight: 10,
    strike(machine, simulation, dice) {
      machine.kill();
      startLater(simulation, dice, machine);
    },
  },
  'the machine loses power': {
    weight: 10,
    strike(machine, simulation, dice) {
      machine.losePower();
      startLater(simulation, dice, machine);
    },
  },
  'the process is killed while it writes': {
    weight: 5,
    strike(machine, simulation, dice) {
      return whileItWrites(machine, simulation, dice, () => {
        machine.kill();
        startLater(simulation, dice, machine);
      });
    },
  },
  'the machine loses power while it writes': {
    weight: 10,
    strike(machine, simulation, dice) {
      return whileItWrites(machine, simulation, dice, () => {
        machine.losePower();
        startLater(simulation, dice, machine);
      });
    },
  },
  'all machines lose power while one writes': {
    weight: 5,
    strike(machine, simulation, dice) {
      return whileItWrites(machine, simulation, dice, () => {
        for (const each of simulation.machines) {
          each.losePower();
          startLater(simulation, dice, each);
        }
      });
    },
  },
  'all machines lose power': {
    weight: 3,
    strike(_, simulation, dice) {
      for (const machine of simulation.machines) {
        machine.losePower();
        startLater(simulation, dice, machine);
      }
    },
  },
  'the process stands still': {
    weight: 5,
    async strike(machine, simulation, dice) {
      const { process } = machine;
      process?.hold();
      if (dice.chance(70)) {
        later(simulation, dice, () => process?.goOn());
        return;
      }
      // As long as a machine does that is moved to another host: others have taken its place.
      await simulation.scheduler.sleep(dice.between(1500, 4500));
      process?.goOn();
    },
  },
  'the process is told to stop': {
    weight: 4,
    strike(machine, simulation, dice) {
      void machine.stop();
      startLater(simulation, dice, machine);
    },
  },
  'nobody hears it': {
    weight: 5,
    strike({ name }, simulation, dice) {
      for (const other of simulation.machines) simulation.network.cut(name, other.name);
      healLater(simulation, dice);
    },
  },
  'another one does not hear it': {
    weight: 5,
    strike({ name }, simulation, dice) {
      const { network, machines } = simulation;
      network.cut(name, dice.pick(machines)?.name ?? name);
      healLater(simulation, dice);
    },
  },
  'messages get lost': {
    weight: 4,
    strike(_, simulation, dice) {
      simulation.network.lossPercent = dice.between(1, 50);
      healLater(simulation, dice);
    },
  },
  'the network is slow': {
    weight: 4,
    strike(_, simulation, dice) {
      simulation.network.latencyMs = dice.between(5, 500);
      healLater(simulation, dice);
    },
  },
  'the disk is slow': {
    weight: 4,
    strike({ disk }, simulation, dice) {
      disk.slownessMs = dice.between(5, 300);
      later(simulation, dice, () => {
        disk.slownessMs = 1;
      });
    },
  },
  'the disk hangs': {
    weight: 4,
    strike({ disk }, simulation, dice) {
      disk.hang();
      later(simulation, dice, () => disk.unhang());
    },
  },
  'the disk of the WAL hangs': {
    weight: 3,
    strike({ disk }, simulation, dice) {
      disk.hang({ isOnlyWal: true });
      later(simulation, dice, () => disk.unhang());
    },
  },
  'the WAL hangs, and then the machine loses power': {
    weight: 4,
    async strike(machine, simulation, dice) {
      const { disk } = machine;
      disk.hang({ isOnlyWal: dice.chance(50) });
      await simulation.scheduler.sleep(dice.between(10, 3000));
      if (!simulation.areFaultsOver) machine.losePower();
      disk.unhang();
      startLater(simulation, dice, machine);
    },
  },
  'the disk hangs for longer than a request may take': {
    weight: 1,
    async strike({ disk }, simulation, dice) {
      disk.hang();
      simulation.scheduler.after(dice.between(7000, 12_000), () => disk.unhang());
      await simulation.scheduler.sleep(LONGEST_STRIKE_MS);
    },
  },
  'a write fails': {
    weight: 3,
    strike(machine, simulation, dice) {
      machine.disk.nextError = dice.pick(['EIO', 'ENOSPC']);
      startLater(simulation, dice, machine);
    },
  },
  'its store cannot be read': {
    weight: 3,
    strike({ disk }, simulation, dice) {
      disk.isUnreadable = true;
      later(simulation, dice, () => {
        disk.isUnreadable = false;
      });
    },
  },
  'it has no file handles left': {
    weight: 3,
    strike(machine, simulation, dice) {
      const { disk } = machine;
      disk.isOutOfHandles = true;
      later(simulation, dice, () => {
        disk.isOutOfHandles = false;
        startLater(simulation, dice, machine);
      });
    },
  },
  ...DAMAGE_FAULTS,
  ...LOG_FAULTS,
  ...WITNESS_FAULTS,
  ...RECOVERY_FAULTS,
  'it was an earlier version, and is upgraded': {
    weight: 3,
    async strike(machine, simulation, dice) {
      await machine.stop();
      if (machine.isAlive || machine.isInCare || machine.isDisabled) return;
      toEarlierFormat(machine, dice);
      startLater(simulation, dice, machine);
    },
  },
  'it was an etcd, and is taken over': {
    weight: 3,
    async strike(machine, simulation, dice) {
      await machine.stop();
      if (machine.isAlive || machine.isInCare || machine.isDisabled) return;
      if (machine.hasDamagedStore) return startLater(simulation, dice, machine);
      // Nobody starts it meanwhile.
      machine.isInCare = true;
      // A disk that cannot be read leaves all as it is.
      await turnIntoEtcd(machine, simulation.scheduler, dice).catch(() => {});
      machine.isInCare = false;
      startLater(simulation, dice, machine);
    },
  },
  'its date is set': {
    weight: 2,
    strike({ clock }, _, dice) {
      clock.unixOriginMs += dice.between(-60_000, 60_000);
    },
  },
  'snapshots break off': {
    weight: 3,
    strike(_, simulation, dice) {
      simulation.network.breakPercent = dice.between(10, 90);
      healLater(simulation, dice);
    },
  },
  'it has missed much, and is interrupted when it gets that': {
    weight: 10,
    strike(machine, simulation, dice) {
      const { clients, machines } = simulation;
      machine.kill();
      const others = machines.filter((other) => other !== machine);
      void clients
        .writeMuch(() => dice.pick(others) ?? machine, dice.between(10, 60))
        .then(() => {
          if (machine.isInCare) return;
          machine.start();
          // While it opens its data, it writes as well.
          const isOfNames = dice.chance(50);
          simulation.duringWrite(machine, {
            writesBefore: dice.below(isOfNames ? 12 : 60),
            isOfNames,
            run() {
              if (dice.chance(50)) machine.kill();
              else machine.losePower();
              startLater(simulation, dice, machine);
            },
          });
        });
    },
  },
  'it is to lead': {
    weight: 5,
    strike({ server }, { machines }) {
      const leader = machines.find((each) => each.server?.isLeader)?.server;
      if (server === undefined) return;
      // Two operators want the same.
      for (let asked = 0; asked < 2; asked++) {
        leader?.leadership.moveTo(server.memberId).catch(() => {});
      }
    },
  },
  'it votes and restarts, while two others want to lead': {
    weight: 4,
    async strike(machine, simulation, dice) {
      const { network, machines, scheduler } = simulation;
      const others = machines.filter((other) => other !== machine);
      const term = Math.max(...machines.map(({ server }) => server?.term ?? 0));
      for (const { name } of others) {
        for (const other of others) network.cut(name, other.name);
      }
      // Whoever leads begins anew like the others.
      for (const each of machines) {
        if (!each.server?.isLeader) continue;
        each.kill();
        each.start();
      }
      const elected = (): SimMachine | undefined =>
        machines.find(({ server }) => server?.isLeader && server.term > term);
      await simulation.when(
        () => elected() !== undefined,
        dice.below(3),
        () => {
          // It may be that whoever has its vote cannot tell it any more that he leads.
          const leader = elected();
          if (leader !== undefined && dice.chance(70)) network.cut(leader.name, machine.name);
          machine.kill();
          machine.start();
        },
      );
      await scheduler.sleep(dice.between(50, 500));
      healLater(simulation, dice);
    },
  },
  'the cluster falls into two parts': {
    weight: 5,
    strike(_, simulation, dice) {
      const { network, machines } = simulation;
      // The leader with all who have no vote, or any.
      const isLeaderCutOff = dice.chance(50);
      const part = machines.filter(({ server }) =>
        isLeaderCutOff ? server?.isLeader === true || server?.isLearner === true : dice.chance(50),
      );
      const rest = machines.filter((machine) => !part.includes(machine));
      cutBetween(network, part, rest);
      healLater(simulation, dice);
    },
  },
  'a guest joins, and nobody but it hears the leader': {
    weight: 4,
    async strike(_, simulation, dice) {
      const { network, scheduler } = simulation;
      simulation.invite(dice);
      const learner = (): SimMachine | undefined =>
        simulation.machines.find(({ server }) => server?.isLearner && server.appliedIndex > 0);
      await simulation.when(
        () => learner() !== undefined,
        dice.between(1, 50),
        () => {
          const isInRack = ({ server }: SimMachine): boolean =>
            server?.isLeader === true || server?.isLearner === true;
          const rack = simulation.machines.filter(isInRack);
          cutBetween(
            network,
            rack,
            simulation.machines.filter((machine) => !rack.includes(machine)),
          );
        },
      );
      await scheduler.sleep(dice.between(50, 1000));
      healLater(simulation, dice);
    },
  },
  'it is defragmented': {
    weight: 4,
    strike(machine, simulation, dice) {
      machine.server?.backend.defragment().catch(() => {});
      endSoon(machine, simulation, dice);
    },
  },
  'its disk is short of space': {
    weight: 4,
    strike(machine, simulation, dice) {
      const others = dice.chance(50) ? simulation.machines.filter(() => dice.chance(70)) : [];
      for (const { disk } of [machine, ...others]) {
        // Just enough for a little of some kind of work.
        const leftBytes = dice.pick([0, ...Object.values(LEAVES_FREE_BYTES)]) ?? 0;
        disk.freeBytes = leftBytes + dice.between(1, 4000);
        const giveBack = (): void => {
          disk.freeBytes = 1e12;
        };
        simulation.scheduler.after(dice.between(0, 4 * FULL_AFTER_MS), () =>
          later(simulation, dice, giveBack),
        );
      }
    },
  },
  'the past is compacted': {
    weight: 6,
    strike(machine, simulation, dice) {
      const { scheduler, clients } = simulation;
      // Those who watch everything must not miss anything.
      const seen = clients.seenRevision;
      const anyRevision = dice.between(1, seen);
      const known = dice.chance(50) ? (clients.newestDelete(seen) ?? anyRevision) : anyRevision;
      const revision = clients.hasOneHistory ? known : (machine.server?.store.revision ?? 1);
      const request = { revision, physical: dice.chance(50) };
      new SimClient(machine, scheduler).call(KV.methods.compact, request).then(
        () => clients.watchFrom(revision),
        () => {},
      );
      endSoon(machine, simulation, dice);
    },
  },
  'the machine is lost, and replaced': {
    weight: 4,
    strike(machine, simulation) {
      simulation.replace(machine);
    },
  },
  'its state is backed up, and restored elsewhere': {
    weight: 3,
    strike(machine, simulation) {
      const { scheduler, clients } = simulation;
      clients.backups.save(new SimClient(machine, scheduler), simulation.spareMachine());
    },
  },
  'a guest joins': {
    weight: 4,
    strike(_, simulation, dice) {
      simulation.invite(dice);
    },
  },
  ...KV_FAULTS,
  ...UNWELL_FAULTS,
  ...RESTLESS_FAULTS,
  'nothing happens': { weight: 5, strike() {} },
} satisfies Readonly<Record<string, Fault>>;

export type FaultName = keyof typeof FAULTS;

const WEIGHTS: Readonly<Record<string, number>> = Object.fromEntries(
  Object.entries(FAULTS).map(([name, { weight }]) => [name, weight]),
);

export const FAULT_NAMES = Object.keys(FAULTS);

/** These count on a quorum that stays, or on one timeline. Disasters take their place. */
const NOT_WITH_DISASTERS = [
  ...Object.keys(DAMAGE_FAULTS),
  ...([
    'the machine is lost, and replaced',
    'a guest joins',
    'a guest joins, and nobody but it hears the leader',
    'its state is backed up, and restored elsewhere',
  ] satisfies FaultName[]),
];

function usualWeights(simulation: Simulation): Readonly<Record<string, number>> {
  const weights: Record<string, number> = {
    ...WEIGHTS,
    ...recoveryWeights(simulation),
    ...kvWeights(simulation),
  };
  if (simulation.scenario.hasDisasters) for (const name of NOT_WITH_DISASTERS) weights[name] = 0;
  return weights;
}

/** In a run of two members with a witness, so many faults are those that only such runs have. */
const WITNESS_PERCENT = 40;

/** Something goes wrong, by chance or as `given`. `struck` resolves when it has. */
export function strike(
  simulation: Simulation,
  dice: Dice,
  given?: Partial<Step>,
  label = '',
): Pick<Step, 'fault' | 'machine'> & {
  readonly struck: Promise<void> | undefined;
} {
  const { machines, scenario } = simulation;
  const isOfWitness =
    scenario.witness !== undefined && scenario.members === 2 && dice.chance(WITNESS_PERCENT);
  const weights = isOfWitness
    ? WITNESS_WEIGHTS[scenario.witness]
    : (scenario.faults ?? usualWeights(simulation));
  // The dice are thrown for a given step too, so that its details are those of the first time.
  const drawnName = dice.weighted<string>(weights) as FaultName;
  const leader = machines.find(({ server }) => server?.isLeader);
  const anyone = dice.pick(machines) as SimMachine;
  const drawnTarget = dice.chance(scenario.leaderPercent) ? 'leader' : anyone.name;
  const { fault: name = drawnName, machine: target = drawnTarget } = given ?? {};
  assert.ok(name in FAULTS, `there is no such fault: ${name}`);
  const machine =
    (target === 'leader' ? leader : machines.find((each) => each.name === target)) ?? anyone;
  const fault: Fault = FAULTS[name];
  simulation.note(`${label}${machine.name}: ${name}`);
  simulation.coverage.struck(machine, name);
  const struck = fault.strike(machine, simulation, dice) ?? undefined;
  return { fault: name, machine: target, struck };
}
