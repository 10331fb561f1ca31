import { EtcdError, errorText, GrpcCode, RpcError } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import { type Cluster, formatId } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';
import { NO_NODE, type RaftView } from '../../raft/index.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { SpaceDecision } from '../space/space-state.js';
import { type Choice, chooseLeader, type Reason, type Situation } from './choose-leader.js';
import type { Health, HealthOptions } from './health.js';
import { type Lapses, pauseMs } from './lapses.js';
import type { MemberTests } from './member-tests.js';

/** How often a member with a priority asks an etcd for the leadership. */
const PRIORITY_CHECK_MS = 5000;

const BECAUSE: Record<Reason, string> = {
  'must go': 'this member gives it up',
  disk: 'the disk hangs',
  'commits nothing': 'this member commits nothing, and another one could',
  space: 'the disk is short of space',
  link: 'another member reaches more voters',
  priority: 'another member has a higher priority',
};

export interface LeadershipOptions extends HealthOptions {
  /** How long a client waits for a transfer. */
  readonly timeoutMs: number;
}

export interface LeadershipDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly cluster: Pick<Cluster, 'member' | 'votingMembers' | 'quorumSize'>;
  readonly driver: Pick<RaftDriver, 'transferLeader'>;
  readonly node: Pick<
    RaftView,
    'isLeader' | 'leader' | 'leadsAlone' | 'hasStandIn' | 'committedIndex'
  >;
  readonly health: Pick<Health, 'members' | 'lacksReports'>;
  readonly tests: Pick<MemberTests, 'ask'>;
  readonly lapses: Pick<Lapses, 'isWell' | 'patienceMs'>;
  readonly freeSpace: { readonly decision: Pick<SpaceDecision, 'betterOff'> };
  readonly queries: Pick<ClusterQueries, 'testLink'>;
  readonly reads: { ready(): Promise<void> };
}

/**
 * Makes every transfer of the leadership. Unless a client names the successor, `chooseLeader` picks it, in three steps:
 *
 * 1. At each tick, the leader looks for members that might be better, and assumes that what is untested works.
 * 2. While there is one, all members test their WALs and links, and the leader chooses again with the results.
 * 3. If its own disk hangs or is short of space, the leader hands over at once. Any other reason must last for an
 *    election timeout, with the same successor and for the same members, so that Raft or a test can refute it.
 */
export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #dependencies: LeadershipDependencies;
  readonly #electionTimeoutMs: number;
  /** For how many ticks each of these choices has held. */
  #chosenTicks = new Map<string, number>();
  /** The number of transfers that are under way. */
  #awaitedCount = 0;
  #failedId = NO_NODE;
  /** How many transfers this member has begun by itself in quick succession, and when it may begin the next. */
  #recent = { count: 0, pausedUntilMs: -Infinity };

  constructor(options: LeadershipOptions, dependencies: LeadershipDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#electionTimeoutMs = options.electionTicks * options.tickMs;
  }

  start(): void {
    if (this.#options.priority <= 0) return;
    this.#dependencies.scope.every(PRIORITY_CHECK_MS, () => this.#claimPriority());
  }

  tick(): void {
    const { node, tests, lapses } = this.#dependencies;
    const keyOf = ({ id, forIds }: Choice): string => `${id} for ${forIds}`;
    const keys = node.isLeader && this.#isFree ? this.#choose({}).map(keyOf) : [];
    this.#chosenTicks = new Map(keys.map((key) => [key, (this.#chosenTicks.get(key) ?? 0) + 1]));
    if (keys.length === 0) return;
    tests.ask();
    const [choice] = this.#choose({ isTested: true });
    if (choice === undefined) return;
    const chosenMs = (this.#chosenTicks.get(keyOf(choice)) ?? 0) * this.#options.tickMs;
    const mustWait = (id: bigint): boolean => chosenMs <= lapses.patienceMs(id);
    const hasLasted = chosenMs > this.#electionTimeoutMs && !choice.forIds.some(mustWait);
    const isOwnTrouble = choice.reason === 'disk' || choice.reason === 'space';
    if (isOwnTrouble || hasLasted) void this.#handOver(choice);
  }

  /**
   * Makes `transferee` the leader instead of this member; resolves when that has happened.
   * @throws EtcdError NotLeader, BadLeaderTransferee; RpcError if it takes too long
   */
  async moveTo(transferee: bigint): Promise<void> {
    const { cluster, node } = this.#dependencies;
    if (!node.isLeader) throw new EtcdError('NotLeader');
    const member = cluster.member(transferee);
    if (member === undefined || member.isLearner) throw new EtcdError('BadLeaderTransferee');
    await this.#transfer(transferee, this.#options.timeoutMs);
  }

  /** If this member is the leader, another one takes over. Never fails, and takes little more than four election timeouts. */
  async transferOnStop(): Promise<void> {
    const { cluster, node, logger } = this.#dependencies;
    const fields = { 'local-member-id': formatId(this.#options.memberId) };
    if (!node.isLeader) {
      logger.info('skipped leadership transfer; local server is not leader', {
        ...fields,
        'current-leader-member-id': formatId(node.leader),
      });
    } else if (cluster.votingMembers().length <= 1) {
      logger.info('skipped leadership transfer for single voting member cluster', fields);
    } else await this.takeFrom(this.#options.memberId);
  }

  /**
   * If the member `id` is the leader, another one takes over. Never fails. Call it before `id` is removed: requests that are
   * forwarded to a leader which is no longer a member would be lost.
   */
  async takeFrom(id: bigint): Promise<void> {
    const { scope, node, reads, logger } = this.#dependencies;
    try {
      const choice = await this.#successorOf(id);
      if (node.leader !== id) return;
      if (choice === undefined) throw new EtcdError('Unhealthy');
      await this.#transfer(choice.id, 2 * this.#electionTimeoutMs, choice.isForced);
      // The successor serves reads only after its first commit, for which it may need the former leader.
      await Promise.race([reads.ready(), scope.sleep(this.#electionTimeoutMs)]).catch(() => {});
    } catch (error) {
      logger.warn('leadership transfer failed', {
        'local-member-id': formatId(this.#options.memberId),
        'leader-member-id': formatId(id),
        error: errorText(error),
      });
    }
  }

  /**
   * Chooses a successor of the leader `id`. The leader waits for the tests of the best one; other members cannot ask for tests.
   * It gives up only after two ticks, because a new leader knows nothing about the others until then.
   */
  async #successorOf(id: bigint): Promise<Choice | undefined> {
    const { scope, node, tests } = this.#dependencies;
    const { tickMs, electionTicks } = this.#options;
    const best = (given: Partial<Situation>): Choice | undefined =>
      this.#choose({ mustGo: true, ...given })[0];
    for (let ticks = 0; node.isLeader && node.leader === id; ticks++) {
      const choice = best({ isTested: true });
      const isLate = ticks > electionTicks + 2;
      if (choice !== undefined && (isLate || choice.id === best({})?.id)) return choice;
      if (isLate || (ticks >= 2 && best({ isLastChance: true }) === undefined)) break;
      tests.ask();
      await scope.sleep(tickMs);
    }
    return best({ isLastChance: true });
  }

  /** An etcd does not hand over for a priority, but it does when it is asked. Large messages must pass to all voters. */
  async #claimPriority(): Promise<void> {
    const { cluster, node, health, queries } = this.#dependencies;
    const { leader } = node;
    const mayClaim = (): boolean => node.leader === leader && health.lacksReports && this.#isFree;
    const [choice] = mayClaim() ? this.#choose({}) : [];
    if (choice?.id !== this.#options.memberId) return;
    const others = cluster.votingMembers().filter(({ id }) => id !== choice.id);
    const tests = Promise.all(others.map(({ peerUrls }) => queries.testLink(peerUrls)));
    if (!(await tests.catch(() => false)) || !mayClaim()) return;
    const before = this.#recent;
    await this.#handOver(choice);
    // A successful claim starts no pause, so that this member can hand the leadership over again at once.
    if (node.isLeader) this.#recent = before;
  }

  get #isFree(): boolean {
    const { scope } = this.#dependencies;
    return this.#awaitedCount === 0 && scope.nowMs() >= this.#recent.pausedUntilMs;
  }

  #choose(given: Partial<Situation>): Choice[] {
    const { cluster, node, health, freeSpace, lapses } = this.#dependencies;
    // While this member leads alone, the witness would not let the other voter lead.
    if (node.leadsAlone) return [];
    return chooseLeader({
      members: health.members(),
      leaderId: node.leader,
      quorumSize: cluster.quorumSize(),
      committedIndex: node.committedIndex,
      hasStandIn: node.hasStandIn,
      electionTimeoutMs: this.#electionTimeoutMs,
      mustGo: false,
      betterOff: freeSpace.decision.betterOff,
      isTested: false,
      isLastChance: false,
      failedId: this.#failedId,
      lapses,
      ...given,
    });
  }

  /** Another transfer follows only after a pause, because one that fails blocks writes for an election timeout. */
  async #handOver(choice: Choice): Promise<void> {
    const { scope, logger } = this.#dependencies;
    const [nowMs, timeoutMs] = [scope.nowMs(), this.#electionTimeoutMs];
    const isSoon = nowMs < this.#recent.pausedUntilMs + 2 * pauseMs(timeoutMs, Infinity);
    const count = isSoon ? this.#recent.count + 1 : 1;
    this.#recent = { count, pausedUntilMs: nowMs + pauseMs(timeoutMs, count) };
    const fields = { 'transferee-member-id': formatId(choice.id) };
    const level = choice.reason === 'priority' ? 'info' : 'warn';
    logger[level](`transferring the leadership, because ${BECAUSE[choice.reason]}`, fields);
    const transfer = this.#transfer(choice.id, 2 * timeoutMs, choice.isForced);
    await transfer.catch((error: unknown) => {
      if (!scope.isClosed)
        logger.warn('leadership transfer failed', { ...fields, error: errorText(error) });
    });
  }

  async #transfer(id: bigint, timeoutMs: number, isForced = false): Promise<void> {
    const { scope, driver, node, logger } = this.#dependencies;
    const { memberId, tickMs } = this.#options;
    const fields = { 'local-member-id': formatId(memberId), 'transferee-member-id': formatId(id) };
    const former = formatId(node.leader);
    logger.info('leadership transfer starting', { ...fields, 'current-leader-member-id': former });
    const startMs = scope.nowMs();
    driver.transferLeader(id, isForced);
    this.#awaitedCount++;
    this.#failedId = id;
    try {
      while (node.leader !== id) {
        // etcd has no status code for this error.
        if (scope.nowMs() - startMs >= timeoutMs) throw new RpcError(GrpcCode.unknown, TOO_LONG);
        await scope.sleep(tickMs);
      }
    } finally {
      this.#awaitedCount--;
    }
    this.#failedId = NO_NODE;
    logger.info('leadership transfer finished', {
      ...fields,
      'old-leader-member-id': former,
      'new-leader-member-id': formatId(id),
      took: `${(scope.nowMs() - startMs).toFixed(3)}ms`,
    });
  }
}

const TOO_LONG = 'etcdserver: request timed out, leader transfer took too long';
