import assert from 'node:assert/strict';
import { checks, takeViolation } from '../../../src/base/invariant.js';
import type { Logger } from '../../../src/base/logger.js';
import { RaftInvariantError } from '../../../src/raft/index.js';
import type { ServerOptions } from '../../../src/server/index.js';
import type { InitialMember } from '../../../src/server/options.js';
import { Dice } from '../../support/dice.js';
import { isDefect } from '../invariants.js';
import { SimMachine } from '../member.js';
import { SimNetwork } from '../network.js';
import { Scheduler } from '../scheduler.js';
import { serverOptions } from '../server-options.js';
import { SimWitness } from '../witness.js';
import { SiteBucket } from './bucket.js';
import { type Case, type Deployment, type Disaster, hasWitness } from './cases.js';

/** `RestartSec` of the unit. The kubelet begins with twice that. */
const RESTART_MS = 5000;
const LOOK_MS = 250;
/** For whatever an operator waits for. */
const LONGEST_WAIT_MS = 120_000;
/** A random clock is wrong by an hour to ten years. */
const CLOCK_ERROR_HOURS = [1, 87_600] as const;
const TRUE_UNIX_MS = Date.UTC(2026, 11, 18);

export interface Settings {
  readonly loggerOf: (name: string, time: Pick<Scheduler, 'nowMs'>) => Logger;
  /** Each machine's date is set anew at each of its starts, and at each step. File times follow it. */
  readonly hasRandomClocks?: boolean;
}

export const memberAt = ({ name, peerUrl }: SimMachine): InitialMember => ({
  name,
  peerUrls: [peerUrl],
});

export const lacksEntries = (failure: unknown): boolean =>
  failure instanceof Error && failure.cause instanceof RaftInvariantError;

/** The machines of a deployment with their real flags, under a supervisor that restarts whatever exits. */
export class Site {
  readonly scheduler = new Scheduler();
  readonly dice: Dice;
  readonly deployment: Deployment;
  readonly machines: readonly SimMachine[];
  /** The machine that is added as a learner, and not promoted. */
  readonly learner: SimMachine | undefined;
  readonly bucket: SiteBucket | undefined;
  readonly hasRandomClocks: boolean;
  readonly transcript: string[] = [];
  /** Some disk is an older copy, so its member may find that it lacks what it has acknowledged. */
  hasOlderCopy = false;
  /** The first thing that was wrong. */
  failure: unknown;
  /** Called several times a second. It may throw. */
  onLook: () => void = () => {};
  /** Called when a member logs how it starts. */
  readonly planListeners: ((machine: SimMachine, plan: unknown) => void)[] = [];
  readonly #network: SimNetwork;
  readonly #witness: SimWitness | undefined;
  readonly #away = new Map<SimMachine, Disaster['absence']>();
  readonly #endedMs = new Map<SimMachine, number>();
  readonly #reasons = new Map<SimMachine, unknown>();
  readonly #clockDice: Dice | undefined;

  constructor(played: Case, seed: number, { loggerOf, hasRandomClocks }: Settings) {
    const { deployment, hasBackup, hasLearner, disasters } = played;
    const { scheduler } = this;
    const dice = new Dice(seed);
    this.dice = dice;
    if (hasRandomClocks) this.#clockDice = new Dice(`clocks ${seed}`);
    this.hasRandomClocks = hasRandomClocks === true;
    this.deployment = deployment;
    this.#network = new SimNetwork(dice, scheduler);
    if (hasBackup) {
      this.bucket = new SiteBucket(dice, scheduler, { retentionMs: 7 * 86_400_000 });
      this.bucket.isMember = (life) => this.machines.some((each) => each.process === life);
      this.bucket.isCutOff = (life) =>
        this.machines.some((each) => each.process === life && this.#away.has(each));
    }
    if (hasWitness(deployment)) this.#witness = new SimWitness(dice, scheduler, () => false);
    const world = {
      dice,
      scheduler,
      network: this.#network,
      bucket: this.bucket,
      loadMs: 0,
      witness: this.#witness,
      restoresAtFirst: deployment === 'chart',
      loggerOf: (machine: SimMachine) => this.#overhear(machine, loggerOf(machine.life, scheduler)),
    };
    const members = ['m1', 'm2', 'm3', 'm4']
      .slice(0, disasters[0]?.fates.length)
      .map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));
    const voters = hasLearner ? members.slice(0, -1) : members;
    const common = { ...serverOptions(dice), ...DEFAULTS, ...flagsOf(played) };
    this.machines = members.map((member) => {
      const { name, peerUrls: advertisePeerUrls } = member;
      const urls = { advertisePeerUrls, advertiseClientUrls: [`http://${name}:2379`] };
      const own = {
        ...firstFlags(deployment, member, voters),
        learnerReads: !voters.includes(member),
      };
      return new SimMachine({ name, clockRate: 1, server: { ...common, ...urls, ...own } }, world);
    });
    for (const machine of this.machines) this.#setClock(machine);
    this.learner = this.machines[voters.length];
    checks.areCostlyOn = true;
    takeViolation();
    scheduler.after(0, () => this.#supervise());
  }

  #overhear(machine: SimMachine, logger: Logger): Logger {
    const passOn =
      (level: 'info' | 'warn' | 'error'): Logger['info'] =>
      (message, fields) => {
        if (message === 'start plan') {
          this.#reasons.set(machine, fields?.reason);
          for (const listener of this.planListeners) listener(machine, fields?.plan);
        }
        logger[level](message, fields);
      };
    const overheard: Logger = {
      debug() {},
      info: passOn('info'),
      warn: passOn('warn'),
      error: passOn('error'),
      child: () => overheard,
    };
    return overheard;
  }

  /** What the operator finds at the end of a member's log. */
  adviceAt(machine: SimMachine): string {
    return String(machine.failure ?? this.#reasons.get(machine));
  }

  get isKubeadm(): boolean {
    return this.deployment.startsWith('kubeadm');
  }

  get voters(): SimMachine[] {
    return this.machines.filter((machine) => machine !== this.learner);
  }

  /** The machines that bootstrap the cluster. The others are added. */
  get founders(): SimMachine[] {
    return this.isKubeadm ? this.machines.slice(0, 1) : this.voters;
  }

  /** The machines that the operator can reach. */
  get reached(): SimMachine[] {
    return this.machines.filter((machine) => !this.#away.has(machine));
  }

  /** Whether the supervisors of both run their members, and these can talk. */
  areInTouch(a: SimMachine, b: SimMachine): boolean {
    const place = this.#away.get(a);
    return !a.isDisabled && !b.isDisabled && place === this.#away.get(b) && place !== 'paused';
  }

  /** Ends the case if a check throws. */
  judge(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.failure ??= error;
    }
  }

  #setClock({ clock }: SimMachine): void {
    const dice = this.#clockDice;
    if (dice === undefined) return;
    const errorMs = dice.exponential(CLOCK_ERROR_HOURS) * 3_600_000;
    clock.unixOriginMs = TRUE_UNIX_MS + dice.oneOf([-errorMs, errorMs]);
  }

  /** A step of the story. */
  note(text: string): void {
    for (const machine of this.machines) this.#setClock(machine);
    this.transcript.push(`${this.scheduler.nowMs.toFixed(0)} ${text}`);
  }

  /** Nothing answers at its address, not even with a refusal. */
  takeAway(machine: SimMachine, absence: Disaster['absence']): void {
    // Its member may have started since the last look, and have given another one a reason to stop.
    this.onLook();
    if (absence === 'paused') machine.pause();
    if (absence === 'off') {
      machine.disable();
      machine.losePower();
    }
    this.#away.set(machine, absence);
    this.#wire();
  }

  bringBack(machine: SimMachine): void {
    this.note(`${machine.name} is back`);
    if (this.#away.get(machine) === 'paused') machine.resume();
    this.boot(machine);
  }

  /** The supervisor starts the member, with whatever flags and disk the machine has. */
  boot(machine: SimMachine): void {
    this.#setClock(machine);
    this.connect(machine);
    machine.enable();
  }

  /** The machine can be reached, or a new one in its place. Its member is not started. */
  connect(machine: SimMachine): void {
    this.#away.delete(machine);
    this.#wire();
  }

  #wire(): void {
    this.#network.healAll();
    this.#witness?.cutOff.clear();
    for (const [away, absence] of this.#away) {
      // The connections of a paused process stay open.
      if (absence === 'paused') continue;
      this.#witness?.cutOff.add(away.name);
      for (const other of this.machines) {
        if (absence === 'off' || this.#away.get(other) !== absence)
          this.#network.cut(away.name, other.name);
      }
    }
  }

  #supervise(): void {
    this.#checkDefects();
    this.onLook();
    const { nowMs } = this.scheduler;
    for (const machine of this.machines) {
      if (machine.isAlive || machine.isDisabled) this.#endedMs.delete(machine);
      else if (!this.#endedMs.has(machine)) this.#endedMs.set(machine, nowMs);
      else if (nowMs - (this.#endedMs.get(machine) ?? 0) >= RESTART_MS) {
        this.#endedMs.delete(machine);
        this.#setClock(machine);
        machine.start();
      }
    }
    this.scheduler.after(LOOK_MS, () => this.#supervise());
  }

  /** Throws if a member has ended because it contradicts itself. */
  #checkDefects(): void {
    const violation = takeViolation();
    if (violation !== undefined) throw violation;
    for (const { life, failure } of this.machines) {
      if (isDefect(failure) && !(lacksEntries(failure) && this.hasOlderCopy))
        throw new Error(`${life} has ended: ${String(failure)}`);
    }
  }

  /** Repeats a step for so long at most; whether it has said that it is done. */
  async waitFor(step: () => boolean | Promise<boolean>, longestMs: number): Promise<boolean> {
    const endMs = this.scheduler.nowMs + longestMs;
    while (!(await step())) {
      if (this.scheduler.nowMs >= endMs) return false;
      await this.scheduler.sleep(LOOK_MS);
    }
    return true;
  }

  /** Repeats a step, also after an error, until it says that it is done. */
  async insist(what: string, step: () => boolean | Promise<boolean>): Promise<void> {
    let problem: unknown = '';
    const failed = (error: unknown): false => {
      problem = error;
      return false;
    };
    const attempt = () => Promise.resolve().then(step).catch(failed);
    const isDone = await this.waitFor(attempt, LONGEST_WAIT_MS);
    assert.ok(isDone, `a dead end: ${what}. ${problem}`);
  }

  describe({ life, isAlive, server, failure }: SimMachine): string {
    if (!isAlive) return `${life} does not run: ${failure}`;
    if (server === undefined) return `${life} waits`;
    const { clusterId, term, leaderId, appliedIndex, cluster } = server;
    const ids = `cluster ${clusterId.toString(16)} of ${cluster.memberCount}, leader ${leaderId.toString(16)}`;
    return `${life}: ${ids}, term ${term}, entry ${appliedIndex}`;
  }
}

/** The defaults that bear on starts and elections. Sizes and limits are drawn, as in all simulations. */
const DEFAULTS = {
  listenForCallsMs: 1500,
  electionTicks: 10,
  preVote: true,
  strictReconfigCheck: true,
  scrubIntervalMs: 0,
} as const;

const SHORT_LOG = {
  snapshotCount: 10,
  snapshotCatchupEntries: 1,
  walSegmentBytes: 4096,
  maxWals: 1,
  maxSnapshots: 1,
} as const;

const flagsOf = ({ isAged, hasOwnToken, hasLearner }: Case) => ({
  initialClusterToken: hasOwnToken ? 'production' : 'etcd-cluster',
  // Machines join as learners, beside the one that stays a learner.
  maxLearners: hasLearner ? 2 : 1,
  ...(isAged && SHORT_LOG),
});

function firstFlags(
  deployment: Deployment,
  member: InitialMember,
  all: readonly InitialMember[],
): Pick<ServerOptions, 'initialMembers'> & Partial<ServerOptions> {
  if (deployment.startsWith('unit')) return { initialMembers: all };
  if (deployment === 'chart') return { initialMembers: all, firstMembers: all, autoReplace: true };
  return { initialMembers: [member], initialCorruptCheck: true };
}
