import { quorumOf } from '../../src/membership/index.js';
import { LEAVES_FREE_BYTES } from '../../src/storage/space-budget.js';
import type { SimMachine } from './member.js';
import type { SimNetwork } from './network.js';
import type { Scheduler } from './scheduler.js';

/** A member measures its disk each second, and may need a snapshot. */
const RETURN_MS = 5000;

const hasSpace = ({ disk }: SimMachine): boolean =>
  disk.reportedFreeBytes > LEAVES_FREE_BYTES.besideReader;

const isWell = (machine: SimMachine): boolean =>
  Boolean(machine.server?.leaderId) &&
  machine.process?.isHeld === false &&
  hasSpace(machine) &&
  machine.disk.isHealthy &&
  !machine.isDamaged;

/**
 * A member leaves service only for its disk or its links, and only if entries were committed without it. Whenever a quorum is
 * well, all of its members are in service.
 */
export class ServiceCheck {
  readonly #scheduler: Scheduler;
  readonly #network: SimNetwork;
  #committedIndex = 0;
  /** The end of each log before the last event. A member that leaves takes more entries at once. */
  readonly #lastIndexes = new Map<SimMachine, number>();
  readonly #sickMs = new Map<SimMachine, number>();
  /** When a link, a disk or a process was last in trouble. A follower also waits in vain for a leader's disk. */
  #troubledMs = -Infinity;
  readonly #shortMs = new Map<SimMachine, number>();
  /** The members that are out of service, and when each last had a reason. */
  readonly #excusedMs = new Map<SimMachine, number>();

  constructor(scheduler: Scheduler, network: SimNetwork) {
    this.#scheduler = scheduler;
    this.#network = network;
  }

  /** Throws if something does not hold. */
  check(machines: readonly SimMachine[]): void {
    const { nowMs } = this.#scheduler;
    if (!this.#network.isWhole || !machines.every(isWell)) this.#troubledMs = nowMs;
    for (const machine of machines) {
      const { server, life } = machine;
      this.#committedIndex = Math.max(this.#committedIndex, server?.committedIndex ?? 0);
      // A paused process has not seen the free space.
      const hasSeenSpace =
        machine.disk.freeBytes > LEAVES_FREE_BYTES.besideReader && !machine.process?.isHeld;
      if (!hasSeenSpace || machine.disk.sizeBytes < Infinity) this.#shortMs.set(machine, nowMs);
      if (!machine.disk.isHealthy || machine.process?.isHeld) this.#sickMs.set(machine, nowMs);
      if (server?.isOutOfService !== true) {
        this.#excusedMs.delete(machine);
        this.#lastIndexes.set(machine, server?.raft.driver.lastIndex ?? 0);
        continue;
      }
      const isDelayed = machines.some(
        (sender) =>
          (server.raft.service.cause === 'link' ||
            sender.server?.raft.peers.sentSnapshots.byMember.get(server.memberId)?.inFlight) &&
          this.#network.awaitsLostFacts(sender.name, machine.name),
      );
      if (!this.#excusedMs.has(machine)) {
        const { cause = 'full' } = server.raft.service;
        const hasAll = (this.#lastIndexes.get(machine) ?? 0) >= this.#committedIndex;
        if (hasAll && cause === 'full')
          throw new Error(`${life} leaves service, although it has all that is committed`);
        const [troubledMs = -Infinity, fact] = {
          full: [this.#shortMs.get(machine), 'its disk has free space'] as const,
          slow: [this.#sickMs.get(machine), 'its disk is quick'] as const,
          link: [this.#troubledMs, 'all links and members are well'] as const,
        }[cause];
        if (nowMs - troubledMs > RETURN_MS && !(cause === 'link' && isDelayed))
          throw new Error(`${life} leaves service, although ${fact}`);
        this.#excusedMs.set(machine, nowMs);
      }
      const voters = server.cluster.votingMembers().map(({ id }) => id);
      const well = machines.filter(
        (each) => isWell(each) && voters.includes(each.server?.memberId ?? 0n),
      );
      const isQuorumWell = this.#network.isWhole && well.length >= quorumOf(voters.length);
      if (!isQuorumWell || !isWell(machine) || isDelayed) this.#excusedMs.set(machine, nowMs);
      else if (nowMs - (this.#excusedMs.get(machine) ?? 0) > RETURN_MS)
        throw new Error(`${life} stays out of service, although it is well, and so is a quorum`);
    }
  }
}
