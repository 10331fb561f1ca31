import assert from 'node:assert/strict';
import type { Logger } from '../../src/base/logger.js';
import { listOf } from '../../src/findings/catalog.js';
import { judgeQuorum } from '../../src/findings/quorum.js';
import { DataDirectoryError } from '../../src/server/errors.js';
import type { InitialMember } from '../../src/server/options.js';
import type { GuardedServer } from '../../src/start/index.js';
import { Dice } from '../support/dice.js';
import { Clients } from './clients.js';
import type { Strike } from './disk.js';
import { FollowingCheck } from './following.js';
import { checkClosed, Invariants, isDefect } from './invariants.js';
import { SimMachine, type World } from './member.js';
import { SimNetwork } from './network.js';
import { Operator } from './operator.js';
import { SimBucket } from './recovery/bucket.js';
import { drill, untilReady } from './recovery/drill.js';
import { PASSWORD_FILE, SNAPSHOT, SNAPSHOT_FILE } from './recovery/first-files.js';
import { Ledger } from './recovery/ledger.js';
import { Relocation } from './recovery/relocation.js';
import { Rescuer } from './recovery/rescuer.js';
import { Resizer } from './recovery/resizer.js';
import { Standbys } from './recovery/standbys.js';
import type { Feature, Scenario } from './scenario.js';
import { Scheduler } from './scheduler.js';
import { serverOptions } from './server-options.js';
import { ServiceCheck } from './service.js';
import { Situations } from './situations.js';
import { SimWitness } from './witness.js';

/** In so much virtual time a cluster whose machines all work must be of use again. */
const RECOVERY_MS = 60_000;
/** So much longer may it take if an operator has to come, and to add one member after the other. */
const RESCUE_MS = 60_000;
/** A fault that waits for a write may wait so long, and one that waits for anything else so long. */
const LONGEST_WRITE_WAIT_MS = 1000;
const LONGEST_WAIT_MS = 5000;
/** So often a fault that waits for something else looks whether that has come about. */
const LOOK_INTERVAL_MS = 1;
const LARGEST_SIZE = 5;
const PROGRESS_WRITES = 5;
/** How often a service manager looks after a member that has ended. */
const RESTART_MS = 1000;
/** In a second; busy clusters have a tenth of that. */
const MOST_HAPPENINGS = 30_000;
/** A client's own steps do not count. A member alone answers so fast that they are a third of the limit. */
const CLIENT_HAPPENINGS_PER_OPERATION = 4;
const sum = (counts: number[]): number => counts.reduce((total, count) => total + count, 0);
/**
 * With small limits, work takes a turn for each key. So only the busiest member's turns count, each as a third, and the
 * period is longer. A member that takes turns without a pause still exceeds the rate.
 */
const PACE = {
  usual: { seconds: 1, weigh: sum },
  small: { seconds: 5, weigh: (turns: number[]) => Math.max(0, ...turns) / 3 },
};
/** A member that ends so often although everything works does so for ever. */
const MOST_RESTARTS = 5;
/** How many members have each departure from etcd's Raft. The others behave as an etcd does. */
const DEPARTURE_PERCENT = 80;
type Departure = 'fewerMessages' | 'followerCommits' | 'stampsProposals' | 'appliesAhead';

export interface SimulationOptions {
  readonly seed: number;
  readonly scenario: Scenario;
  readonly loggerOf: (name: string, time: Pick<Scheduler, 'nowMs'>) => Logger;
}

/** A cluster with its clients, in one process and in virtual time. The same seed gives the same runs. */
export class Simulation {
  /** With the members' options as they were drawn. */
  readonly scenario: Scenario;
  readonly dice: Dice;
  readonly scheduler = new Scheduler();
  readonly network: SimNetwork;
  /** Members use it only if the scenario says so. */
  readonly witness: SimWitness;
  readonly clients: Clients;
  readonly situations = new Situations();
  readonly coverage = this.situations.coverage;
  /** What has happened, line by line. */
  readonly transcript: string[] = [];
  readonly #initialMachines: readonly SimMachine[];
  /** Only with `--cluster-size`. */
  readonly resizer: Resizer | undefined;
  readonly relocation: Relocation;
  /** Only runs with features have these. */
  readonly bucket: SimBucket | undefined;
  readonly standbys: readonly SimMachine[];
  readonly rescuer: Rescuer | undefined;
  readonly #ledger: Ledger | undefined;
  readonly #members: readonly SimMachine[];
  /** Comes now and then. */
  readonly #guest: SimMachine;
  #isGuestThere = false;
  /** Nothing goes wrong any more: what a fault had planned for later is left out. */
  areFaultsOver = true;
  readonly #operator: Operator;
  readonly #invariants = new Invariants();
  #service: ServiceCheck | undefined;
  readonly #following: FollowingCheck;
  readonly #createMachine: (
    name: string,
    members: readonly string[],
    isSpare?: boolean,
  ) => SimMachine;
  /** They are called after every happening of a step. */
  readonly #lookouts = new Set<() => void>();
  #spares = 0;
  /** The one that passes, and how much had happened before it. */
  #period = { endMs: 0, happenings: 0 };
  readonly #pace: typeof PACE.usual;

  constructor({ seed, scenario, loggerOf }: SimulationOptions) {
    this.dice = new Dice(seed);
    const hasSmallLimits = Object.keys(scenario.limits ?? {}).length > 0;
    this.#pace = hasSmallLimits ? PACE.small : PACE.usual;
    const { dice, scheduler } = this;
    this.network = new SimNetwork(dice, scheduler);
    // `ServiceCheck` sees to it that members return.
    this.#following = new FollowingCheck(scheduler, this.network.arrivals, {
      checksReturns: false,
    });
    this.witness = new SimWitness(
      dice,
      scheduler,
      (name) =>
        !scenario.hasDisasters &&
        this.machines.some((each) => each.name === name && (each.isInCare || each.isDamaged)),
    );
    const world: World = {
      dice,
      scheduler,
      network: this.network,
      loadMs: scenario.loadMs,
      loggerOf: (machine) =>
        this.situations.listen(machine, () => this.machines, loggerOf(machine.life, scheduler)),
    };
    const length = scenario.firstMembers ? LARGEST_SIZE : scenario.members;
    const names = Array.from({ length }, (_, index) => `m${index + 1}`);
    const firstMembers = names.slice(0, scenario.firstMembers ?? 0).map(memberAt);
    const learnerReads = seed % 2 === 0;
    const replaces = scenario.features?.includes('auto-replace') && { autoReplace: true };
    const listens = scenario.features && seed % 4 >= 2 && { listenForCallsMs: 1500 };
    const server = {
      ...serverOptions(dice),
      learnerReads,
      // An entry of several turns takes longer.
      ...(seed % 3 === 0 && { warningApplyDurationMs: 0.005 }),
      ...replaces,
      ...listens,
      ...scenario.server,
    };
    this.scenario = { ...scenario, server };
    const restoresAtFirst = this.has('initial restore');
    const hasBackup = restoresAtFirst || this.has('backup') || this.has('standby');
    this.bucket = hasBackup ? new SimBucket(dice, scheduler) : undefined;
    const places = {
      witness: scenario.witness && this.witness,
      bucket: this.bucket,
      restoresAtFirst,
      sparesLoneInitialMembers: this.has('grown') && !restoresAtFirst,
    };
    this.#createMachine = (name, members, isSpare = false) => {
      const clockRate = 1 + (dice.below(2001) - 1000) / 1e5;
      const cluster = { initialMembers: members.map(memberAt), advertisePeerUrls: [urlOf(name)] };
      // In a third of the clusters, some machines rather lead than others.
      const leaderPriority = seed % 3 === 1 ? name.charCodeAt(name.length - 1) % 3 : 0;
      const numbered = firstMembers.length > 0 &&
        names.includes(name) && { firstMembers, autoReplace: true };
      const closes = this.has('root password') && { initialRootPasswordFile: PASSWORD_FILE };
      // With dice of its own, so that all else stays as it was.
      const has = (option: Departure, word = ''): boolean =>
        server[option] ?? new Dice(`${seed} ${name}${word}`).chance(DEPARTURE_PERCENT);
      const own = {
        leaderPriority,
        fewerMessages: has('fewerMessages'),
        followerCommits: has('followerCommits', ' commits'),
        stampsProposals: has('stampsProposals', ' stamps'),
        appliesAhead: has('appliesAhead', ' ahead'),
      };
      const options = { ...server, ...cluster, ...numbered, ...closes, ...own };
      const machine = new SimMachine(
        { name, clockRate, server: options },
        isSpare ? world : { ...world, ...places },
      );
      // The files differ, and the members must not.
      if (closes) machine.mounts.set(PASSWORD_FILE, name);
      if (this.has('snapshot file') && !isSpare) machine.mounts.set(SNAPSHOT_FILE, SNAPSHOT);
      return machine;
    };
    const listed = this.has('grown') ? names.slice(0, 1) : names;
    this.#members = names.map((name) => this.#createMachine(name, listed));
    this.resizer = scenario.firstMembers
      ? new Resizer(this.#members, scenario.members, this)
      : undefined;
    this.#initialMachines = this.#members.slice(0, listed.length);
    for (const machine of this.#members.slice(listed.length)) {
      machine.configure({ initialClusterState: 'existing', initialMembers: names.map(memberAt) });
      machine.disable();
    }
    this.#guest = this.#createMachine('guest', names);
    this.relocation = new Relocation([...this.#members, this.#guest], this);
    this.#operator = new Operator(() => this.machines, scheduler);
    for (const machine of this.machines) machine.start();
    this.clients = new Clients(() => this.machines, scenario, dice, scheduler, seed);
    // The checks of the whole history begin with an empty store.
    if (this.has('snapshot file')) this.clients.forgetHistory();
    this.standbys =
      this.bucket && this.has('standby') ? new Standbys(this, this.bucket).machines : [];
    this.#ledger = scenario.features && new Ledger(this);
    this.rescuer = this.#ledger && new Rescuer(this, this.#ledger);
  }

  has(feature: Feature): boolean {
    // A numbered cluster grows in its own way.
    if (feature === 'grown' && this.scenario.firstMembers) return false;
    return this.scenario.features?.includes(feature) === true;
  }

  note(text: string): void {
    this.transcript.push(`${this.scheduler.nowMs.toFixed(3)} ${text}`);
  }

  /** No member runs, and what comes next may lack writes of the past. */
  beginHistory(): void {
    this.#invariants.forgetHistory();
    this.clients.forgetHistory();
  }

  /** Those of the cluster. */
  get machines(): readonly SimMachine[] {
    const members = this.resizer?.machines ?? this.#members;
    return this.#isGuestThere ? [...members, this.#guest] : members;
  }

  /** The members that would found the cluster. */
  get initialMachines(): readonly SimMachine[] {
    return this.resizer?.machines ?? this.#initialMachines;
  }

  /** `--cluster-size` changes, unless an operator is at work already. */
  async resize(dice: Dice): Promise<void> {
    if (!this.#areFineWithout(this.#guest) || !this.rescuer?.isDone) return;
    const size = dice.between(1, LARGEST_SIZE);
    this.note(`the size goes from ${this.machines.length} to ${size}`);
    await this.resizer?.upgrade(size, dice);
  }

  /** All addresses change, unless an operator is at work already. */
  async move(dice: Dice): Promise<void> {
    if (this.#areFineWithout(this.#guest) && this.rescuer?.isDone) await this.relocation.move(dice);
  }

  /** Whether the size or the addresses are changing. */
  get #isChanging(): boolean {
    return this.relocation.isAtWork || this.resizer?.isAtWork === true;
  }

  /** A machine that belongs to no cluster yet. */
  spareMachine(kind = 'spare'): SimMachine {
    const name = `${kind}${++this.#spares}`;
    return this.#createMachine(name, [name], true);
  }

  /** Whether the others can do without this machine's disk: they all have theirs and have served, and no operator is at work. */
  canLose(machine: SimMachine): boolean {
    if (this.machines.length === 2 && !this.#hasStandIn(machine)) return false;
    return this.machines.length > 1 && this.#areFineWithout(machine);
  }

  #hasStandIn(machine: SimMachine): boolean {
    const { record } = this.witness;
    const other = this.machines.find((each) => each !== machine)?.server;
    if (this.scenario.witness !== 'kept' || record === undefined || other === undefined)
      return false;
    return record.epoch === other.cluster.witness?.epoch && record.members.includes(other.memberId);
  }

  #areFineWithout(machine: SimMachine): boolean {
    if (this.#isChanging) return false;
    return this.machines.every(
      (each) => !each.isInCare && (each === machine || (each.hasServed && !each.isDamaged)),
    );
  }

  /** Throws what anybody has found wrong. */
  check(): void {
    this.#invariants.check(this.machines);
    this.#service ??= new ServiceCheck(this.scheduler, this.network);
    this.#service.check(this.machines);
    this.#checkFollowing();
    if (this.has('root password') && !this.rescuer?.mayHaveLostUsers) checkClosed(this.machines);
    this.#checkPace();
    this.clients.check();
    const failure = this.#ledger?.failure ?? this.rescuer?.failure;
    if (failure !== undefined) throw failure;
    for (const standby of this.standbys) if (isDefect(standby.failure)) throw standby.failure;
  }

  #checkFollowing(): void {
    this.#following.check(this.machines, ({ life }, text) => assert.fail(`${life} ${text}`));
  }

  /** Throws if members keep each other busy with nothing. */
  #checkPace(): void {
    const { nowMs, turns } = this.scheduler;
    const ofClients = CLIENT_HAPPENINGS_PER_OPERATION * this.clients.load.operations.length;
    const happenings = this.scheduler.happenings - ofClients;
    const { seconds, weigh } = this.#pace;
    if (nowMs >= this.#period.endMs) {
      this.#period = { endMs: nowMs + seconds * 1000, happenings };
      turns.clear();
    }
    const [count, most] = [happenings - this.#period.happenings, seconds * MOST_HAPPENINGS];
    if (count < most) return;
    const counts = [...turns.values()];
    if (count - sum(counts) + weigh(counts) >= most)
      throw new Error(`too much happens: ${this.describe()}`);
  }

  /** Lets time pass, and then some more if a fault has not come about; throws as soon as something is wrong. */
  async run(durationMs: number, struck: Promise<void> | undefined): Promise<void> {
    this.areFaultsOver = false;
    let isStruck = struck === undefined;
    void struck?.then(() => {
      isStruck = true;
    });
    const endMs = this.scheduler.nowMs + durationMs;
    await this.scheduler.runUntil(
      () => {
        this.check();
        for (const look of this.#lookouts) look();
        return isStruck && this.scheduler.nowMs >= endMs;
      },
      durationMs + (this.scenario.hasDisasters ? RESCUE_MS : LONGEST_WAIT_MS),
    );
  }

  /** Something happens to a machine in the middle of a write, unless faults are over by then. */
  duringWrite(machine: SimMachine, { run, ...when }: Strike): Promise<void> {
    return new Promise((resolve) => {
      this.scheduler.after(LONGEST_WRITE_WAIT_MS, resolve);
      machine.disk.duringWrite({
        ...when,
        run: () => {
          if (!this.areFaultsOver) run();
          resolve();
        },
      });
    });
  }

  /**
   * Something happens so long after a condition has come to hold, unless it takes too long to or faults are over by
   * then.
   */
  async when(condition: () => boolean, delayMs: number, run: () => void): Promise<void> {
    const endMs = this.scheduler.nowMs + LONGEST_WAIT_MS;
    do {
      if (this.scheduler.nowMs >= endMs) return;
      await this.scheduler.sleep(LOOK_INTERVAL_MS);
    } while (!condition());
    await this.scheduler.sleep(delayMs);
    if (!this.areFaultsOver) run();
  }

  /** Resolves right after the happening with which a condition holds, however briefly, or after `longestMs`. */
  asSoonAs(condition: () => boolean, longestMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        this.#lookouts.delete(look);
        resolve();
      };
      const look = (): void => (condition() ? end() : undefined);
      this.#lookouts.add(look);
      this.scheduler.after(longestMs, end);
    });
  }

  /** The machine is lost with its disk, and replaced; not if the cluster would be lost with it. */
  replace(machine: SimMachine): void {
    if (this.canLose(machine)) void this.#operator.replace(machine);
  }

  /** A further machine joins for a while, unless an operator is at work already. */
  invite(dice: Dice): void {
    if (!this.#areFineWithout(this.#guest)) return;
    this.#isGuestThere = true;
    void this.#operator.host(this.#guest, dice).then(() => {
      this.#isGuestThere = false;
    });
  }

  /** As a service manager does, and an operator if the disk is damaged and the member says so. */
  #restart(machine: SimMachine): void {
    const { failure } = machine;
    // With an empty store, the loss of the log and the marker leaves nothing; then the others tell.
    const refusesData =
      failure instanceof DataDirectoryError || /its data is gone/.test(String(failure));
    if (refusesData && machine.disk.isDamaged) this.replace(machine);
    else machine.start();
  }

  /** Everything works again, all that does not run is started, and writes go through before long. */
  async recover(): Promise<void> {
    this.areFaultsOver = true;
    this.network.healAll();
    this.network.endStalls();
    this.witness.heal();
    this.bucket?.heal();
    for (const machine of this.machines) {
      if (!machine.hasWitness || machine.isShortOfMemory) machine.kill();
      machine.isShortOfMemory = false;
      machine.hasWitness = true;
      machine.disk.heal();
      machine.process?.goOn();
    }
    const { load } = this.clients;
    const wanted = load.acknowledgedWrites + PROGRESS_WRITES;
    const restarts = new Map<SimMachine, number>();
    let restartAtMs = 0;
    const isServing = await this.scheduler.runUntil(
      () => {
        this.check();
        // With disasters, members refuse to start until the operator comes; he has them restarted.
        if (!this.scenario.hasDisasters && this.scheduler.nowMs >= restartAtMs) {
          restartAtMs = this.scheduler.nowMs + RESTART_MS;
          for (const machine of this.machines) {
            if (machine.isAlive || machine.isInCare || machine.isDisabled) continue;
            const count = restarts.get(machine) ?? 0;
            assert.ok(count < MOST_RESTARTS, `a member does not start: ${this.describe()}`);
            restarts.set(machine, count + 1);
            this.#restart(machine);
          }
        }
        if (this.rescuer?.isDone === false || this.#isChanging) return false;
        if (this.machines.some(({ isStopping }) => isStopping)) return false;
        const areServing = this.machines.every(
          (each) =>
            each.service && !each.server?.isOutOfService && !each.isInCare && !each.hasDamagedStore,
        );
        const isReady = ({ witness }: GuardedServer): boolean =>
          witness === undefined ||
          witness.status.state === (this.machines.length === 2 ? 'ready' : 'unused');
        return areServing && this.#all(isReady).every(Boolean) && load.acknowledgedWrites >= wanted;
      },
      RECOVERY_MS + (this.scenario.hasDisasters ? RESCUE_MS : 0),
    );
    assert.ok(isServing, `the cluster does not serve: ${this.describe()}`);
  }

  /** All members hold the same, it explains all that clients saw, and nothing is left of them. */
  async finish(): Promise<void> {
    const { leases, backups } = this.clients;
    for (const client of leases) client.stop();
    let isStopped = false;
    void Promise.all([this.clients.stopWriting(), this.#ledger?.stop()]).then(() => {
      isStopped = true;
    });
    await this.#reach(() => isStopped && backups.areDone, 'clients do not end');
    const last = (): number => Math.max(...this.#all(({ store }) => store.revision));
    await this.#reach(
      () =>
        this.#all(({ store }) => store.revision).every((revision) => revision === last()) &&
        new Set(this.#all(({ store }) => store.compactedRevision)).size === 1 &&
        this.clients.haveHeardOf(last()),
      'somebody stays behind',
    );
    this.clients.checkHistory();
    await this.#checkHashes(last());
    await this.#reach(
      () => this.#all(({ lessor }) => lessor.size).every((size) => size === 0),
      'leases do not end',
    );
    await this.#reach(
      () => this.machines.every(({ stagedSnapshots }) => stagedSnapshots.length === 0),
      'a snapshot stays on a disk that nobody installs',
    );
    this.clients.stopReading();
    await this.#reach(() => this.#all(isAtRest).every(Boolean), 'something is left of requests');
    await this.#reach(
      () => this.#all((server) => listOf(judgeQuorum(server).found)).flat().length === 0,
      'a finding about members, quorum or witness stays',
    );
    const compactions = this.#all(({ store }) => store.whenCompactionsDone());
    await this.#complete(Promise.all(compactions), 'a compaction does not end');
    const ledger = this.#ledger;
    if (ledger !== undefined) await this.#complete(untilReady(this, ledger), '/readyz is not ok');
    this.rescuer?.stop();
    const stops = this.machines.map((machine) => machine.stop());
    await this.#complete(Promise.all(stops), 'a member does not stop');
    if (ledger !== undefined) await this.#complete(drill(this, ledger), 'a restore does not end');
  }

  async #complete(work: Promise<unknown>, complaint: string): Promise<void> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    work.then(settled, settled);
    // The work may schedule nothing before its first promises are settled.
    this.scheduler.after(0, () => {});
    await this.#reach(() => isSettled, complaint);
    await work;
  }

  #all<T>(see: (server: GuardedServer) => T): T[] {
    return this.machines.flatMap(({ server }) => (server === undefined ? [] : [see(server)]));
  }

  /** Lets time pass until all is as it should be; throws if that takes too long. */
  async #reach(isDone: () => boolean, complaint: string): Promise<void> {
    const isReached = await this.scheduler.runUntil(() => {
      // These checks measure times, so they must see each change when it happens.
      this.#service?.check(this.machines);
      this.#checkFollowing();
      return isDone();
    }, RECOVERY_MS);
    this.check();
    assert.ok(isReached, `${complaint}: ${this.describe()}`);
  }

  async #checkHashes(revision: number): Promise<void> {
    const hashes: number[] = [];
    for (const { server } of this.machines) {
      // A member that has just compacted at this revision would answer with the hash of that compaction.
      const asked = server?.store.compactedRevision === revision ? 0 : revision;
      void server?.store.hashByRevision(asked).then(({ hash }) => hashes.push(hash));
    }
    await this.#reach(() => hashes.length === this.machines.length, 'hashes take too long');
    assert.equal(new Set(hashes).size, 1, `hashes at revision ${revision}: ${hashes.join()}`);
  }

  describe(): string {
    return this.machines
      .map(({ life, isAlive, server, failure }) => {
        if (!isAlive) return `${life} has ended: ${String(failure)}`;
        if (server === undefined) return `${life} opens its data`;
        const { term, leaderId, committedIndex, appliedIndex, store } = server;
        const raft = `term ${term}, leader ${leaderId.toString(16)}`;
        const witness = server.witness?.status ? `, ${server.witness?.status.reason}` : '';
        return `${life}: ${raft}, ${appliedIndex} of ${committedIndex}, revision ${store.revision}${witness}`;
      })
      .join('; ');
  }
}

const urlOf = (name: string): string => `http://${name}:2380`;
const memberAt = (name: string): InitialMember => ({ name, peerUrls: [urlOf(name)] });

/** Nobody waits for a member, watches anything, or has left something to be written. */
function isAtRest({ store, backend, raft }: GuardedServer): boolean {
  const { total, streams } = store.watcherCounts;
  const { openStreams: lists } = store.readCounts;
  return raft.proposals.waitingCount + total + streams + lists + backend.unflushedBytes === 0;
}
