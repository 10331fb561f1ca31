import { backupConfirmationOf } from '../../../src/start/new-addresses.js';
import type { Dice } from '../../support/dice.js';
import type { SimMachine } from '../member.js';
import type { Simulation } from '../simulation.js';

const LOOK_MS = 500;
/** The last machine may need a snapshot when it comes. */
const OFF_MS = [1, 15_000] as const;

/** Gives the machines new addresses, as docs/cluster.md says. The flags stay for ever. */
export class Relocation {
  isAtWork = false;
  /** When the last move was complete. */
  endedMs: number | undefined;
  readonly #all: readonly SimMachine[];
  readonly #simulation: Simulation;
  #site = 0;

  /** `all` includes the machines that may join later. */
  constructor(all: readonly SimMachine[], simulation: Simulation) {
    this.#all = all;
    this.#simulation = simulation;
  }

  /** Resolves when all members serve again. */
  async move(dice: Dice): Promise<void> {
    const { machines, scheduler } = this.#simulation;
    this.isAtWork = true;
    this.endedMs = Number.POSITIVE_INFINITY;
    // So some return to addresses that they have had.
    this.#site = (this.#site + dice.between(1, 2)) % 3;
    const urlOf = (name: string): string =>
      `http://${name}${this.#site === 0 ? '' : `.site${this.#site}`}:2380`;
    const newAddresses = machines.map(({ name }) => ({ name, peerUrls: [urlOf(name)] }));
    const newAddressesBackup = backupConfirmationOf(newAddresses);
    this.#simulation.note(`the machines move to site ${this.#site}`);
    for (const machine of this.#all) {
      machine.address = {
        advertisePeerUrls: [urlOf(machine.name)],
        newAddresses,
        newAddressesBackup,
      };
    }
    await Promise.all(machines.map((machine) => this.#restart(machine, dice)));
    this.isAtWork = false;
    this.endedMs = scheduler.nowMs;
  }

  async #restart(machine: SimMachine, dice: Dice): Promise<void> {
    const simulation = this.#simulation;
    const end = (): void => (dice.chance(50) ? machine.kill() : machine.losePower());
    end();
    await simulation.scheduler.sleep(dice.exponential(OFF_MS));
    if (dice.chance(40)) {
      const run = (): void => (machine.service === undefined ? end() : undefined);
      void simulation.duringWrite(machine, { writesBefore: dice.below(30), isOfNames: false, run });
    }
    while (machine.service === undefined) {
      machine.start();
      await simulation.scheduler.sleep(LOOK_MS);
    }
  }
}
