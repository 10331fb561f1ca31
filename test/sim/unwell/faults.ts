/** The faults of a seed's extra step. They raise no error, and often outlast the timeouts of streams. */
import type { Dice } from '../../support/dice.js';
import type { Fault } from '../fault.js';
import type { SimMachine } from '../member.js';
import type { SimNetwork } from '../network.js';
import { drawRhythm, follow, STUTTER_MS } from './rhythm.js';

const LASTS_MS = [1000, 20_000] as const;

/** Damages the links between a machine and one other or all others, in one of these sets of directions. */
function ofLinks(
  directions: readonly ('out' | 'in' | 'both')[],
  damageOf: (network: SimNetwork, dice: Dice) => (from: string, to: string) => void,
): Fault {
  return {
    weight: 0,
    strike(machine, { network, machines, scheduler, clients }, dice) {
      const others = machines.filter((other) => other !== machine);
      const [direction, damage] = [dice.oneOf(directions), damageOf(network, dice)];
      const one = dice.chance(50) ? dice.pick(others) : undefined;
      for (const { name } of one ? [one] : others) {
        if (direction !== 'in') damage(machine.name, name);
        if (direction !== 'out') damage(name, machine.name);
      }
      scheduler.after(dice.exponential(LASTS_MS), () => network.healAll());
      // Most other writes fit into a packet.
      void clients.writeMuch((): SimMachine => dice.oneOf(machines), dice.between(1, 4));
    },
  };
}

export const UNWELL_FAULTS = {
  'its links lose large messages': ofLinks(['out', 'in', 'both'], (network, dice) => {
    const hasTls = dice.chance(30);
    return (from, to) => network.loseLarge(from, to, { hasTls });
  }),
  'its links are dead in one direction': ofLinks(
    ['out', 'in'],
    (network) => (from, to) => network.silence(from, to),
  ),
  'its links are cut without an error': ofLinks(
    ['out'],
    (network) => (from, to) => network.cutSilently(from, to),
  ),
  'two or three disks are slow': {
    weight: 0,
    strike(machine, { machines, scheduler }, dice) {
      const others = machines.filter((other) => other !== machine);
      const chosen = dice.distinct(dice.between(1, 2), others.length);
      const slow = [machine, ...others.filter((_, index) => chosen.includes(index))];
      const drawMs = (): number => dice.exponential([100, 2000]);
      const equalMs = dice.chance(50) ? drawMs() : undefined;
      const lastsMs = dice.exponential(LASTS_MS);
      for (const { disk } of slow) {
        disk.flushMs = equalMs ?? drawMs();
        scheduler.after(lastsMs, () => {
          disk.flushMs = 0;
        });
      }
    },
  },
} satisfies Readonly<Record<string, Fault>>;

/** A table of their own, because a new line in the one above would change what its seeds draw. */
export const RESTLESS_FAULTS = {
  'its links lose packets': ofLinks(['out', 'in', 'both'], (network, dice) => {
    const percent = dice.between(2, 40);
    return (from, to) => network.losePackets(from, to, percent);
  }),
  'its links are narrow and long': ofLinks(['out', 'in', 'both'], (network, dice) => {
    const [bytesPerMs, delayMs] = [dice.exponential([60, 6000]), dice.exponential([5, 200])];
    return (from, to) => {
      network.throttle(from, to, bytesPerMs);
      network.delay(from, to, delayMs);
    };
  }),
  'its links refuse new connections': ofLinks(
    ['out', 'in', 'both'],
    (network) => (from, to) => network.refuseNew(from, to),
  ),
  'it stutters': {
    weight: 0,
    strike(machine, simulation, dice) {
      const { scheduler, network } = simulation;
      const { process } = machine;
      if (!process?.isAlive) return;
      const set = (isOn: boolean): void => {
        const standsStill = isOn && !simulation.areFaultsOver;
        network.setStalled(machine.name, standsStill);
        if (standsStill) process.hold();
        else process.goOn();
      };
      const stop = follow(drawRhythm(dice, STUTTER_MS), { scheduler, dice }, set);
      const end = (): void => {
        cancel();
        forget();
        stop();
        set(false);
      };
      const forget = process.atEnd(end);
      const cancel = scheduler.after(dice.exponential(LASTS_MS), end);
    },
  },
} satisfies Readonly<Record<string, Fault>>;

export const RESTLESS_FAULT_NAMES = Object.keys(
  RESTLESS_FAULTS,
) as (keyof typeof RESTLESS_FAULTS)[];
export const UNWELL_FAULT_NAMES = Object.keys(UNWELL_FAULTS) as (keyof typeof UNWELL_FAULTS)[];
