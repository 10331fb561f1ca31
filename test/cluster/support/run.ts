import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { CleanupList } from '../../support/cleanup.js';
import { Dice } from '../../support/dice.js';
import { etcdVersion, type Program } from '../../support/programs.js';
import { seed } from '../../support/seed.js';
import { sized } from '../../support/size.js';
import { waitUntil } from '../../support/wait.js';
import { Checker } from '../../support/workload/checker.js';
import { Watcher } from '../../support/workload/watcher.js';
import { Workload, type WorkloadOptions } from '../../support/workload/workload.js';
import { Cluster, type ClusterOptions } from './cluster.js';

export { seed };

const LOAD: WorkloadOptions = sized({
  quick: { workers: 4, longestPauseMs: 150 },
  full: { workers: 6, longestPauseMs: 25 },
  long: { workers: 10, longestPauseMs: 25 },
});
const PROGRESS_WRITES = sized({ quick: 10, full: 30, long: 150 });
/**
 * Members draw different small limits, so one can be slower than the quorum and never catch up with it. The load
 * therefore rests after this many writes during a start. With production's limits it never rests.
 */
const MAX_WRITES_IN_A_START = process.env.KVORUM_TEST_LIMITS === 'small' ? 200 : Infinity;
const ROUND_TRIP_MS = Number(process.env.KVORUM_TEST_ROUND_TRIP_MS ?? 0);
assert.ok(ROUND_TRIP_MS >= 0, 'KVORUM_TEST_ROUND_TRIP_MS must be a number of milliseconds');

/**
 * A cluster under load, with watchers, while a test does things to it; and the checks of all that its
 * clients saw.
 *
 *     const run = await ClusterRun.start(context, { size: 3 });
 *     const leader = await run.cluster.waitForLeader();
 *     await leader.kill();
 *     await run.progress();
 *     await leader.start();
 *     await run.finish();
 */
export class ClusterRun {
  readonly cluster: Cluster;
  readonly load: Workload;
  private readonly checker: Checker;
  readonly dice: Dice;
  private readonly context: TestContext;
  private readonly watchers: readonly Watcher[];
  private writesBeforeStart = 0;

  private constructor(context: TestContext, cluster: Cluster, load: Partial<WorkloadOptions>) {
    this.context = context;
    this.cluster = cluster;
    this.dice = new Dice(seed);
    const options = { ...LOAD, mustRest: () => this.mustRest(), ...load };
    this.load = new Workload(cluster, this.dice, options).start();
    this.checker = new Checker(this.load, this.dice);
    const asksForProgress = keepsProgressBehindEvents(cluster.program);
    const steady = { leavesAfter: 'silence', omitsPrevKv: true } as const;
    this.watchers = [steady, { leavesAfter: [100, 1200], asksForProgress } as const].map(
      (kind) => new Watcher(cluster, this.checker.revisions, this.dice, kind),
    );
  }

  /** Starts the cluster and its load, and waits until that is well under way. */
  static async start(
    context: TestContext,
    options: ClusterOptions,
    load: Partial<WorkloadOptions> = {},
  ): Promise<ClusterRun> {
    context.diagnostic(`again with KVORUM_TEST_SEED=${seed}`);
    if (ROUND_TRIP_MS > 0) context.diagnostic(`and KVORUM_TEST_ROUND_TRIP_MS=${ROUND_TRIP_MS}`);
    const cleanup = new CleanupList();
    context.after(() => cleanup.run());
    const cluster = await Cluster.start(cleanup, { roundTripMs: ROUND_TRIP_MS, ...options });
    const run = new ClusterRun(context, cluster, load);
    // Before the cluster is ended.
    cleanup.after(() => run.stop());
    await run.progress();
    return run;
  }

  /** A line beside the test's result. */
  diagnostic(text: string): void {
    this.context.diagnostic(text);
  }

  /** Waits until so many more writes have been acknowledged: the cluster works. */
  async progress(writes = PROGRESS_WRITES): Promise<void> {
    try {
      await this.load.progress(writes);
    } catch (error) {
      await this.reportMembers();
      throw error;
    }
  }

  /** Waits until no write is acknowledged any more for a while: there is no quorum. */
  async standstill(durationMs = 2500): Promise<void> {
    let [last, sinceMs] = [-1, 0];
    await waitUntil('a standstill', () => {
      const { acknowledgedWrites } = this.load;
      if (acknowledgedWrites !== last) [last, sinceMs] = [acknowledgedWrites, performance.now()];
      return performance.now() - sinceMs > durationMs;
    });
  }

  /**
   * Ends the faults' test: all members must work by now. Lets the load go on a little, stops it, and
   * checks that all members have the same content, that it explains all that clients saw, and that
   * watchers saw all of it.
   */
  async finish(): Promise<void> {
    await this.progress();
    await this.load.stop();
    const { members } = this.cluster;
    for (const { isServing, name } of members) assert.ok(isServing, `${name} does not run`);
    await this.checker.verify(members, this.watchers);
    await this.stop();
    const streams = this.watchers.map(({ streams }) => streams).join(' and ');
    this.diagnostic(`${streams} watch streams, ${this.load.summary}`);
  }

  private mustRest(): boolean {
    const { acknowledgedWrites } = this.load;
    if (!this.cluster.members.some(({ isStarting }) => isStarting))
      this.writesBeforeStart = acknowledgedWrites;
    return acknowledgedWrites - this.writesBeforeStart > MAX_WRITES_IN_A_START;
  }

  private async stop(): Promise<void> {
    await this.load.stop();
    await Promise.all(this.watchers.map((watcher) => watcher.stop()));
  }

  /** What a failure is understood by: the state of each member, and what clients were told. */
  private async reportMembers(): Promise<void> {
    const { cluster, load, context } = this;
    for (const member of cluster.members) {
      const status = await cluster.status(member);
      const { leader = 0n, raftTerm, raftIndex, raftAppliedIndex } = status ?? {};
      const raft = `term ${raftTerm}, index ${raftIndex}, applied ${raftAppliedIndex}`;
      const answer = `leader ${leader.toString(16)}, ${raft}`;
      const { life, id, isServing } = member;
      const state = isServing ? (status === undefined ? 'does not answer' : answer) : 'is not up';
      context.diagnostic(`${life} ${id.toString(16)}: ${state}`);
    }
    context.diagnostic(load.summary);
  }
}

/** etcd's releases before 3.4.25 tell progress that is ahead of events still to come. */
function keepsProgressBehindEvents(program: Program): boolean {
  const [, minor, patch] = etcdVersion(program).split('.').map(Number);
  return !(minor === 4 && (patch ?? 0) < 25);
}
