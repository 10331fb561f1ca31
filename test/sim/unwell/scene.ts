/** Plays a plan, and records what clients and operators see. */
import assert from 'node:assert/strict';
import { KV, Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import type { ServerOptions } from '../../../src/server/index.js';
import { SimCluster } from '../../start/sim-cluster.js';
import { useLimits } from '../../support/limits.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import { type LinkTrouble, membersOf, type Plan, type Trouble } from './plan.js';

const MIB = 2 ** 20;
/** The defaults, where the simulation would draw values that change who leads or how long a call takes. */
const SERVER: Partial<ServerOptions> = {
  electionTicks: 10,
  preVote: true,
  autoReplace: false,
  batchesInFlight: 8,
  maxUnappliedBytes: 8 * MIB,
  logMemoryBytes: 4 * MIB,
  backendBatchIntervalMs: 100,
  backendBatchLimit: 2000,
  // A member that is away for a minute may need a snapshot.
  snapshotCount: 500,
  snapshotCatchupEntries: 100,
  checkpointDueBytes: MIB,
  walSegmentBytes: MIB,
  scrubIntervalMs: 0,
};
/** Each client writes and reads once in this time, and the operator looks at all members. */
const ROUND_MS = 500;
/** More than a link with a wrong MTU passes. */
const VALUE = Buffer.alloc(3000);
/** Twice the load of five members. */
const SLOW_BYTES_PER_MS = 60;
/** Where a link is slow, the leader now and then writes a value that takes three election timeouts on it. */
const HUGE_VALUE = Buffer.alloc(3000 * SLOW_BYTES_PER_MS);
const HUGE_EVERY_MS = 20_000;
const RETURN_MS = 30_000;
const key = Buffer.from('key');

/** Times count from the beginning of the faults. */
export interface Call {
  readonly member: number;
  readonly kind: 'write' | 'read';
  readonly beganMs: number;
  readonly endedMs: number;
  readonly isOk: boolean;
}

export interface Look {
  readonly atMs: number;
  readonly leader: number | undefined;
  /** The members that name it as their leader. */
  readonly followers: readonly number[];
  readonly outOfService: readonly number[];
}

export interface Election {
  readonly atMs: number;
  readonly leader: number;
  /** A member has begun a transfer since the election before. */
  readonly followsTransfer: boolean;
}

export interface Observations {
  readonly calls: readonly Call[];
  readonly looks: readonly Look[];
  /** One for each new term that has had a leader. */
  readonly elections: readonly Election[];
  /** The members that did not take a write soon after the faults had ended. */
  readonly unreturned: readonly number[];
}

export class Scene {
  readonly cluster: SimCluster;
  /** By their numbers in the plan. */
  readonly machines: readonly SimMachine[];
  readonly calls: Call[] = [];
  readonly looks: Look[] = [];
  readonly elections: Election[] = [];
  readonly #plan: Plan;
  readonly #originMs: number;
  #term: number;
  #openCalls = 0;
  #hasTransferred = false;

  private constructor(plan: Plan, cluster: SimCluster, machines: readonly SimMachine[]) {
    this.#plan = plan;
    this.cluster = cluster;
    this.machines = machines;
    this.#originMs = cluster.scheduler.nowMs;
    this.#term = this.machine(0).server?.term ?? 0;
    const { onLine } = cluster;
    cluster.onLine = (machine, text) => {
      this.#hasTransferred ||= text === 'leadership transfer starting';
      onLine(machine, text);
    };
  }

  /** A cluster that serves, without faults yet. */
  static async start(plan: Plan, onLine?: (line: string) => void): Promise<Scene> {
    const { seed, size, preferred } = plan;
    const names = [...'abcde'.slice(0, size)];
    const cluster = new SimCluster({ seed, names, hasWitness: size === 2, server: SERVER });
    const { a, machines, scheduler, witness } = cluster;
    cluster.onLine = ({ name }, text) => onLine?.(`${scheduler.nowMs.toFixed(0)} ${name}: ${text}`);
    if (preferred !== undefined) a.configure({ leaderPriority: 1 });
    cluster.startAll();
    await cluster.untilWhole();
    if (preferred !== undefined) await cluster.until(() => a.server?.isLeader === true);
    if (witness !== undefined) await cluster.until(() => witness.record?.members.length === 2);
    await cluster.run(cluster.dice.between(2000, 3000));
    if (preferred !== undefined && preferred !== 0) {
      // It must have noticed that it leads, or it takes the leadership back at once.
      await cluster.run(10_000);
      const request = { targetId: cluster.b.server?.memberId ?? 0n };
      const client = new SimClient(a, scheduler);
      await cluster.settle(client.call(Maintenance.methods.moveLeader, request));
    }
    const leader = machines.find(({ server }) => server?.isLeader) ?? assert.fail('no leader');
    await cluster.put('kept', leader);
    if (preferred) assert.notEqual(leader, a, 'the leadership is taken back before the faults');
    const ordered = [leader, ...machines.filter((machine) => machine !== leader)];
    if (preferred !== undefined)
      ordered.splice(preferred, 0, ...ordered.splice(ordered.indexOf(a), 1));
    const order = ordered.map(({ name }) => name).join(' ');
    onLine?.(`${scheduler.nowMs.toFixed(0)} the scene begins, with the members ${order}`);
    return new Scene(plan, cluster, ordered);
  }

  get nowMs(): number {
    return this.cluster.scheduler.nowMs - this.#originMs;
  }

  /** The member that leads the latest term; undefined if that one has stepped down. */
  get leader(): number | undefined {
    const found = this.machines.findIndex(
      ({ server }) => server?.isLeader && server.term >= this.#term,
    );
    return found < 0 ? undefined : found;
  }

  machine(member: number): SimMachine {
    return this.machines[member] ?? assert.fail(`there is no member ${member}`);
  }

  strike(trouble: Trouble): void {
    if (trouble.kind !== 'disks') {
      for (const [from, to] of trouble.links)
        this.#damageLink(trouble.kind, this.machine(from).name, this.machine(to).name);
      return;
    }
    for (const member of trouble.members) {
      const { disk } = this.machine(member);
      disk.storeStallMs = trouble.storeStallMs ?? 0;
      if (trouble.flushMs === Infinity) disk.hang();
      else disk.flushMs = Math.max(disk.flushMs, trouble.flushMs);
    }
  }

  #damageLink(kind: LinkTrouble, from: string, to: string): void {
    const { network } = this.cluster;
    if (kind === 'cut') network.cut(from, to);
    else if (kind === 'silent cut') network.cutSilently(from, to);
    else if (kind === 'dead') network.silence(from, to);
    else if (kind === 'slow link') network.throttle(from, to, SLOW_BYTES_PER_MS);
    else network.loseLarge(from, to, { hasTls: kind === 'wrong MTU with TLS' });
  }

  /** Clients write and read for so long, at the members that the plan names. Their last calls may still be open. */
  async load(durationMs: number, members?: readonly number[]): Promise<void> {
    const { loadAt, size, troubles } = this.#plan;
    const { scheduler, dice } = this.cluster;
    const hasSlowLink = troubles.some(({ kind }) => kind === 'slow link');
    for (let passedMs = 0; passedMs < durationMs; passedMs += ROUND_MS) {
      const { leader = 0 } = this;
      for (const member of members ?? (loadAt === 'all' ? membersOf(size) : new Set([0, leader]))) {
        this.#openCalls += 2;
        for (const kind of ['write', 'read'] as const)
          scheduler.after(dice.below(ROUND_MS), () => void this.#record(member, kind));
      }
      if (hasSlowLink && passedMs % HUGE_EVERY_MS === 0) void this.#call(leader, HUGE_VALUE);
      const endMs = this.nowMs + ROUND_MS;
      scheduler.after(ROUND_MS, () => {});
      await this.#until(() => this.nowMs >= endMs - 1e-6);
      this.#look();
    }
  }

  untilCallsEnd(): Promise<void> {
    return this.#until(() => this.#openCalls === 0);
  }

  /** Ends all faults. Resolves to the members that do not take a write soon. */
  async heal(): Promise<number[]> {
    this.cluster.network.healAll();
    for (const { disk } of this.machines) disk.heal();
    const waiting = new Set(this.machines.keys());
    for (let passedMs = 0; passedMs < RETURN_MS && waiting.size > 0; passedMs += ROUND_MS) {
      for (const member of waiting)
        void this.#call(member, VALUE).then((isOk) => isOk && waiting.delete(member));
      await this.cluster.run(ROUND_MS);
    }
    return [...waiting];
  }

  /** Looks for a new leader after each event, so that a short term counts too. */
  #until(isDone: () => boolean): Promise<void> {
    return this.cluster.until(() => {
      for (const [leader, { server }] of this.machines.entries()) {
        if (!server?.isLeader || server.term <= this.#term) continue;
        this.#term = server.term;
        this.elections.push({ atMs: this.nowMs, leader, followsTransfer: this.#hasTransferred });
        this.#hasTransferred = false;
      }
      return isDone();
    });
  }

  #look(): void {
    const { leader, machines } = this;
    const leaderId = leader === undefined ? undefined : this.machine(leader).server?.memberId;
    const members = [...machines.keys()];
    this.looks.push({
      atMs: this.nowMs,
      leader,
      followers: members.filter(
        (member) => leaderId !== undefined && this.machine(member).server?.leaderId === leaderId,
      ),
      outOfService: members.filter((member) => this.machine(member).server?.isOutOfService),
    });
  }

  async #record(member: number, kind: Call['kind']): Promise<void> {
    const beganMs = this.nowMs;
    const isOk = await this.#call(member, kind === 'write' ? VALUE : undefined);
    this.calls.push({ member, kind, beganMs, endedMs: this.nowMs, isOk });
    this.#openCalls--;
  }

  /** A put, or without a value a linearizable read. Its deadline is 5 s. Resolves to whether it has succeeded. */
  async #call(member: number, value: Buffer | undefined): Promise<boolean> {
    const machine = this.machine(member);
    // The listeners, which are not simulated, refuse the clients of such a member.
    if (machine.server?.isOutOfService) return false;
    const client = new SimClient(machine, this.cluster.scheduler);
    const call =
      value === undefined
        ? client.call(KV.methods.range, { key, countOnly: true })
        : client.call(KV.methods.put, { key, value });
    return await call.then(
      () => true,
      () => false,
    );
  }
}

export async function play(plan: Plan, onLine?: (line: string) => void): Promise<Observations> {
  const restoreLimits = useLimits(plan.limits ?? {});
  try {
    const scene = await Scene.start(plan, onLine);
    for (const trouble of plan.troubles) scene.strike(trouble);
    await scene.load(plan.durationMs);
    await scene.untilCallsEnd();
    const { calls, looks, elections } = scene;
    return { calls, looks, elections, unreturned: await scene.heal() };
  } finally {
    restoreLimits();
  }
}
