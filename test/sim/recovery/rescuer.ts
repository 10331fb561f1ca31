import { withOriginalUrls } from '../../../src/base/new-addresses.js';
import { DataDirectoryError, REMOVED_TEXT } from '../../../src/server/errors.js';
import { FIRST_REVISION } from '../../support/workload/revisions.js';
import type { SimDisk } from '../disk.js';
import { isDefect } from '../invariants.js';
import type { LogEnd, SimMachine } from '../member.js';
import type { Simulation } from '../simulation.js';
import type { SimBucket } from './bucket.js';
import { Promotion, Restore, restoreFile, type SalvagedFile, salvage } from './commands.js';
import { Growth } from './growth.js';
import type { Ledger } from './ledger.js';

const LOOK_MS = 200;
const RESTART_MS = 1000;
/** How long a cluster is out of service until he acts. */
const LATE_MS = [1000, 15_000] as const;

/** Another disaster has come, so he looks at everything anew. */
class Overtaken extends Error {}

/**
 * The operator of docs/emergencies.md. He comes late, and leaves flags in place.
 *
 * - While a quorum answers, he replaces the machines that do not replace themselves.
 * - If half of the machines are lost or cannot repair themselves, and no quorum answers, he forces the best survivor.
 * - Without a survivor, he salvages a damaged member, promotes the standbys or restores the backup.
 *
 * He does the last two once for each disaster, so a recovery that does not work fails the run.
 */
export class Rescuer {
  failure: unknown;
  /** He has restored a salvaged file that came with a warning of this. */
  mayHaveLostUsers = false;
  readonly #simulation: Simulation;
  readonly #ledger: Ledger;
  readonly #growth: Growth;
  #doing = '';
  #disasters = 0;
  /** The last disaster that he has acted on. */
  #handled = 0;
  #struckMs = 0;
  #lateMs = 0;
  #isRescuing = false;
  #isStopped = false;
  /** All disks were lost, and the members' flags must bring the cluster back. */
  #expectsSelfHelp = false;

  constructor(simulation: Simulation, ledger: Ledger) {
    this.#simulation = simulation;
    this.#ledger = ledger;
    this.#growth = new Growth(simulation);
    for (const machine of simulation.machines) if (machine.isDisabled) this.#growth.miss(machine);
    this.#watch().catch((error: unknown) => {
      this.failure = error;
    });
    if (simulation.scenario.hasDisasters) void this.#restartFailed();
  }

  get isDone(): boolean {
    return this.#growth.missing.size === 0 && !this.#isRescuing && !this.#ledger.isSuspended;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Something was lost or damaged, without regard to the quorum. */
  alert(): void {
    const { scheduler, dice } = this.#simulation;
    this.#disasters++;
    this.#struckMs = scheduler.nowMs;
    this.#lateMs = dice.between(...LATE_MS);
    this.#expectsSelfHelp = false;
  }

  /** The machines lose their disks. Those that may be started without data keep their flags. */
  loseDisks(chosen: readonly SimMachine[]): void {
    const { machines } = this.#simulation;
    const served = machines.filter(({ hasServed }) => hasServed);
    // A member that has never served is no survivor.
    const takesLast = served.length > 0 && served.every((each) => chosen.includes(each));
    const lost = takesLast ? machines : chosen;
    const isNamed = this.#simulation.bucket
      ? this.#isSavedSince(this.#growth.wholeSinceMs)
      : this.#witnessNamesAll();
    this.alert();
    for (const machine of lost) {
      machine.loseDisk();
      this.#growth.miss(machine);
    }
    if (lost.length === machines.length) this.#lostAll();
    else {
      for (const machine of this.#growth.missing.keys()) {
        if (!machine.hasServed && this.#wouldFound(machine, isNamed)) machine.disable();
      }
    }
  }

  #lostAll(): void {
    const { machines, bucket, resizer, relocation } = this.#simulation;
    const restores = this.#simulation.has('initial restore');
    // Until the backup knows who has left or moved, the members rightly wait for those.
    const isChangeSaved = [resizer?.endedMs, relocation.endedMs].every(
      (endedMs) => endedMs === undefined || this.#isSavedSince(endedMs),
    );
    this.#acceptBackup();
    // Members must not go back to their snapshot file while the backup has more.
    const beginsEmpty = !restores && !this.#simulation.has('snapshot file');
    this.#ledger.isSuspended = bucket?.hasFullBackup === true && beginsEmpty;
    this.#expectsSelfHelp =
      restores &&
      isChangeSaved &&
      machines.every(
        ({ isDisabled, options }) => !isDisabled && options.initialClusterState === 'new',
      );
  }

  #isSavedSince(sinceMs: number): boolean {
    const saved = this.#simulation.bucket?.savedKeys();
    return this.#ledger.owed.some(({ key, sentMs }) => sentMs > sinceMs && saved?.has(key));
  }

  #witnessNamesAll(): boolean {
    const { machines, witness } = this.#simulation;
    const areReady = machines.every(({ server }) => server?.witness?.status.state === 'ready');
    return areReady && witness.record?.members.length === 2 && witness.callsUnderWay === 0;
  }

  /** The two cases in which docs/cluster.md warns that members without data found an empty cluster. */
  #wouldFound({ options }: SimMachine, isNamed: boolean): boolean {
    const { initialClusterState, initialMembers, autoReplace } = options;
    if (initialClusterState === 'existing') return false;
    if (initialMembers.length === 1) return !isNamed;
    if (autoReplace === true || this.#simulation.has('initial restore')) return false;
    const blank = this.#simulation.machines.filter(({ hasServed }) => !hasServed);
    return 2 * blank.length > initialMembers.length;
  }

  /** As a service manager does. */
  async #restartFailed(): Promise<void> {
    for (;;) {
      await this.#simulation.scheduler.sleep(RESTART_MS);
      if (this.#isStopped) return;
      const { machines, areFaultsOver } = this.#simulation;
      for (const machine of machines) {
        if (!machine.isInCare && (areFaultsOver || machine.failure !== undefined)) machine.start();
      }
    }
  }

  async #watch(): Promise<void> {
    const { scheduler, scenario } = this.#simulation;
    while (scenario.hasDisasters || !this.isDone) {
      await scheduler.sleep(LOOK_MS);
      if (this.#isStopped) return;
      if (this.#simulation.resizer?.isAtWork) continue;
      const { machines } = this.#simulation;
      for (const each of machines) {
        if (each.isReplacingItself && !this.#growth.missing.has(each)) this.#growth.miss(each);
      }
      if (this.isDone && machines.every(({ service }) => service)) continue;
      if (scheduler.nowMs < this.#struckMs + this.#lateMs) continue;
      const isGivenUp = this.#isRescuing || this.#ledger.isSuspended;
      if (!isGivenUp && (await this.#growth.advance())) this.#setAsideRefused();
      else if (isGivenUp || this.#isQuorumLost()) {
        await this.#rescue().catch((error: unknown) => {
          if (!(error instanceof Overtaken)) throw error;
        });
      }
    }
  }

  /** As the refusal advises. */
  #setAsideRefused(): void {
    const refusing = this.#simulation.machines.filter(refusesData);
    if (refusing.length > 0) this.loseDisks(refusing);
  }

  #isQuorumLost(): boolean {
    const { machines, scheduler } = this.#simulation;
    const { missing, answeredMs } = this.#growth;
    if (this.#handled === this.#disasters) return false;
    if (scheduler.nowMs < Math.max(answeredMs, this.#struckMs) + this.#lateMs) return false;
    const cannotRestore = ({ failure }: SimMachine) => /--initial-restore/.test(String(failure));
    if (this.#expectsSelfHelp && !machines.some(cannotRestore)) return false;
    const isStuck = (each: SimMachine): boolean =>
      refusesData(each) || (each.isDamaged && each.asksForHelp);
    const sound = machines.filter((each) => each.hasServed && !missing.has(each) && !isStuck(each));
    return 2 * sound.length <= machines.length;
  }

  async #rescue(): Promise<void> {
    const { machines, bucket } = this.#simulation;
    this.#isRescuing = true;
    this.#note('stops all members');
    this.#handled = this.#disasters;
    for (const machine of machines) machine.disable();
    await this.#until(() => machines.every(({ isInCare }) => !isInCare));
    const best = this.#ledger.isSuspended ? undefined : await this.#findSurvivor();
    // The backup has all of its writes and more, and would take it for an unrelated cluster.
    const survivor = best && bucket?.beginsAfter(best.index) ? undefined : best;
    const salvaged = best || this.#ledger.isSuspended ? undefined : await this.#salvage();
    const setAside = new Map(machines.map((machine) => [machine, machine.disk]));
    for (const machine of machines) {
      if (machine === survivor?.machine) continue;
      machine.loseDisk();
      this.#growth.miss(machine);
    }
    await (survivor === undefined
      ? this.#beginAnew(salvaged, setAside)
      : this.#force(survivor.machine, survivor));
    this.#isRescuing = false;
  }

  /** Starts each one, to read where its log ends. */
  async #findSurvivor(): Promise<(LogEnd & { machine: SimMachine }) | undefined> {
    const found: (LogEnd & { machine: SimMachine })[] = [];
    for (const machine of this.#simulation.machines) {
      if (!machine.hasServed || machine.hasDamagedStore) continue;
      this.#note(`looks at ${machine.name}`);
      machine.waitsToMove = false;
      machine.enable();
      const isOver = () =>
        machine.waitsToMove ||
        machine.server !== undefined ||
        refusesData(machine) ||
        String(machine.failure).includes(REMOVED_TEXT) ||
        machine.hasDamagedStore;
      await this.#until(isOver, 1);
      const { server, logEnd } = machine;
      const isMember = machine.waitsToMove || server?.cluster.isRemoved(server.memberId) === false;
      if (isMember && logEnd !== undefined) found.push({ machine, ...logEnd });
      machine.disable();
    }
    return found.sort((a, b) => b.term - a.term || b.index - a.index)[0];
  }

  /** If there is a backup, he may prefer that. */
  async #salvage(): Promise<SalvagedFile | undefined> {
    const { machines, bucket, dice } = this.#simulation;
    const machine = dice.pick(machines.filter(({ hasServed }) => hasServed));
    if (machine === undefined || (bucket?.hasFullBackup && dice.chance(50))) return undefined;
    const salvaged = await this.#insist(`salvages ${machine.name}`, () => salvage(machine));
    if (salvaged === undefined || salvaged.revision <= FIRST_REVISION) return undefined;
    const { isExact, revision, notes } = salvaged;
    this.#note(`has revision ${revision}: ${notes.join('; ')}`);
    // A torn write puts the end of the WAL in doubt too, and that alone excuses no loss.
    const warnings = notes.filter((note) => !note.includes('WAL cannot be verified'));
    const said = warnings.join();
    const doubtsSettings =
      warnings.length === notes.length ||
      /--skip-gaps|writes after revision|without their metadata|missing or outdated/.test(said);
    this.mayHaveLostUsers ||= doubtsSettings && /authentication may be off/.test(said);
    const hasAll = machines.length === 1 && !/may be missing|--skip-gaps/.test(said);
    this.#ledger.keepOnly((receipt) => hasAll || (isExact && receipt.revision <= revision));
    this.#simulation.beginHistory();
    return salvaged;
  }

  async #force(survivor: SimMachine, end: LogEnd): Promise<void> {
    const { machines } = this.#simulation;
    this.#ledger.keepOnly(({ term, index }) => term <= end.term && index <= end.index);
    this.#simulation.beginHistory();
    this.#growth.missing.delete(survivor);
    const startOthers = (): void => {
      for (const machine of machines) if (!this.#wouldFound(machine, false)) machine.enable();
    };
    if (this.#simulation.dice.chance(50)) {
      this.#note(`starts all with --force-new-cluster-once=${end.occasion}`);
      for (const machine of machines) machine.configure({ forceNewClusterOnce: end.occasion });
      survivor.enable();
      startOthers();
      return await this.#until(() => survivor.service !== undefined);
    }
    this.#note(`starts ${survivor.name} with --force-new-cluster`);
    survivor.configure({ forceNewCluster: true });
    survivor.enable();
    try {
      await this.#until(() => survivor.service !== undefined || survivor.asksForHelp);
      if (survivor.service === undefined) {
        // It has run with the flag before, and takes it for a leftover. It prints this way on.
        survivor.configure({ forceNewClusterOnce: end.occasion });
        survivor.disable();
        survivor.enable();
        await this.#until(() => survivor.service !== undefined);
      }
    } finally {
      // Its process keeps the flag.
      survivor.configure({ forceNewCluster: false });
    }
    startOthers();
  }

  /** The initial members get their first flags again, so the cluster has the same id. */
  async #beginAnew(
    salvaged: SalvagedFile | undefined,
    setAside: ReadonlyMap<SimMachine, SimDisk>,
  ): Promise<void> {
    const { initialMachines, bucket, witness } = this.#simulation;
    if (salvaged === undefined) this.#acceptBackup();
    this.#ledger.isSuspended = false;
    const initialMembers = initialMachines.map(({ name, firstPeerUrl }) => ({
      name,
      peerUrls: [firstPeerUrl],
    }));
    for (const each of initialMachines)
      each.configure({ initialClusterState: 'new', initialMembers });
    if (salvaged !== undefined) {
      for (const each of initialMachines) {
        await this.#insist(`restores ${each.name}`, () => restoreFile(each, salvaged.file));
        copyLineage(setAside.get(each), each.disk);
      }
    } else if (bucket?.hasFullBackup !== true) {
      this.#note('founds an empty cluster');
      bucket?.empty();
      witness.empty();
    } else if (!(await this.#promote(bucket))) {
      const restore = new Restore(bucket);
      for (const each of initialMachines)
        await this.#insist(`restores ${each.name}`, () => restore.run(each));
    }
    for (const machine of initialMachines) {
      // What a command has said is done is durable.
      machine.losePower();
      this.#growth.missing.delete(machine);
      machine.enable();
    }
  }

  /** The standbys take the initial members' addresses, and new ones are set up. */
  async #promote(bucket: SimBucket): Promise<boolean> {
    const { initialMachines, standbys } = this.#simulation;
    if (standbys.length < initialMachines.length) return false;
    const promotion = new Promotion(bucket);
    const pairs = initialMachines.map((replaced, at) => ({
      replaced,
      standby: standbys[at] as SimMachine,
    }));
    const disks = [];
    try {
      for (const { standby, replaced } of pairs) {
        const promote = (): Promise<boolean> =>
          promotion.run(standby, withOriginalUrls(replaced.options));
        if (!(await this.#insist(`promotes ${standby.name}`, promote))) return false;
        disks.push({ replaced, disk: standby.disk });
        standby.loseDisk();
      }
    } finally {
      for (const standby of standbys) standby.loseDisk();
    }
    for (const { replaced, disk } of disks) replaced.disk = disk;
    return true;
  }

  #acceptBackup(): void {
    const saved = this.#simulation.bucket?.savedKeys();
    this.#ledger.keepOnly(({ key }) => saved?.has(key) === true);
    this.#simulation.beginHistory();
  }

  async #insist<Result>(what: string, attempt: () => Promise<Result>): Promise<Result> {
    this.#note(what);
    for (;;) {
      try {
        const result = await attempt();
        await this.#pause(0);
        return result;
      } catch (error) {
        if (error instanceof Overtaken || isDefect(error)) throw error;
        this.#note(`${what} again, after ${String(error)}`);
      }
      await this.#pause(RESTART_MS);
    }
  }

  async #until(isReached: () => boolean, firstMs = LOOK_MS): Promise<void> {
    for (let pauseMs = firstMs; !isReached(); pauseMs = Math.min(pauseMs + 1, LOOK_MS)) {
      await this.#pause(pauseMs);
    }
  }

  async #pause(durationMs: number): Promise<void> {
    await this.#simulation.scheduler.sleep(durationMs);
    if (this.#handled !== this.#disasters) throw new Overtaken();
  }

  #note(doing: string): void {
    if (doing !== this.#doing) this.#simulation.note(`the operator ${doing}`);
    this.#doing = doing;
  }
}

/** The end of the printed salvage. */
function copyLineage(from: SimDisk | undefined, to: SimDisk): void {
  const file = from?.find('/data/member/descent');
  if (file) to.directory('/data/member').change((entries) => entries.set('descent', file));
}

const refusesData = (machine: SimMachine): boolean =>
  machine.failure instanceof DataDirectoryError && machine.isDamaged;
