/** Puts a scene's faults on a cluster. Use it only within `runIsolated`. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import type { Cluster } from '../../test/cluster/support/cluster.js';
import type { ClusterMember } from '../../test/cluster/support/cluster-member.js';
import { type Cleanup, CleanupList } from '../../test/support/cleanup.js';
import { linkEndOf } from '../sick-cluster.js';
import {
  dropBetween,
  type LinkEnd,
  loseBetween,
  refuseBetween,
  throttleBetween,
} from '../surroundings/network.js';
import type { Fault, Lag, Scene } from './draw.js';

const KEPT_ENTRIES = 200;
/** The log is truncated every so many entries, and keeps as many. */
export const SHORT_LOG_FLAGS = [
  `--snapshot-count=${KEPT_ENTRIES}`,
  `--snapshot-catchup-entries=${KEPT_ENTRIES}`,
];
const LAG_KILOBITS_PER_SECOND = 2000;
/** Large values take about the same space in both stores. */
const FILL_VALUE_BYTES = 60_000;
/** By then the streams of a member that is cut off have timed out, so no entries wait for it in sockets. */
const STREAMS_CLOSED_MS = 7000;
const MOVE_DEADLINE = { timeoutMs: 5000 };

export class Trouble {
  readonly #scene: Scene;
  readonly #cluster: Cluster;
  #members: readonly ClusterMember[];
  /** Reconnects the member that lags. */
  readonly #cut = new CleanupList();

  /** `leader` becomes the scene's member 0. */
  constructor(scene: Scene, cluster: Cluster, leader: ClusterMember) {
    this.#scene = scene;
    this.#cluster = cluster;
    this.#members = [leader, ...cluster.others(leader)];
  }

  /** In the order of their numbers in the scene. */
  get members(): readonly ClusterMember[] {
    return this.#members;
  }

  member(position: number): ClusterMember {
    return this.#members[position] ?? assert.fail(`there is no member ${position}`);
  }

  /**
   * Cuts off the member that will lag, fills the store, and lets the others truncate their logs. A pause instead would
   * leave it as many stale connections to accept as this has taken time.
   */
  async leaveBehind({ member, snapshotSeconds }: Lag): Promise<void> {
    const { client } = this.member(0);
    const others = this.#othersThan(member).map((other) => this.#endOf(other));
    await dropBetween(this.#cut, this.#endOf(member), others);
    await delay(STREAMS_CLOSED_MS);
    const sizeBytes = (snapshotSeconds * LAG_KILOBITS_PER_SECOND * 1000) / 8;
    for (let count = 0; count < sizeBytes / FILL_VALUE_BYTES; count++) {
      const key = Buffer.from(`/fill/${count}`);
      await client.call(KV.methods.put, { key, value: randomBytes(FILL_VALUE_BYTES) });
    }
    for (let count = 0; count < 3 * KEPT_ENTRIES; count += 20) {
      await Promise.all(Array.from({ length: 20 }, () => client.put('/fill/small', '')));
    }
  }

  /** Makes the present leader member 0, in case the leadership has moved while the cluster was prepared. */
  async renumber(): Promise<void> {
    const { lag } = this.#scene;
    const former = this.member(0);
    const connected = this.#members.filter((_, position) => position !== lag?.member);
    const leader = await this.#cluster.waitForLeader(connected);
    this.#members = this.#members.with(this.#members.indexOf(leader), former).with(0, leader);
  }

  /** Impairs the links until `cleanup` ends, and reconnects the member that lags. */
  async impairLinks(cleanup: Cleanup): Promise<void> {
    const { faults, lag } = this.#scene;
    for (const fault of faults) await this.#impair(cleanup, fault);
    if (lag === undefined) return;
    const { member } = lag;
    const peers = this.#othersThan(member);
    const kilobitsPerSecond = LAG_KILOBITS_PER_SECOND;
    await this.#impair(cleanup, { kind: 'slow', member, peers, kilobitsPerSecond });
    await this.#cut.run();
  }

  /** Lets members stutter and moves the leadership, for the scene's duration. All members run afterwards. */
  async run(): Promise<void> {
    const { faults, lag, durationMs } = this.#scene;
    const movesAtMs = lag?.movesAtMs.filter((atMs) => atMs < durationMs) ?? [];
    for (const atMs of movesAtMs) setTimeout(() => void this.#moveLeader(), atMs);
    const stutters = faults.filter((fault) => fault.kind === 'stutter');
    await Promise.all([delay(durationMs), ...stutters.map((fault) => this.#stutter(fault))]);
  }

  #othersThan(member: number): number[] {
    return [...this.#members.keys()].filter((other) => other !== member);
  }

  #endOf(position: number): LinkEnd {
    return linkEndOf({ cluster: this.#cluster }, this.member(position));
  }

  async #impair(cleanup: Cleanup, fault: Fault): Promise<void> {
    if (fault.kind === 'stutter') return;
    const one = this.#endOf(fault.member);
    const others = fault.peers.map((peer) => this.#endOf(peer));
    if (fault.kind === 'loss') await loseBetween(cleanup, one, others, fault.percent);
    else if (fault.kind === 'refusal') await refuseBetween(cleanup, one, others);
    else await throttleBetween(cleanup, one, others, fault.kilobitsPerSecond);
  }

  /** The moments are fixed in advance, so that late timers do not shift the rhythm against the calls. */
  async #stutter({ member, stopMs, runMs }: Fault & { kind: 'stutter' }): Promise<void> {
    const { durationMs } = this.#scene;
    const startMs = performance.now();
    const until = (atMs: number) => delay(Math.max(0, startMs + atMs - performance.now()));
    for (let atMs = runMs; atMs < durationMs; atMs += stopMs + runMs) {
      await until(atMs);
      this.member(member).pause();
      await until(Math.min(atMs + stopMs, durationMs));
      this.member(member).resume();
    }
  }

  /** One attempt, as an operator's. Its outcome shows in the number of terms. */
  async #moveLeader(): Promise<void> {
    const { faults, lag } = this.#scene;
    const sick = [lag?.member, ...faults.map(({ member }) => member)];
    const well = this.#members.filter((_, position) => !sick.includes(position));
    const statuses = await Promise.all(well.map((member) => this.#cluster.status(member)));
    const leaderId = statuses.find((status) => status?.leader)?.leader;
    const position = well.findIndex(({ id }) => id === leaderId);
    const targetId = well[(position + 1) % well.length]?.id ?? 0n;
    await this.#members
      .find(({ id }) => id === leaderId)
      ?.client.call(Maintenance.methods.moveLeader, { targetId }, MOVE_DEADLINE)
      .catch((error: Error) => console.error(`move-leader: ${error.message}`));
  }
}
