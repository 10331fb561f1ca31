/** The steps of docs/emergencies.md, and of the chart's README. */
import { join } from 'node:path';
import { DAMAGED_MEMBER, layoutOf, UNFINISHED_MEMBER } from '../../../src/base/layout.js';
import { Cluster } from '../../../src/proto/generated/etcdserverpb.js';
import { makeDurableDirectory } from '../../../src/storage/make-directory.js';
import { SimClient } from '../client.js';
import { DATA_DIR, type SimMachine } from '../member.js';
import type { SimBucket } from '../recovery/bucket.js';
import { Restore } from '../recovery/commands.js';
import { memberAt, type Site } from './site.js';

const { memberList, memberRemove, memberAdd, memberPromote } = Cluster.methods;
/** Between two steps: mostly long enough for the supervisor to restart whatever has ended. */
const TYPING_MS = [500, 8000] as const;
const REBOOT_PERCENT = 30;

export class Recipes {
  readonly #site: Site;
  /** No time passes between steps. */
  isScripted = false;
  #copies = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  /** Time passes after each step. The page disables the unit, but here it starts again if its machine reboots. */
  async #step(what: string, act: () => unknown, stopped?: SimMachine): Promise<void> {
    const site = this.#site;
    site.note(`the operator ${what}`);
    await act();
    if (this.isScripted) return;
    const reboots = stopped !== undefined && !site.isKubeadm && site.dice.chance(REBOOT_PERCENT);
    if (reboots) {
      site.note(`${stopped.name} reboots`);
      stopped.losePower();
      stopped.enable();
    }
    await site.scheduler.sleep(site.dice.between(...TYPING_MS));
    if (reboots) stopped.disable();
  }

  /** "The quorum is lost". The setting stays in place. */
  async force(survivor: SimMachine, occasion: string): Promise<void> {
    const all = this.#site.deployment === 'chart' ? this.#site.machines : [survivor];
    await this.#step(`gives ${survivor.name} the setting ${occasion}`, () => {
      for (const machine of all) machine.configure({ forceNewClusterOnce: occasion });
    });
    await this.#step(`restarts ${survivor.name}`, () => {
      survivor.kill();
      survivor.start();
    });
  }

  /** "Restore everything", on the machines that can be reached. Returns those that have the data. */
  async restore(bucket: SimBucket, beforeRestore: () => void): Promise<readonly SimMachine[]> {
    const site = this.#site;
    const reached = site.running;
    const areAlike = site.machines.every(
      ({ options }) => options.initialMembers.length === site.machines.length,
    );
    const isWhole = !site.isKubeadm && areAlike && 2 * reached.length > site.machines.length;
    const restored = isWhole ? reached : reached.slice(0, 1);
    for (const machine of reached)
      await this.#step(`stops ${machine.name}`, () => machine.disable());
    const guard = join(DATA_DIR, UNFINISHED_MEMBER);
    for (const machine of restored) {
      const addGuard = () =>
        machine.runCommand('backup restore', ({ disk }) => makeDurableDirectory(guard, disk));
      await this.#step(`creates ${guard} on ${machine.name}`, addGuard, machine);
    }
    for (const machine of restored)
      await this.#step(
        `moves the data of ${machine.name} aside`,
        () => this.#moveAside(machine),
        machine,
      );
    const restore = new Restore(bucket);
    beforeRestore();
    for (const machine of restored) {
      const flags = isWhole ? {} : { initialMembers: [memberAt(machine)] };
      const run = (): Promise<void> =>
        site.insist(`the restore of ${machine.name}`, () =>
          restore.run(machine, flags).then(() => true),
        );
      await this.#step(`restores ${machine.name}`, run, machine);
    }
    for (const machine of restored)
      await this.#step(`starts ${machine.name}`, () => machine.enable());
    return restored;
  }

  /** The chart's way to a restore: all claims are deleted, and the pods get new volumes. */
  async deleteClaims(machines: readonly SimMachine[]): Promise<void> {
    await this.#step(`deletes the claims and pods of ${machines.map(({ name }) => name)}`, () => {
      for (const machine of machines) machine.loseDisk();
      for (const machine of machines) this.#site.boot(machine);
    });
  }

  /** What a member that waits prints as the way to begin empty. Returns the initial members. */
  async beginEmpty(): Promise<readonly SimMachine[]> {
    const site = this.#site;
    const initialMachines = site.isKubeadm ? site.machines.slice(0, 1) : site.machines;
    const initialClusterToken = `${site.machines[0]?.options.initialClusterToken}-new`;
    await this.#step(`begins empty with the token ${initialClusterToken}`, () => {
      for (const machine of site.machines) {
        machine.disable();
        machine.configure({ initialClusterToken });
        // One that has never opened a store keeps what it has learned.
        if (machine.hasServed) machine.loseDisk();
      }
      for (const machine of initialMachines) {
        machine.configure({
          initialClusterState: 'new',
          initialMembers: initialMachines.map(memberAt),
        });
        site.boot(machine);
      }
    });
    return initialMachines;
  }

  /** "One machine has lost its data directory": it joins at its next start, with the flags that it has. */
  async replace(machine: SimMachine, at: SimMachine): Promise<void> {
    await this.#step(`replaces ${machine.name}`, () => this.#addLearner(machine, at));
    await this.#promote(machine, at);
  }

  /** "Add the other machines". `kubeadm join` does the same. */
  async add(machine: SimMachine, at: SimMachine): Promise<void> {
    const site = this.#site;
    await this.#step(`stops ${machine.name}`, () => machine.disable());
    await this.#step(`adds ${machine.name}`, () => this.#addLearner(machine, at));
    const listed = site.machines.filter((each) => at.server?.cluster.members().some(isAt(each)));
    const settings = {
      initialClusterState: 'existing',
      initialMembers: listed.map(memberAt),
    } as const;
    const stopped = site.running.includes(machine) ? machine : undefined;
    await this.#step(
      `gives ${machine.name} its settings`,
      () => machine.configure(settings),
      stopped,
    );
    // It may have joined at a reboot, and then its data is the right one.
    const hasJoined =
      machine.disk.find(layoutOf(DATA_DIR).walDirectory) !== undefined &&
      this.#hasStarted(machine, at);
    if (!hasJoined)
      await this.#step(
        `moves the data of ${machine.name} aside`,
        () => this.#moveAside(machine),
        stopped,
      );
    await this.#step(`starts ${machine.name}`, () => site.boot(machine));
    await this.#promote(machine, at);
  }

  #hasStarted(machine: SimMachine, at: SimMachine): boolean {
    const { id = 0n, name = '' } = at.server?.cluster.members().find(isAt(machine)) ?? {};
    return name !== '' || at.server?.followers?.includes(id) === true;
  }

  async #moveAside(machine: SimMachine): Promise<void> {
    const { memberDirectory } = layoutOf(DATA_DIR);
    const aside = join(DATA_DIR, `${DAMAGED_MEMBER}${++this.#copies}`);
    await machine.runCommand('backup restore', async ({ disk }) => {
      if (!(await disk.exists(memberDirectory))) return;
      await disk.rename(memberDirectory, aside);
      await disk.syncDirectory(DATA_DIR);
    });
    machine.hasServed = false;
  }

  /** As `member replace` does, or `member add` if no member has the address. */
  async #addLearner(machine: SimMachine, at: SimMachine): Promise<void> {
    const client = new SimClient(at, this.#site.scheduler);
    const find = async () =>
      (await client.call(memberList, { linearizable: true })).members.find(isAt(machine));
    await this.#site.insist(`member remove ${machine.name}`, async () => {
      const member = await find();
      if (member !== undefined) await client.call(memberRemove, { id: member.id });
      return true;
    });
    await this.#site.insist(`member add ${machine.name}`, async () => {
      if ((await find()) === undefined)
        await client.call(memberAdd, { peerUrls: [machine.peerUrl], isLearner: true });
      return true;
    });
  }

  async #promote(machine: SimMachine, at: SimMachine): Promise<void> {
    const client = new SimClient(at, this.#site.scheduler);
    await this.#site.insist(`member promote ${machine.name}`, async () => {
      const member = at.server?.cluster.members().find(isAt(machine));
      if (member?.isLearner === false) return true;
      if (machine.service !== undefined) await client.call(memberPromote, { id: member?.id ?? 0n });
      return false;
    });
  }
}

export const isAt =
  ({ peerUrl }: SimMachine) =>
  ({ peerUrls }: { readonly peerUrls: readonly string[] }): boolean =>
    peerUrls.includes(peerUrl);
