import type { SimCluster } from '../../start/sim-cluster.js';
import type { SimMachine } from '../member.js';
import { type Link, type LinkTrouble, SLOW_BYTES_PER_MS, type Trouble } from './plan.js';
import { follow } from './rhythm.js';

/** The faults that a scene has now. Several may share a link or a machine, so each change sets all of those anew. */
export class Troubles {
  readonly #cluster: SimCluster;
  readonly #machine: (member: number) => SimMachine;
  readonly #present = new Set<Trouble>();
  readonly #rhythmEnds: (() => void)[] = [];

  constructor(cluster: SimCluster, machine: (member: number) => SimMachine) {
    this.#cluster = cluster;
    this.#machine = machine;
  }

  begin(trouble: Trouble): void {
    const set = (isOn: boolean): void => this.#set(trouble, isOn);
    if (trouble.rhythm === undefined) set(true);
    else this.#rhythmEnds.push(follow(trouble.rhythm, this.#cluster, set));
  }

  endAll(): void {
    for (const end of this.#rhythmEnds.splice(0)) end();
    for (const trouble of this.#present) this.#set(trouble, false);
  }

  #set(trouble: Trouble, isOn: boolean): void {
    if (isOn) this.#present.add(trouble);
    else this.#present.delete(trouble);
    if (trouble.kind === 'disks') for (const member of trouble.members) this.#setDisk(member);
    else if (trouble.kind === 'stutter')
      for (const member of trouble.members) this.#setProcess(member);
    else for (const link of trouble.links) this.#setLinks(link);
  }

  #setDisk(member: number): void {
    const { disk } = this.#machine(member);
    const own = [...this.#present]
      .filter((trouble) => trouble.kind === 'disks')
      .filter(({ members }) => members.includes(member));
    const flushes = own.map(({ flushMs }) => flushMs);
    disk.flushMs = Math.max(0, ...flushes.filter(Number.isFinite));
    disk.storeStallMs = Math.max(0, ...own.map(({ storeStallMs = 0 }) => storeStallMs));
    if (flushes.includes(Infinity)) disk.hang();
    else disk.unhang();
  }

  #setProcess(member: number): void {
    const machine = this.#machine(member);
    const standsStill = [...this.#present].some(
      (trouble) => trouble.kind === 'stutter' && trouble.members.includes(member),
    );
    this.#cluster.network.setStalled(machine.name, standsStill);
    if (standsStill) machine.pause();
    else machine.resume();
  }

  /** Both directions between two members. */
  #setLinks(ends: Link): void {
    this.#cluster.network.heal(this.#machine(ends[0]).name, this.#machine(ends[1]).name);
    for (const trouble of this.#present) {
      if (!('links' in trouble)) continue;
      for (const [from, to] of trouble.links)
        if (ends.includes(from) && ends.includes(to))
          this.#damage(trouble, this.#machine(from).name, this.#machine(to).name);
    }
  }

  #damage(trouble: LinkTrouble, from: string, to: string): void {
    const { network } = this.#cluster;
    const { kind } = trouble;
    if (kind === 'cut') network.cut(from, to);
    else if (kind === 'silent cut') network.cutSilently(from, to);
    else if (kind === 'dead') network.silence(from, to);
    else if (kind === 'no new connections') network.refuseNew(from, to);
    else if (kind === 'packet loss') network.losePackets(from, to, trouble.percent);
    else if (kind === 'slow link') {
      const { bytesPerMs = SLOW_BYTES_PER_MS, delayMs } = trouble;
      const before = network.faultOf(from, to)?.bytesPerMs ?? Infinity;
      network.throttle(from, to, Math.min(bytesPerMs, before));
      if (delayMs !== undefined) network.delay(from, to, delayMs);
    } else network.loseLarge(from, to, { hasTls: kind === 'wrong MTU with TLS' });
  }
}
