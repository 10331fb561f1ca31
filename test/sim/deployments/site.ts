import assert from 'node:assert/strict';
import { checks, takeViolation } from '../../../src/base/invariant.js';
import type { Logger } from '../../../src/base/logger.js';
import { RaftInvariantError } from '../../../src/raft/index.js';
import type { InitialMember, ServerOptions } from '../../../src/server/index.js';
import { Dice } from '../../support/dice.js';
import { isDefect } from '../invariants.js';
import { SimMachine } from '../member.js';
import { SimNetwork } from '../network.js';
import { SimBucket } from '../recovery/bucket.js';
import { Scheduler } from '../scheduler.js';
import { serverOptions } from '../server-options.js';
import { type Case, type Deployment, sizeOf } from './cases.js';

/** `RestartSec` of the unit. The kubelet begins with twice that. */
const RESTART_MS = 5000;
const LOOK_MS = 250;
/** For whatever an operator waits for. */
const LONGEST_WAIT_MS = 120_000;

export type LoggerOf = (name: string, time: Pick<Scheduler, 'nowMs'>) => Logger;

export const memberAt = ({ name, peerUrl }: SimMachine): InitialMember => ({
  name,
  peerUrls: [peerUrl],
});

/** The machines of a deployment with their real flags, under a supervisor that restarts whatever exits. */
export class Site {
  readonly scheduler = new Scheduler();
  readonly dice: Dice;
  readonly deployment: Deployment;
  readonly machines: readonly SimMachine[];
  readonly bucket: SimBucket | undefined;
  readonly transcript: string[] = [];
  /** Some disk is an older copy, so its member may find that it lacks what it has acknowledged. */
  hasOlderCopy = false;
  readonly #network: SimNetwork;
  readonly #off = new Set<SimMachine>();
  readonly #endedMs = new Map<SimMachine, number>();

  constructor({ deployment, hasBackup }: Case, seed: number, loggerOf: LoggerOf) {
    const { scheduler } = this;
    const dice = new Dice(seed);
    this.dice = dice;
    this.deployment = deployment;
    this.#network = new SimNetwork(dice, scheduler);
    this.bucket = hasBackup
      ? new SimBucket(dice, scheduler, { retentionMs: 7 * 86_400_000 })
      : undefined;
    const world = {
      ...{ dice, scheduler, network: this.#network, bucket: this.bucket, loadMs: 0 },
      restoresAtFirst: deployment === 'chart',
      loggerOf: (machine: SimMachine) => loggerOf(machine.life, scheduler),
    };
    const members = ['m1', 'm2', 'm3']
      .slice(0, sizeOf(deployment))
      .map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));
    const common = { ...serverOptions(dice), ...DEFAULTS };
    this.machines = members.map((member) => {
      const { name, peerUrls: advertisePeerUrls } = member;
      const urls = { advertisePeerUrls, advertiseClientUrls: [`http://${name}:2379`] };
      const server = { ...common, ...urls, ...firstFlags(deployment, member, members) };
      return new SimMachine({ name, clockRate: 1, server }, world);
    });
    checks.areCostlyOn = true;
    takeViolation();
    this.#supervise();
  }

  get isKubeadm(): boolean {
    return this.deployment.startsWith('kubeadm');
  }

  /** The machines that have power. */
  get running(): SimMachine[] {
    return this.machines.filter((machine) => !this.#off.has(machine));
  }

  note(text: string): void {
    this.transcript.push(`${this.scheduler.nowMs.toFixed(0)} ${text}`);
  }

  /** Nothing answers at its address, not even with a refusal. */
  switchOff(machine: SimMachine): void {
    machine.disable();
    machine.losePower();
    this.#off.add(machine);
    this.#wire();
  }

  /** The supervisor starts the member, with whatever flags and disk the machine has. */
  boot(machine: SimMachine): void {
    this.#off.delete(machine);
    this.#wire();
    machine.enable();
  }

  #wire(): void {
    this.#network.healAll();
    for (const off of this.#off)
      for (const { name } of this.machines) this.#network.cut(off.name, name);
  }

  #supervise(): void {
    this.#checkDefects();
    const { nowMs } = this.scheduler;
    for (const machine of this.machines) {
      if (machine.isAlive || machine.isDisabled) this.#endedMs.delete(machine);
      else if (!this.#endedMs.has(machine)) this.#endedMs.set(machine, nowMs);
      else if (nowMs - (this.#endedMs.get(machine) ?? 0) >= RESTART_MS) {
        this.#endedMs.delete(machine);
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
      const lacksEntries = failure instanceof Error && failure.cause instanceof RaftInvariantError;
      if (isDefect(failure) && !(lacksEntries && this.hasOlderCopy))
        throw new Error(`${life} has ended: ${String(failure)}`);
    }
  }

  /** Repeats a step until it says that it is done. */
  async insist(what: string, step: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.scheduler.nowMs + LONGEST_WAIT_MS;
    let problem: unknown = '';
    const failed = (error: unknown): false => {
      problem = error;
      return false;
    };
    while (!(await Promise.resolve().then(step).catch(failed))) {
      assert.ok(this.scheduler.nowMs < endMs, `a dead end: ${what}. ${problem}`);
      await this.scheduler.sleep(LOOK_MS);
    }
  }

  describe(): string {
    const lines = this.machines.map(({ life, isAlive, server, failure }) => {
      if (!isAlive) return `${life} does not run: ${failure}`;
      if (server === undefined) return `${life} waits`;
      const { clusterId, term, leaderId, appliedIndex, cluster } = server;
      const ids = `cluster ${clusterId.toString(16)} of ${cluster.memberCount}, leader ${leaderId.toString(16)}`;
      return `${life}: ${ids}, term ${term}, entry ${appliedIndex}`;
    });
    return lines.join('\n');
  }
}

/** The defaults that bear on starts and elections. Sizes and limits are drawn, as in all simulations. */
const DEFAULTS = {
  initialClusterToken: 'etcd-cluster',
  listenForCallsMs: 1500,
  electionTicks: 10,
  preVote: true,
  strictReconfigCheck: true,
  scrubIntervalMs: 0,
} as const;

function firstFlags(
  deployment: Deployment,
  member: InitialMember,
  all: readonly InitialMember[],
): Pick<ServerOptions, 'initialMembers'> & Partial<ServerOptions> {
  if (deployment === 'unit') return { initialMembers: all };
  if (deployment === 'chart') return { initialMembers: all, firstMembers: all, autoReplace: true };
  return { initialMembers: [member], initialCorruptCheck: true };
}
