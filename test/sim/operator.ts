import { Cluster } from '../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../support/dice.js';
import { SimClient } from './client.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

const RETRY_MS = 300;
/** How long a guest is a learner, and how long it has a vote after that. */
const VISIT_MS = [100, 4000] as const;
const { memberList, memberRemove, memberAdd, memberPromote } = Cluster.methods;

/** Changes who is in the cluster: asks one member after the other, again and again, until it is done. */
export class Operator {
  readonly #machines: () => readonly SimMachine[];
  readonly #scheduler: Scheduler;

  /** `machines` are those of the cluster. */
  constructor(machines: () => readonly SimMachine[], scheduler: Scheduler) {
    this.#machines = machines;
    this.#scheduler = scheduler;
  }

  /**
   * A machine is lost with its disk. Its member is removed, and another one of its name joins as a learner and
   * gets a vote.
   */
  async replace(machine: SimMachine): Promise<void> {
    machine.isInCare = true;
    machine.kill();
    await this.remove(machine);
    await this.add(machine);
    await this.promote(machine);
    machine.isInCare = false;
  }

  /** A further machine joins for a while: as a learner, and mostly with a vote after that. */
  async host(guest: SimMachine, dice: Dice): Promise<void> {
    guest.isInCare = true;
    await this.add(guest);
    await this.#scheduler.sleep(dice.exponential(VISIT_MS));
    if (dice.chance(70)) {
      await this.promote(guest);
      await this.#scheduler.sleep(dice.exponential(VISIT_MS));
    }
    await this.#insist(guest, (client) => {
      // Two members decide nothing without each other.
      guest.start();
      return this.#remove(guest, client);
    });
    guest.kill();
    guest.isInCare = false;
  }

  async remove(machine: SimMachine): Promise<void> {
    await this.#insist(machine, (client) => this.#remove(machine, client));
  }

  /** The machine joins with an empty disk, and without a vote. */
  async add(machine: SimMachine): Promise<void> {
    const members = [machine, ...this.#others(machine)];
    machine.renew({
      initialClusterState: 'existing',
      initialMembers: members.map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] })),
    });
    await this.#insist(machine, async (client) => {
      if ((await this.#find(machine, client)) !== undefined) return true;
      // Two operators do the same at once: one of them is refused, at the latest when it is applied.
      const request = { peerUrls: [machine.peerUrl], isLearner: true };
      const other = new SimClient(this.#others(machine)[0] ?? machine, this.#scheduler);
      await Promise.allSettled([client, other].map((each) => each.call(memberAdd, request)));
      return false;
    });
    machine.start();
  }

  async promote(machine: SimMachine): Promise<void> {
    await this.#insist(machine, async (client) => {
      machine.start();
      const member = await this.#find(machine, client);
      if (member?.isLearner === false) return true;
      await client.call(memberPromote, { id: member?.id ?? 0n });
      return false;
    });
  }

  async #remove(machine: SimMachine, client: SimClient): Promise<boolean> {
    const member = await this.#find(machine, client);
    if (member === undefined) return true;
    await client.call(memberRemove, { id: member.id });
    return false;
  }

  #others(machine: SimMachine): SimMachine[] {
    return this.#machines().filter((other) => other !== machine);
  }

  async #find(machine: SimMachine, client: SimClient) {
    const { members } = await client.call(memberList, { linearizable: true });
    return members.find(({ peerUrls }) => peerUrls.includes(machine.peerUrl));
  }

  /** Asks the members beside this machine until one says that it is done. */
  async #insist(machine: SimMachine, step: (client: SimClient) => Promise<boolean>): Promise<void> {
    const clients = this.#others(machine).map((other) => new SimClient(other, this.#scheduler));
    for (let attempt = 0; ; attempt++) {
      const client = clients[attempt % clients.length] as SimClient;
      if (await step(client).catch(() => false)) return;
      await this.#scheduler.sleep(RETRY_MS);
    }
  }
}
