import { numberedMembers } from '../../../src/base/numbered-members.js';
import { ClusterQueries } from '../../../src/peer/index.js';
import { ResizeError, resizeCluster } from '../../../src/server/membership/resize.js';
import type { Dice } from '../../support/dice.js';
import { Life } from '../life.js';
import type { SimMachine } from '../member.js';
import type { SimNetwork } from '../network.js';
import { ProcessNetwork } from '../process-network.js';
import type { Scheduler } from '../scheduler.js';

const LOOK_MS = 500;
/** From the end of the hook until the pods change. */
const APPLY_MS = [10, 8000] as const;

interface World {
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
}

/** Changes `--cluster-size` as the Helm chart does. Machines beyond the size keep their disks. */
export class Resizer {
  /** Those within the size. */
  machines: readonly SimMachine[] = [];
  isAtWork = false;
  /** When the last upgrade was complete. */
  endedMs: number | undefined;
  readonly #all: readonly SimMachine[];
  readonly #world: World;

  constructor(all: readonly SimMachine[], size: number, world: World) {
    this.#all = all;
    this.#world = world;
    this.#configure(size);
  }

  /** `kvorum resize`; rejects with ResizeError, also if it is killed after `lifeMs`. */
  hook(size: number, lifeMs?: number): Promise<string[]> {
    const { options, clock: machineClock } = this.#all[0] as SimMachine;
    const clock = new Life(machineClock, this.#world.scheduler);
    const network = new ProcessNetwork('hook', this.#world.network, clock);
    const queries = new ClusterQueries({ timeoutMs: 5000 }, { clock, network });
    const { firstMembers = [] } = options;
    const initialMembers = numberedMembers(firstMembers, this.machines.length);
    return new Promise<string[]>((resolve, reject) => {
      if (lifeMs !== undefined) clock.setTimeout(() => reject(new ResizeError('killed')), lifeMs);
      resizeCluster({ ...options, firstMembers, initialMembers, size }, { clock, queries }).then(
        resolve,
        reject,
      );
    }).finally(() => clock.end());
  }

  /** The pods come and go. Those that stay run on with their old flags. */
  apply(size: number): void {
    const before = this.machines.length;
    this.#configure(size);
    for (const machine of this.machines.slice(before)) machine.enable();
  }

  #configure(size: number): void {
    this.machines = this.#all.slice(0, size);
    for (const machine of this.#all) {
      const initialMembers = numberedMembers(machine.options.firstMembers ?? [], size);
      machine.configure({ initialMembers, initialClusterState: 'new' });
    }
    for (const machine of this.#all.slice(size)) machine.disable();
  }

  /** Whether all within the size serve, and each knows exactly these as voters. */
  get isWhole(): boolean {
    const ids = this.machines.map(({ server }) => server?.memberId ?? 0n);
    return this.machines.every(
      ({ service, server }) =>
        service &&
        server?.cluster.memberCount === ids.length &&
        ids.every((id) => server.cluster.member(id)?.isLearner === false),
    );
  }

  /** An upgrade that may be killed, and is rolled back if it fails. Resolves when the cluster is whole. */
  async upgrade(size: number, dice: Dice): Promise<void> {
    const { scheduler } = this.#world;
    const before = this.machines.length;
    const moving = this.#all.slice(Math.min(size, before), Math.max(size, before));
    this.isAtWork = true;
    for (const machine of moving) machine.isInCare = true;
    const restart = (): void => {
      for (const machine of moving) if (machine.isInCare) machine.start();
      if (this.isAtWork) scheduler.after(LOOK_MS, restart);
    };
    restart();
    try {
      await this.hook(size, dice.chance(20) ? dice.exponential([1, 500]) : undefined);
      await scheduler.sleep(dice.exponential(APPLY_MS));
      this.apply(size);
    } catch (error) {
      if (!(error instanceof ResizeError)) throw error;
    }
    const hasFailed = this.machines.length !== size;
    // What the hook has asked for may still be under way.
    if (hasFailed) await scheduler.sleep(APPLY_MS[1]);
    do {
      await scheduler.sleep(LOOK_MS);
      if (hasFailed) await this.hook(before);
    } while (!this.isWhole);
    for (const machine of moving) machine.isInCare = false;
    this.isAtWork = false;
    this.endedMs = scheduler.nowMs;
  }
}
