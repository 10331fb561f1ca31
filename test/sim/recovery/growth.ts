import { Cluster, type Member } from '../../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import { machineAt } from '../network.js';
import type { Simulation } from '../simulation.js';

const { memberList, memberRemove, memberAdd, memberPromote } = Cluster.methods;
const PATIENCE = { timeoutMs: 2000 };

/** `lost`: the cluster may still list its former member. */
type Stage = 'lost' | 'removed' | 'added';

/**
 * Brings machines without data into the cluster, as docs/cluster.md says. It looks at the list of
 * members before each step, so any step may fail, and a machine may be lost again.
 */
export class Growth {
  /** The machines that are not voters yet. */
  readonly missing = new Map<SimMachine, Stage>();
  /** When a quorum has last answered. */
  answeredMs = 0;
  /** Since when no machine is missing. */
  wholeSinceMs = 0;
  readonly #simulation: Simulation;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  miss(machine: SimMachine): void {
    this.missing.set(machine, 'lost');
    this.wholeSinceMs = Number.POSITIVE_INFINITY;
  }

  /** Takes the next step, if a quorum answers; returns whether one does. */
  async advance(): Promise<boolean> {
    const { machines, scheduler, dice } = this.#simulation;
    const asked = dice.pick(machines.filter(({ service, server }) => service && server?.isVoter));
    if (asked === undefined) return false;
    const client = new SimClient(asked, scheduler);
    const list = await client.call(memberList, { linearizable: true }, PATIENCE).catch(() => {});
    if (list === undefined) return false;
    this.answeredMs = scheduler.nowMs;
    // A machine may have lost its disk while a resize removed it. The operator does not add it again.
    for (const each of this.missing.keys()) if (!machines.includes(each)) this.missing.delete(each);
    const steps = [...this.missing.keys()].map((each) => this.#step(each, list.members, client));
    await Promise.allSettled(steps);
    if (this.missing.size === 0) this.wholeSinceMs = Math.min(this.wholeSinceMs, scheduler.nowMs);
    return true;
  }

  async #step(machine: SimMachine, members: readonly Member[], client: SimClient): Promise<void> {
    const listed = members.find(({ peerUrls }) => peerUrls.includes(machine.peerUrl));
    if (listed?.isLearner === false && machine.service && machine.server?.memberId === listed.id) {
      this.missing.delete(machine);
    } else if (this.missing.get(machine) === 'lost') {
      if (this.#replacesItself(machine, listed !== undefined)) return;
      machine.disable();
      if (listed === undefined) this.missing.set(machine, 'removed');
      else await client.call(memberRemove, { id: listed.id }, PATIENCE);
    } else if (listed === undefined) {
      machine.disable();
      this.missing.set(machine, 'removed');
      await client.call(memberAdd, { peerUrls: [machine.peerUrl], isLearner: true }, PATIENCE);
    } else {
      this.#join(machine, members);
      if (listed.isLearner && machine.service)
        await client.call(memberPromote, { id: listed.id }, PATIENCE);
    }
  }

  /** With the settings that `member add` prints. All its other flags stay. */
  #join(machine: SimMachine, members: readonly Member[]): void {
    const initialMembers = members.map(({ peerUrls }) => ({
      name: machineAt(new URL(peerUrls[0] ?? '').hostname),
      peerUrls,
    }));
    machine.configure({ initialClusterState: 'existing', initialMembers });
    if (this.missing.get(machine) === 'added') return;
    this.missing.set(machine, 'added');
    machine.loseDisk();
    machine.enable();
  }

  /** The conditions of "Members that replace themselves". */
  #replacesItself(machine: SimMachine, isListed: boolean): boolean {
    const { autoReplace, learnerReads, initialClusterState, initialMembers } = machine.options;
    if (machine.options.firstMembers !== undefined) machine.enable();
    if (machine.isDisabled) return false;
    // It has bootstrapped or restored the cluster with the others.
    if (isListed && machine.server?.isVoter && machine.server.hasHadLeader) return true;
    if (autoReplace !== true || (learnerReads && initialClusterState === 'existing')) return false;
    const others = this.#simulation.machines.filter((each) => !this.missing.has(each));
    const asksBackup = initialMembers.length === 1 && this.#simulation.bucket !== undefined;
    const known = others.filter((other) => asksBackup || lists(machine, other));
    return known.some((other) => isListed || lists(other, machine));
  }
}

const lists = (machine: SimMachine, other: SimMachine): boolean =>
  machine.options.initialMembers.some(({ name }) => name === other.name);
