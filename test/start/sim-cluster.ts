import assert from 'node:assert/strict';
import type { LogFields, Logger } from '../../src/base/logger.js';
import type { Member } from '../../src/membership/index.js';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../sim/client.js';
import { Invariants } from '../sim/invariants.js';
import { type MachineOptions, SimMachine } from '../sim/member.js';
import { SimNetwork } from '../sim/network.js';
import { SimBucket } from '../sim/recovery/bucket.js';
import { Scheduler } from '../sim/scheduler.js';
import type { SimOptions } from '../sim/server-options.js';
import { serverOptions } from '../sim/server-options.js';
import { ServiceCheck } from '../sim/service.js';
import { SimWitness } from '../sim/witness.js';
import { Dice } from '../support/dice.js';
import { turns } from '../support/wait.js';

const LONGEST_MS = 120_000;

export interface SimClusterOptions extends Pick<MachineOptions, 'restorerOf'> {
  readonly names?: readonly string[];
  readonly seed?: number;
  /** `restores`: it is also the optional `--initial-restore-url`. */
  readonly backup?: 'saves' | 'restores';
  readonly hasWitness?: boolean;
  readonly server?: Partial<SimOptions>;
}

/** Members with `--auto-replace` in virtual time, which the test starts itself. */
export class SimCluster {
  readonly scheduler = new Scheduler();
  readonly dice: Dice;
  readonly network: SimNetwork;
  readonly machines: readonly SimMachine[];
  /** Warnings and errors of all members, as `name: message reason`. */
  readonly log: string[] = [];
  /** The plans of all starts, as `name: plan`. */
  readonly plans: string[] = [];
  readonly bucket: SimBucket | undefined;
  readonly witness: SimWitness | undefined;
  /** Called for each line that a member logs. */
  onLine: (machine: SimMachine, message: string, fields?: LogFields) => void = () => {};
  /** What the latest start has logged. */
  occasion = '';
  /** The operator has made two clusters of it, so its members differ. */
  isSplit = false;
  #invariants = new Invariants();
  readonly #service: ServiceCheck;

  constructor({
    names = ['a', 'b', 'c'],
    seed = 1,
    server,
    restorerOf,
    backup,
    hasWitness,
  }: SimClusterOptions = {}) {
    const { scheduler } = this;
    const dice = new Dice(seed);
    this.dice = dice;
    this.network = new SimNetwork(dice, scheduler);
    this.#service = new ServiceCheck(scheduler, this.network);
    const loggerOf = (machine: SimMachine): Logger => this.#loggerOf(machine);
    this.bucket = backup && new SimBucket(dice, scheduler);
    this.witness = hasWitness ? new SimWitness(dice, scheduler, () => false) : undefined;
    const world = {
      dice,
      scheduler,
      network: this.network,
      loadMs: 0,
      loggerOf,
      bucket: this.bucket,
      restoresAtFirst: backup === 'restores',
      witness: this.witness,
    };
    const initialMembers = names.map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));
    const common = { ...serverOptions(dice), autoReplace: true, initialMembers, ...server };
    this.machines = initialMembers.map(({ name, peerUrls: advertisePeerUrls }) => {
      const own = { ...common, advertisePeerUrls };
      return new SimMachine({ name, clockRate: 1, server: own, restorerOf }, world);
    });
  }

  /** A cluster that serves, and has the key `kept`. */
  static async serving(options: SimClusterOptions = {}): Promise<SimCluster> {
    const cluster = new SimCluster(options);
    cluster.startAll();
    await cluster.untilWhole();
    await cluster.put('kept');
    return cluster;
  }

  get a(): SimMachine {
    return this.machine('a');
  }

  get b(): SimMachine {
    return this.machine('b');
  }

  get c(): SimMachine {
    return this.machine('c');
  }

  machine(name: string): SimMachine {
    return this.machines.find((machine) => machine.name === name) ?? assert.fail(name);
  }

  /** The members that `a` knows. */
  get members(): readonly Member[] {
    return this.a.server?.cluster.members() ?? [];
  }

  startAll(): void {
    for (const machine of this.machines) machine.start();
  }

  /** The machines lose their disks, and start again as before. */
  wipe(...machines: readonly SimMachine[]): void {
    if (machines.length === this.machines.length) this.forgetHistory();
    for (const machine of machines) machine.renew({});
    for (const machine of machines) machine.start();
  }

  /** Terms and indexes may occur again. */
  forgetHistory(): void {
    this.#invariants = new Invariants();
  }

  async until(isDone: () => boolean): Promise<void> {
    // A start schedules nothing before its first promises are settled.
    await turns();
    const isReached = await this.scheduler.runUntil(() => {
      if (!this.isSplit) this.#invariants.check(this.machines);
      this.#service.check(this.machines);
      return isDone();
    }, LONGEST_MS);
    const failures = this.machines.map(({ failure }) => failure ?? '');
    assert.ok(isReached, [...this.log.slice(-20), ...failures].join('\n'));
  }

  async run(durationMs: number): Promise<void> {
    const endMs = this.scheduler.nowMs + durationMs;
    this.scheduler.after(durationMs, () => {});
    await this.until(() => this.scheduler.nowMs >= endMs);
  }

  /** Makes this member the leader. */
  async lead({ server }: SimMachine): Promise<void> {
    const leader = this.machines.find((each) => each.server?.isLeader)?.server;
    assert.ok(leader !== undefined && server !== undefined);
    await this.settle(leader.leadership.moveTo(server.memberId));
  }

  /** Until all serve, and each knows all as voters. */
  untilWhole(): Promise<void> {
    return this.until(() =>
      this.machines.every(({ service, server }) => {
        const isVoter = (other: SimMachine): boolean =>
          server?.cluster.member(other.server?.memberId ?? 0n)?.isLearner === false;
        const hasAll = server?.cluster.memberCount === this.machines.length;
        return service !== undefined && hasAll && this.machines.every(isVoter);
      }),
    );
  }

  /** Lets time pass until a promise is settled. */
  async settle<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    await this.until(() => isSettled);
    return await promise;
  }

  async put(key: string, machine = this.a): Promise<void> {
    const client = new SimClient(machine, this.scheduler);
    await this.settle(client.call(KV.methods.put, { key: Buffer.from(key) }));
  }

  async keysAt(machine: SimMachine): Promise<string[]> {
    const all = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
    const client = new SimClient(machine, this.scheduler);
    const { kvs } = await this.settle(client.call(KV.methods.range, all));
    return kvs.map(({ key }) => key.toString());
  }

  #loggerOf(machine: SimMachine): Logger {
    const info = (message: string, fields?: LogFields): void => {
      if (message === 'start plan') this.plans.push(`${machine.name}: ${fields?.plan}`);
      if (fields?.['force-token'] !== undefined) this.occasion = `${fields['force-token']}`;
      this.onLine(machine, message, fields);
    };
    const warn = (message: string, fields?: LogFields): void => {
      this.log.push(`${machine.name}: ${message} ${fields?.reason ?? ''}`);
      info(message, fields);
    };
    const logger: Logger = { debug() {}, info, warn, error: warn, child: () => logger };
    return logger;
  }
}
