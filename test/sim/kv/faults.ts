/** Faults that matter only beside the client of the whole KV API. Other runs do not have them. */
import {
  DowngradeRequest_DowngradeAction as Action,
  Maintenance,
} from '../../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../client.js';
import { type Fault, later, startLater } from '../fault.js';
import type { Simulation } from '../simulation.js';

const LONGEST_ENTRY_WAIT_MS = 1000;

export const KV_FAULTS = {
  'it ends while it applies a large entry': {
    weight: 0,
    async strike(machine, simulation, dice) {
      const { process, server } = machine;
      if (server === undefined) return;
      const { backend } = server;
      await simulation.asSoonAs(() => backend.isBusy && !backend.isFull, LONGEST_ENTRY_WAIT_MS);
      if (simulation.areFaultsOver || machine.process !== process || machine.isInCare) return;
      const end = dice.weighted({ stop: 3, kill: 1, losePower: 1 });
      void machine[end]();
      startLater(simulation, dice, machine);
    },
  },
  // Members then refuse some transactions before they propose them (src/api/kv/older-members.ts).
  'a downgrade begins, and is cancelled': {
    weight: 0,
    strike(machine, simulation, dice) {
      const ask = (action: Action): void => {
        new SimClient(machine, simulation.scheduler)
          .call(Maintenance.methods.downgrade, { action, version: '3.6' })
          .catch(() => {});
      };
      ask(Action.ENABLE);
      later(simulation, dice, () => ask(Action.CANCEL));
    },
  },
} satisfies Readonly<Record<string, Fault>>;

export function kvWeights({
  scenario,
}: Simulation): Partial<Record<keyof typeof KV_FAULTS, number>> {
  if (!scenario.readers.includes('whole KV API')) return {};
  return {
    'it ends while it applies a large entry': scenario.limits?.['change.KEYS_PER_TURN'] ? 50 : 0,
    'a downgrade begins, and is cancelled': 15,
  };
}
