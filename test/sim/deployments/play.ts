import assert from 'node:assert/strict';
import { layoutOf } from '../../../src/base/layout.js';
import type { SimDisk } from '../disk.js';
import { DATA_DIR, type SimMachine } from '../member.js';
import { type Case, type Disaster, describeCase, type Fate } from './cases.js';
import { isAt, Recipes } from './recipes.js';
import { type LoggerOf, memberAt, Site } from './site.js';
import { hasKey, Writer } from './writer.js';

/** Until the operator comes, and how long a machine that has booted is left to its supervisor. */
const UNATTENDED_MS = [12_000, 20_000] as const;
/** Long enough for two restarts of the others, and an election among them. */
const REBOOT_MS = 13_000;
const LONGEST_MS = 3_600_000;

/**
 * Plays a case. The seed chooses sizes and timing. Returns what is wrong, with the steps that led there;
 * undefined if no member served without acknowledged writes, and each recipe ended in a healthy cluster.
 */
export async function playCase(
  played: Case,
  seed: number,
  loggerOf: LoggerOf,
): Promise<Error | undefined> {
  const site = new Site(played, seed, loggerOf);
  const writer = new Writer(site);
  const recipes = new Recipes(site);
  let isOver = false;
  const story = async (): Promise<void> => {
    recipes.isScripted = true;
    await setUp(site, recipes);
    recipes.isScripted = false;
    for (const disaster of played.disasters)
      await new Emergency(site, writer, recipes, disaster).play();
    isOver = true;
  };
  site.scheduler.after(0, () => {
    story().catch((error: Error) => {
      writer.failure ??= error;
    });
  });
  try {
    await site.scheduler.runUntil(() => {
      if (writer.failure !== undefined) throw writer.failure;
      return isOver;
    }, LONGEST_MS);
    assert.ok(isOver, 'the operator never ends');
    return undefined;
  } catch (cause) {
    const lines = [
      `${describeCase(played)}; seed ${seed}`,
      ...site.transcript,
      site.describe(),
      cause,
    ];
    return new Error(lines.join('\n'), { cause });
  }
}

async function setUp(site: Site, recipes: Recipes): Promise<void> {
  const { machines, deployment } = site;
  const [first, ...others] = machines as [SimMachine, ...SimMachine[]];
  if (site.isKubeadm) for (const machine of others) machine.disable();
  for (const machine of machines) machine.start();
  await site.insist('the first start', () => first.service !== undefined);
  if (site.isKubeadm) for (const machine of others) await recipes.add(machine, first);
  if (deployment !== 'kubeadm upgrade') return;
  for (const machine of machines) {
    machine.configure({ initialClusterState: 'new', initialMembers: [memberAt(machine)] });
    await machine.stop();
    machine.start();
    await site.insist('the upgrade', () => machine.service !== undefined);
  }
}

/** One disaster, and the operator who deals with it. */
class Emergency {
  readonly #site: Site;
  readonly #writer: Writer;
  readonly #recipes: Recipes;
  readonly #disaster: Disaster;
  /** A key that every disk of this cluster has, also an older copy. */
  #firstKey = '';
  /** The machines that may found an empty cluster, since nothing can tell them of theirs. */
  readonly #unaware = new Set<SimMachine>();

  constructor(site: Site, writer: Writer, recipes: Recipes, disaster: Disaster) {
    this.#site = site;
    this.#writer = writer;
    this.#recipes = recipes;
    this.#disaster = disaster;
  }

  async play(): Promise<void> {
    const site = this.#site;
    await this.#untilHealthy();
    await this.#strike();
    await this.#leaveAlone();
    const serving = await this.#recover();
    await this.#bootLate(serving);
    await this.#reboot(serving);
    await this.#complete(serving);
    await this.#untilHealthy();
    this.#writer.isExcused = () => false;
    site.note('the cluster is healthy');
  }

  #with(isWanted: (fate: Fate) => boolean): SimMachine[] {
    return this.#site.machines.filter((_, at) => isWanted(this.#disaster.fates[at] as Fate));
  }

  #leaveAlone(): Promise<void> {
    return this.#site.scheduler.sleep(this.#site.dice.between(...UNATTENDED_MS));
  }

  /** All machines vote in one cluster, acknowledge writes and are ready. The backup has those writes. */
  async #untilHealthy(): Promise<void> {
    const site = this.#site;
    const { machines, bucket } = site;
    const writer = this.#writer;
    for (const machine of machines) {
      await site.insist(`${machine.name} is not healthy`, async () => {
        const voters = machine.server?.cluster.votingMembers().map(({ id }) => id) ?? [];
        const hasAll = machines.every(({ server }) => server && voters.includes(server.memberId));
        if (!hasAll || machine.server?.cluster.memberCount !== machines.length) return false;
        return (await writer.write(machine)) && (await machine.askReady()) !== undefined;
      });
    }
    const { key = '' } = writer.owed.at(-1) ?? {};
    await site.insist('the last write does not get everywhere', () => {
      return (
        machines.every((machine) => hasKey(machine, key)) && (bucket?.savedKeys().has(key) ?? true)
      );
    });
    this.#firstKey ||= key;
  }

  async #strike(): Promise<void> {
    const site = this.#site;
    const writer = this.#writer;
    const older = this.#with(({ disk }) => disk === 'older');
    const copies = new Map<SimMachine, SimDisk>(older.map((each) => [each, each.disk.copy()]));
    const inCopies = writer.owed.filter(({ key }) =>
      site.machines.every((each) => hasKey(each, key)),
    );
    site.hasOlderCopy ||= older.length > 0;
    await this.#untilHealthy();
    site.note('the disaster strikes');
    for (const machine of this.#with(({ disk, machine }) => disk !== 'kept' || machine !== 'up')) {
      site.switchOff(machine);
      if (this.#with(({ disk }) => disk === 'lost').includes(machine)) machine.loseDisk();
      machine.disk = copies.get(machine) ?? machine.disk;
    }
    const up = (disk: Fate['disk']) =>
      this.#with((fate) => fate.machine === 'up' && fate.disk === disk);
    // Undecidable: a quorum of older copies, while all who have more are silent.
    if (up('kept').length === 0 && 2 * up('older').length > site.machines.length) {
      writer.keepOnly(({ key }) => inCopies.some((write) => write.key === key));
    }
    // Undecidable: no member with data runs, and there is no backup. With one, only initial members of its
    // whole cluster begin empty, which is how people begin anew.
    if (up('kept').length + up('older').length === 0) {
      const areAllEmpty = up('lost').length === site.machines.length;
      const beginsAnew = areAllEmpty && ['unit', 'kubeadm init'].includes(site.deployment);
      if (site.bucket === undefined || beginsAnew)
        for (const each of up('lost')) this.#unaware.add(each);
    }
    writer.isExcused = (machine) => this.#unaware.has(machine) && !this.#hasData(machine);
    if (site.deployment === 'chart' && up('lost').length === site.machines.length)
      this.#acceptBackup();
    for (const machine of [...up('lost'), ...up('older')]) site.boot(machine);
  }

  #hasData(machine: SimMachine): boolean {
    return hasKey(machine, this.#firstKey);
  }

  #acceptBackup(): void {
    const saved = this.#site.bucket?.savedKeys();
    this.#writer.keepOnly(({ key }) => saved?.has(key) === true);
  }

  /** Returns a machine that serves the data with which the cluster goes on. */
  async #recover(): Promise<SimMachine> {
    const site = this.#site;
    const wantsRestore = this.#disaster.recipe === 'restore';
    const hasSurvivor = (): boolean => site.running.some((machine) => this.#hasData(machine));
    if (wantsRestore ? site.running.length === 0 : !hasSurvivor()) await this.#waitForLate();
    let serving: readonly SimMachine[];
    if (!wantsRestore && hasSurvivor()) serving = await this.#goOn();
    else if (site.bucket === undefined) serving = await this.#beginEmpty();
    else serving = await this.#restore();
    let found: SimMachine | undefined;
    await site.insist('nobody serves', async () => {
      for (const machine of serving) if (await this.#writer.write(machine)) found ??= machine;
      return found !== undefined;
    });
    return found as SimMachine;
  }

  /** He has nothing to work with until the late machines are back, one after the other. */
  async #waitForLate(): Promise<void> {
    const site = this.#site;
    const late = (disk: Fate['disk']) =>
      this.#with((fate) => fate.machine === 'late' && fate.disk === disk);
    const hasNoData = late('kept').length + late('older').length === 0;
    const areAllEmpty =
      this.#with(({ disk, machine }) => disk === 'lost' && machine !== 'gone').length ===
      site.machines.length;
    if (areAllEmpty && site.deployment === 'chart') this.#acceptBackup();
    // The same two undecidable cases as at the disaster.
    if (late('kept').length === 0)
      this.#writer.keepOnly(({ key }) => hasNoData || key === this.#firstKey);
    if (
      hasNoData &&
      (site.bucket === undefined || (areAllEmpty && site.deployment !== 'kubeadm upgrade'))
    )
      for (const each of this.#with(({ disk }) => disk === 'lost')) this.#unaware.add(each);
    for (const machine of [...late('kept'), ...late('older'), ...late('lost')]) {
      site.note(`${machine.name} is back`);
      site.boot(machine);
      await site.scheduler.sleep(500);
    }
    await this.#leaveAlone();
  }

  /** As `status --cluster` says: nothing to force beside a leader, or else the newest log. */
  async #goOn(): Promise<readonly SimMachine[]> {
    const survivors = this.#site.running.filter((machine) => this.#hasData(machine));
    if (survivors.some(({ server }) => server?.leaderId)) return survivors;
    const ends = survivors.flatMap((machine) =>
      machine.server ? { machine, ...machine.server.logEnd } : [],
    );
    const [best] = ends.sort((a, b) => b.term - a.term || b.index - a.index);
    assert.ok(best);
    this.#writer.keepOnly(({ term, index }) => term <= best.term && index <= best.index);
    await this.#recipes.force(best.machine, best.occasion);
    return [best.machine];
  }

  async #beginEmpty(): Promise<readonly SimMachine[]> {
    for (const machine of this.#site.machines) machine.disable();
    this.#writer.keepOnly(() => false);
    const initialMachines = await this.#recipes.beginEmpty();
    await this.#site.insist('nobody begins', () =>
      this.#writer.write(initialMachines[0] as SimMachine),
    );
    this.#firstKey = this.#writer.owed[0]?.key ?? '';
    return initialMachines;
  }

  async #restore(): Promise<readonly SimMachine[]> {
    const site = this.#site;
    const { bucket } = site;
    assert.ok(bucket);
    if (site.deployment === 'chart') {
      // A volume that cannot be reached now turns up again later.
      for (const machine of site.machines) {
        const isAway = !site.running.includes(machine) && machine.hasServed;
        if (isAway) this.#oldVolumes.set(machine, machine.disk);
        machine.disable();
      }
      this.#acceptBackup();
      await this.#recipes.deleteClaims(site.machines);
      return site.machines;
    }
    if (site.running.length === 0) for (const machine of site.machines) site.boot(machine);
    // Old members that a reboot has started serve until the restored ones do.
    let saved = new Set<string>();
    const old = new Set(site.machines.map(({ server }) => server?.cluster.restoredRevision ?? 0));
    this.#writer.onServing = ({ server }) => {
      const revision = server?.cluster.restoredRevision ?? 0;
      if (saved.size === 0 || old.has(revision) || revision < Math.max(...old)) return;
      this.#writer.keepOnly(({ key }) => saved.has(key));
      this.#writer.onServing = () => {};
    };
    return await this.#recipes.restore(bucket, () => {
      saved = bucket.savedKeys();
    });
  }

  readonly #oldVolumes = new Map<SimMachine, SimDisk>();

  /** The late machines boot together, with their old flags and whatever their disks have. */
  async #bootLate(serving: SimMachine): Promise<void> {
    const site = this.#site;
    for (const [machine, disk] of this.#oldVolumes) {
      // One at a time, so that the cluster keeps its quorum.
      await this.#untilHealthy();
      site.note(`${machine.name} gets its old volume`);
      machine.kill();
      machine.disk = disk;
      machine.start();
      await this.#leaveAlone();
    }
    const late = this.#with(({ machine }) => machine === 'late').filter(
      (each) => !site.running.includes(each),
    );
    for (const machine of late) {
      // Undecidable: its flags name nobody, and the cluster has no reason to dial it.
      const isDialed = serving.server?.cluster.members().some(isAt(machine));
      const isLone = machine.options.initialMembers.length === 1;
      if (isLone && !isDialed && site.bucket === undefined) this.#unaware.add(machine);
      site.note(`${machine.name} is back`);
      site.boot(machine);
    }
    if (late.length > 0) await this.#leaveAlone();
  }

  /** The others must remember what they have learned from it. */
  async #reboot(serving: SimMachine): Promise<void> {
    const site = this.#site;
    site.note(`${serving.name} reboots`);
    site.switchOff(serving);
    await site.scheduler.sleep(REBOOT_MS);
    site.boot(serving);
    await site.insist('it does not serve after a reboot', () => this.#writer.write(serving));
  }

  /** Brings back each machine that does not serve in the cluster. */
  async #complete(serving: SimMachine): Promise<void> {
    const site = this.#site;
    for (const machine of site.machines) {
      if (machine === serving || (await this.#writer.write(machine))) continue;
      const hasLog = machine.disk.find(layoutOf(DATA_DIR).walDirectory) !== undefined;
      const isUp = site.running.includes(machine) && !machine.isDisabled;
      const { initialClusterState, initialMembers } = machine.options;
      const hasOldList =
        initialClusterState === 'existing' && initialMembers.length !== site.machines.length;
      const isListed = serving.server?.cluster.members().some(isAt(machine));
      const isWhole = serving.server?.cluster.memberCount === site.machines.length;
      if (site.deployment === 'chart') await this.#rejoinPod(machine);
      else if (isUp && !hasLog && isListed && isWhole && !hasOldList)
        await this.#recipes.replace(machine, serving);
      else await this.#recipes.add(machine, serving);
    }
  }

  /** A pod helps itself, unless its node is gone or it says that it needs a new volume. */
  async #rejoinPod(machine: SimMachine): Promise<void> {
    await this.#leaveAlone();
    if (machine.service === undefined) await this.#recipes.deleteClaims([machine]);
  }
}
