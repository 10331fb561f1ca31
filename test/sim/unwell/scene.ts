/** Plays a plan, and records what clients and operators see. */
import assert from 'node:assert/strict';
import { KV, Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import type { SimCluster } from '../../start/sim-cluster.js';
import { useLimits } from '../../support/limits.js';
import { SimClient } from '../client.js';
import { FollowingCheck } from '../following.js';
import type { SimMachine } from '../member.js';
import { membersOf, type Plan, SLOW_BYTES_PER_MS, type Trouble, troublesOf } from './plan.js';
import { LEASE_ID, setUp } from './set-up.js';
import { Troubles } from './troubles.js';

/** Each client writes and reads once in this time, and the operator looks at all members. */
const ROUND_MS = 500;
/** More than a link with a wrong MTU passes. */
const VALUE = Buffer.alloc(3000);
/** Where a link is slow, the leader now and then writes a value that takes three election timeouts on it. */
const HUGE_VALUE = Buffer.alloc(3000 * SLOW_BYTES_PER_MS);
const HUGE_EVERY_MS = 20_000;
const RETURN_MS = 30_000;
/** Longer than any stutter, so that the operator's call has ended only when the leader has answered it. */
const TRANSFER_TIMEOUT_MS = 60_000;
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
  /** Whether the leader has the lease that nobody renews. */
  readonly hasLease: boolean;
  /** The last entry that each member has applied. */
  readonly appliedIndexes: readonly number[];
  /** The values that clients have tried to write since the faults began. */
  readonly writtenBytes: number;
}

export interface Election {
  readonly atMs: number;
  readonly leader: number;
  /** A member has begun a transfer since the election before. */
  readonly followsTransfer: boolean;
  /** The operator has asked for this leader. */
  readonly isAskedFor: boolean;
}

export interface Observations {
  readonly calls: readonly Call[];
  readonly looks: readonly Look[];
  /** One for each new term that has had a leader. */
  readonly elections: readonly Election[];
  /** For each member, the first complaint of `FollowingCheck`. */
  readonly wronglyOut: ReadonlyMap<number, { readonly atMs: number; readonly text: string }>;
  /** The members that have got a piece of a snapshot. */
  readonly snapshotReceivers: readonly number[];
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
  readonly wronglyOut = new Map<number, { readonly atMs: number; readonly text: string }>();
  readonly #plan: Plan;
  readonly #troubles: Troubles;
  readonly #following: FollowingCheck;
  /** The successors in the operator's open calls. */
  readonly #askedFor = new Set<number>();
  readonly #originMs: number;
  #term: number;
  #openCalls = 0;
  #writtenBytes = 0;
  #hasTransferred = false;

  private constructor(plan: Plan, cluster: SimCluster, machines: readonly SimMachine[]) {
    this.#plan = plan;
    this.cluster = cluster;
    this.machines = machines;
    this.#troubles = new Troubles(cluster, (member) => this.machine(member));
    const { scheduler, network } = cluster;
    this.#following = new FollowingCheck(scheduler, network.arrivals, { checksReturns: true });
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
    const { cluster, machines } = await setUp(plan, onLine);
    return new Scene(plan, cluster, machines);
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

  get snapshotReceivers(): number[] {
    const { arrivals } = this.cluster.network;
    return [...this.machines.keys()].filter(
      (member) =>
        arrivals.lastSnapshotPieceMs(this.machine(member).server?.memberId ?? 0n) > this.#originMs,
    );
  }

  machine(member: number): SimMachine {
    return this.machines[member] ?? assert.fail(`there is no member ${member}`);
  }

  strike(trouble: Trouble): void {
    this.#troubles.begin(trouble);
  }

  /** An operator asks the leader to hand over to the next voter that is not behind, however that one is. */
  async transfer(): Promise<void> {
    const { leader } = this;
    if (leader === undefined) return;
    const { size, behind } = this.#plan;
    const voters = membersOf(size).filter((member) => member !== behind?.member);
    const target = voters.find((member) => member > leader) ?? voters[0] ?? leader;
    const request = { targetId: this.machine(target).server?.memberId ?? 0n };
    const client = new SimClient(this.machine(leader), this.cluster.scheduler);
    this.#askedFor.add(target);
    await client
      .call(Maintenance.methods.moveLeader, request, { timeoutMs: TRANSFER_TIMEOUT_MS })
      .catch(() => {});
    this.#askedFor.delete(target);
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
      await this.#runRound();
      this.#look();
    }
  }

  untilCallsEnd(): Promise<void> {
    return this.#until(() => this.#openCalls === 0);
  }

  /** Ends all faults. Resolves to the voters that do not take a write soon. */
  async heal(): Promise<number[]> {
    this.#troubles.endAll();
    const waiting = new Set(membersOf(this.#plan.size));
    for (let passedMs = 0; passedMs < RETURN_MS && waiting.size > 0; passedMs += ROUND_MS) {
      for (const member of waiting)
        void this.#call(member, VALUE).then((isOk) => isOk && waiting.delete(member));
      await this.#runRound();
    }
    return [...waiting];
  }

  #runRound(): Promise<void> {
    const endMs = this.nowMs + ROUND_MS;
    this.cluster.scheduler.after(ROUND_MS, () => {});
    return this.#until(() => this.nowMs >= endMs - 1e-6);
  }

  /** Looks at the members after each event, so that a short term, or a moment out of service, counts too. */
  #until(isDone: () => boolean): Promise<void> {
    return this.cluster.until(() => {
      for (const [leader, { server }] of this.machines.entries()) {
        if (!server?.isLeader || server.term <= this.#term) continue;
        this.#term = server.term;
        this.elections.push({
          atMs: this.nowMs,
          leader,
          followsTransfer: this.#hasTransferred,
          isAskedFor: this.#askedFor.delete(leader),
        });
        this.#hasTransferred = false;
      }
      this.#following.check(this.machines, (machine, text) =>
        this.wronglyOut.getOrInsert(this.machines.indexOf(machine), { atMs: this.nowMs, text }),
      );
      return isDone();
    });
  }

  #look(): void {
    const { leader, machines } = this;
    const leading = leader === undefined ? undefined : this.machine(leader).server;
    const leaderId = leading?.memberId;
    const members = [...machines.keys()];
    this.looks.push({
      atMs: this.nowMs,
      leader,
      followers: members.filter(
        (member) => leaderId !== undefined && this.machine(member).server?.leaderId === leaderId,
      ),
      outOfService: members.filter((member) => this.machine(member).server?.isOutOfService),
      hasLease: leading?.lessor.get(LEASE_ID) !== undefined,
      appliedIndexes: machines.map(({ server }) => server?.appliedIndex ?? 0),
      writtenBytes: this.#writtenBytes,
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
    this.#writtenBytes += value?.length ?? 0;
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
    for (const trouble of troublesOf(plan)) scene.strike(trouble);
    for (const atMs of plan.transfersAtMs ?? [])
      scene.cluster.scheduler.after(atMs, () => void scene.transfer());
    await scene.load(plan.durationMs);
    await scene.untilCallsEnd();
    // A member with priority may take the leadership back once the faults have ended.
    const elections = [...scene.elections];
    const unreturned = await scene.heal();
    const { calls, looks, wronglyOut, snapshotReceivers } = scene;
    return { calls, looks, elections, wronglyOut, snapshotReceivers, unreturned };
  } finally {
    restoreLimits();
  }
}
