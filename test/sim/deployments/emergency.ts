import assert from 'node:assert/strict';
import type { SimDisk } from '../disk.js';
import type { SimMachine } from '../member.js';
import { hasKey, type Timeline } from './books.js';
import { type Disaster, type Fate, isRefusal } from './cases.js';
import { Mishaps } from './mishaps.js';
import { isAt } from './recipes.js';
import { Refusals } from './refusals.js';
import { leaveAlone, limitWrites, type Stage, untilHealthy } from './stage.js';

/** Long enough for two restarts of the others, and an election among them. */
const REBOOT_MS = 13_000;
/** Writes that take a new cluster's log beyond that of a young survivor. */
const BURST_WRITES = 40;

/** One disaster, and the operator who deals with it. */
export class Emergency {
  readonly #disaster: Disaster;
  readonly #stage: Stage;
  /** The chart's volumes that were out of reach when their claims were deleted. */
  readonly #oldVolumes = new Map<SimMachine, SimDisk>();

  constructor(disaster: Disaster, stage: Stage) {
    this.#disaster = disaster;
    this.#stage = stage;
  }

  async play(): Promise<void> {
    const { site, books, clients } = this.#stage;
    await untilHealthy(this.#stage);
    const { recipe, occupant } = this.#disaster;
    const mishaps = new Mishaps(this.#disaster, this.#stage);
    if (occupant) await mishaps.addOccupied(occupant, recipe === 'add a learner');
    else if (recipe.endsWith('twice'))
      await mishaps.restoreTwice(recipe === 'restore the leader twice');
    else if (isRefusal(recipe)) {
      await new Refusals(this.#disaster, this.#stage).play(recipe);
      // The members get time to start before the operator looks which of them serve.
      await leaveAlone(this.#stage);
      clients.writesOn = () => true;
      await this.#complete(await this.#untilServing());
    } else await this.#strikeAndRecover();
    clients.writesOn = () => true;
    await untilHealthy(this.#stage);
    books.mayBootstrap.clear();
    site.note('the cluster is healthy');
  }

  async #strikeAndRecover(): Promise<void> {
    const { clients } = this.#stage;
    if (this.#disaster.recipe.startsWith('test restore')) await this.#forgetTestRestore();
    else await this.#strike();
    await leaveAlone(this.#stage);
    if (this.#disaster.twist === 'copied before it grew') await this.#returnForgotten();
    const serving = await this.#recover();
    await this.#returnLate(serving);
    await this.#untilRivalsAreReported();
    await this.#reboot(serving);
    await this.#stopUnwanted();
    clients.writesOn = () => true;
    await this.#complete(serving);
  }

  #with(disk: Fate['disk'] | 'any', machine: Fate['machine'] | 'any'): SimMachine[] {
    return this.#stage.site.machines.filter((_, at) => {
      const fate = this.#disaster.fates[at] as Fate;
      return [fate.disk, 'any'].includes(disk) && [fate.machine, 'any'].includes(machine);
    });
  }

  /** The older disks, of which each lacks some writes. */
  async #copyDisks(): Promise<Map<SimMachine, SimDisk>> {
    const { site, books, loneDisk } = this.#stage;
    const isStaggered = this.#disaster.twist === 'copied in turn';
    const copies = new Map<SimMachine, SimDisk>();
    for (const machine of this.#with('older', 'any')) {
      if (isStaggered && copies.size > 0) await untilHealthy(this.#stage);
      // The last writes may not be on each disk yet.
      const keys = [...books.keysAt(machine)].filter((key) =>
        site.machines.every((each) => hasKey(each, key)),
      );
      copies.set(machine, loneDisk ?? books.copyDisk(machine, { olderKeys: new Set(keys) }));
    }
    site.hasOlderCopy ||= copies.size > 0;
    if (copies.size > 0) await untilHealthy(this.#stage);
    return copies;
  }

  async #strike(): Promise<void> {
    const { site, clients } = this.#stage;
    const { absence, lateMs } = this.#disaster;
    const copies = await this.#copyDisks();
    // A write that a pause interrupts is committed later, and nobody could say when it counts.
    while (absence === 'paused' && clients.writesUnderWay > 0) await site.scheduler.sleep(1);
    limitWrites(this.#disaster, this.#stage);
    site.note('the disaster strikes');
    for (const machine of site.machines) {
      if (this.#with('kept', 'up').includes(machine)) continue;
      const isAbsent = this.#with('kept', 'late').includes(machine);
      site.takeAway(machine, isAbsent ? absence : 'off');
      if (this.#with('lost', 'any').includes(machine)) machine.loseDisk();
      machine.disk = copies.get(machine) ?? machine.disk;
    }
    if (this.#with('kept', 'up').length + this.#with('older', 'up').length === 0)
      this.#excuseEmpty(this.#with('lost', 'up'));
    for (const machine of [...this.#with('lost', 'up'), ...this.#with('older', 'up')])
      site.boot(machine);
    if (lateMs !== undefined) await this.#returnSoon(lateMs);
  }

  /** Undecidable: these machines start without data while no member with data runs, and there is no backup. */
  #excuseEmpty(machines: readonly SimMachine[]): void {
    const { site, books } = this.#stage;
    if (site.bucket === undefined) for (const machine of machines) books.mayBootstrap.add(machine);
  }

  async #returnSoon(lateMs: number): Promise<void> {
    const { site, clients } = this.#stage;
    await site.scheduler.sleep(lateMs);
    for (const machine of this.#with('any', 'late')) site.bringBack(machine);
    await site.scheduler.sleep(REBOOT_MS / 2);
    const [founder] = this.#with('lost', 'up');
    for (let count = 0; founder && count < BURST_WRITES; count++) await clients.visit(founder);
  }

  /** The members return that a reverted cluster of one has forgotten. If they have a leader, the operator keeps their data. */
  async #returnForgotten(): Promise<void> {
    const { site, books } = this.#stage;
    for (const machine of this.#with('any', 'late')) site.bringBack(machine);
    await leaveAlone(this.#stage);
    const grown = books.wanted?.original;
    if (books.machinesOf(grown).some(({ server }) => server?.isLeader)) books.wanted = grown;
  }

  /** One machine serves a restore as a cluster of one, beside the others. Then all lose power. */
  async #forgetTestRestore(): Promise<void> {
    const { site, recipes } = this.#stage;
    const machine = this.#with('lost', 'up')[0] as SimMachine;
    limitWrites(this.#disaster, this.#stage);
    await recipes.restoreForTest(machine, this.#disaster.recipe === 'test restore of a copy');
    await leaveAlone(this.#stage);
    site.note('the power fails');
    for (const each of site.machines) site.takeAway(each, 'off');
    for (const each of site.machines) {
      await site.scheduler.sleep(site.dice.below(3000));
      site.boot(each);
    }
  }

  /** Returns a machine that serves the data with which the cluster goes on. */
  async #recover(): Promise<SimMachine> {
    const { site, recipes } = this.#stage;
    const { recipe } = this.#disaster;
    const hasSurvivor = (): boolean => this.#survivors.length > 0;
    if (recipe === 'restore' ? site.reached.length === 0 : recipe === 'go on' && !hasSurvivor())
      await this.#waitForLate();
    if (recipe === 'begin again') await this.#beginAgain();
    else if (recipe !== 'restore' && hasSurvivor()) await this.#goOn();
    else if (site.deployment === 'chart') await this.#deleteAllClaims();
    else if (site.bucket === undefined) await recipes.beginEmpty(site.machines);
    else await recipes.restore(site.bucket);
    return await this.#untilServing();
  }

  async #untilServing(): Promise<SimMachine> {
    const { site, books, clients } = this.#stage;
    let found: SimMachine | undefined;
    await site.insist('nobody serves', async () => {
      for (const machine of books.machinesOf(books.wanted)) {
        const isCandidate = site.reached.includes(machine) && machine.server?.isVoter;
        if (isCandidate && (await clients.visit(machine))) found ??= machine;
      }
      return found !== undefined;
    });
    return found as SimMachine;
  }

  get #survivors(): SimMachine[] {
    const { site, books } = this.#stage;
    return books.machinesOf(books.wanted).filter((machine) => site.reached.includes(machine));
  }

  /** The operator has nothing to work with until the late machines are back, one after the other. */
  async #waitForLate(): Promise<void> {
    const { site } = this.#stage;
    const withData = [...this.#with('kept', 'late'), ...this.#with('older', 'late')];
    const empty = this.#with('lost', 'late');
    if (withData.length === 0) this.#excuseEmpty([...this.#with('lost', 'up'), ...empty]);
    for (const machine of [...withData, ...empty]) {
      site.bringBack(machine);
      await site.scheduler.sleep(500);
    }
    if (withData.length + empty.length > 0) await leaveAlone(this.#stage);
  }

  /** Step 4 of "Two timelines". */
  async #stopUnwanted(): Promise<void> {
    const { site, books, recipes } = this.#stage;
    if (site.deployment === 'chart') return;
    for (const machine of site.reached) {
      const isUnwanted = ![books.wanted, undefined].includes(books.timelineOf(machine));
      if (isUnwanted && !machine.isDisabled) await recipes.stop(machine);
    }
  }

  async #goOn(): Promise<void> {
    await this.#stopUnwanted();
    await this.#stage.recipes.regainQuorum(() => this.#survivors);
  }

  /** Keeps the cluster that the wiped machines have bootstrapped. Under kubeadm, the others join the first. */
  async #beginAgain(): Promise<void> {
    const { site, books, recipes } = this.#stage;
    const wiped = this.#with('lost', 'up');
    const first = wiped.find(({ service }) => service !== undefined);
    if (first === undefined) await recipes.beginEmpty(wiped);
    else books.wanted = books.timelineOf(first);
    await this.#stopUnwanted();
    const at = this.#survivors[0];
    assert.ok(at);
    for (const machine of site.reached)
      if (!this.#survivors.includes(machine)) await recipes.add(machine, at);
  }

  async #deleteAllClaims(): Promise<void> {
    const { site, books, recipes } = this.#stage;
    const before = books.wanted;
    for (const machine of books.machinesOf(before))
      if (!site.reached.includes(machine)) this.#oldVolumes.set(machine, machine.disk);
    await recipes.deleteClaims(site.machines);
    await site.insist('the pods do not begin', () => books.wanted !== before);
  }

  /** The late machines return together, with their old flags and whatever their disks have. */
  async #returnLate(serving: SimMachine): Promise<void> {
    const { site, books } = this.#stage;
    for (const [machine, disk] of this.#oldVolumes) {
      // One at a time, so that the cluster keeps its quorum.
      await this.#complete(serving);
      await site.insist('the pods do not vote', () => site.machines.every(isVoting));
      if (machine === serving) continue;
      site.note(`${machine.name} gets its old volume`);
      machine.kill();
      machine.disk = disk;
      machine.start();
      await leaveAlone(this.#stage);
    }
    const late = this.#with('any', 'late').filter((each) => !site.reached.includes(each));
    // Those that still run meet the new timeline at once, or when it has served for a while.
    if (late.some(({ isAlive }) => isAlive) && site.dice.chance(70)) await leaveAlone(this.#stage);
    const isUnseen = this.#disaster.twist === 'returning unseen';
    if (isUnseen) site.takeAway(serving, 'off');
    for (const machine of late) {
      // Undecidable: its flags name nobody, and the cluster has no reason to dial it.
      const isDialed = serving.server?.cluster.members().some(isAt(machine));
      const isLone = machine.options.initialMembers.length === 1;
      if (isLone && !isDialed && site.bucket === undefined) books.mayBootstrap.add(machine);
      site.bringBack(machine);
    }
    if (late.length > 0) await leaveAlone(this.#stage);
    if (!isUnseen) return;
    site.bringBack(serving);
    await leaveAlone(this.#stage);
  }

  /** Where the wanted timeline and one that lists its machines both go on, `status` on either side says so. */
  async #untilRivalsAreReported(): Promise<void> {
    const { site, books } = this.#stage;
    const reports = (timeline: Timeline | undefined): boolean =>
      books.machinesOf(timeline).some(({ server }) => server?.timelineGuard.others.length);
    const isRival = (timeline: Timeline): boolean =>
      timeline !== books.wanted &&
      timeline.token === books.wanted?.token &&
      books
        .machinesOf(timeline)
        .some((each) => each.server?.isLeader && site.reached.includes(each)) &&
      this.#survivors.some(({ peerUrl }) => timeline.voters.some(({ url }) => url === peerUrl));
    await site.insist('two timelines serve, and one does not report the other', () =>
      books.timelines.filter(isRival).every((rival) => reports(rival) && reports(books.wanted)),
    );
  }

  /** The others must remember what they have learned from it. */
  async #reboot(serving: SimMachine): Promise<void> {
    const { site, clients } = this.#stage;
    const isCalm = site.reached.every((machine) => this.#survivors.includes(machine));
    site.note(`${serving.name} reboots`);
    site.takeAway(serving, 'off');
    await site.scheduler.sleep(isCalm ? site.dice.below(3000) : REBOOT_MS);
    site.boot(serving);
    await site.insist('it does not serve after a reboot', () => clients.visit(serving));
  }

  /** Brings back each machine that does not serve in the cluster, by the first table of the page. */
  async #complete(serving: SimMachine): Promise<void> {
    const { site, books, clients, recipes } = this.#stage;
    for (const machine of site.machines) {
      const isMember = async (): Promise<boolean> =>
        books.timelineOf(machine) === books.wanted && (await clients.visit(machine));
      if (machine === serving || (await isMember())) continue;
      const isRunning = site.reached.includes(machine) && !machine.isDisabled;
      const hasLostData = isRunning && books.timelineOf(machine) === undefined;
      if (site.deployment === 'chart') {
        // A pod helps itself, unless its node is gone or it says that it needs a new volume.
        if (isRunning && (await site.waitFor(isMember, REBOOT_MS))) continue;
        await recipes.deleteClaims([machine]);
      } else if (hasLostData && serving.server?.cluster.members().some(isAt(machine)))
        await recipes.replace(machine, serving);
      else await recipes.add(machine, serving);
    }
  }
}

const isVoting = ({ service, server }: SimMachine): boolean => !!service && !!server?.isVoter;
